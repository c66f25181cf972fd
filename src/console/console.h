#pragma once

#include <memory>
#include <string_view>

#include "controlplane/web_console.h"

/// The server's side of the web console (docs/console.md): its files, its login, and what the Kubernetes API does not
/// answer. The application itself is in the folder console at the top of the repository.
namespace trireme::console {

inline constexpr std::string_view kLinksPath = "/console/api/links";

std::shared_ptr<controlplane::WebConsole> make_web_console();

}  // namespace trireme::console
