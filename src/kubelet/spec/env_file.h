#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::kubelet {

/// The value of `key` in the file of a `fileKeyRef`; nothing if the key is absent or its value is empty. The file has
/// lines `NAME='value'`, blank lines and comments. A value may span lines, and nothing in it is expanded. BadRequest
/// names a line before the key's that has another form; it never quotes the file, which may hold secrets.
/// https://kubernetes.io/docs/tasks/inject-data-application/define-environment-variable-via-file/
Result<std::optional<std::string>> find_in_env_file(std::string_view text, std::string_view key);

}  // namespace trireme::kubelet
