#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

/// SELinux through its file system and extended attributes, because hosts need not have its tools.
namespace trireme::linux {

/// All domains may follow links of the first, and containers may use files of the second.
inline constexpr std::string_view kProgramType = "bin_t";
inline constexpr std::string_view kContainerFileType = "container_file_t";

/// Enforcing or permissive.
bool selinux_enabled();

/// Whether the loaded policy has this type for files.
bool has_selinux_type(std::string_view type);

/// Gives `path` and all below it this type, unless `path` has it already. It follows no link at the end of a path, and
/// enters no other file system. OK if `path` is absent, or its file system is read-only or has no labels.
Status label_tree(const std::string& path, std::string_view type);

/// Gives a program the type with which systemd may start it, whichever folder it is in. Does nothing without SELinux.
Status label_as_service_program(const std::string& path);

}  // namespace trireme::linux
