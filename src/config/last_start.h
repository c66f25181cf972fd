#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"

namespace trireme::config {

/// "0.1.0 (commit 5e6f7a8b) v1.36.3+trireme build 1a2b3c4d5e6f". It differs between any two builds.
std::string program_version();

/// The settings of a control plane, for the machine that it is restored on, and the version that wrote its data.
struct LastStart {
  std::string program;               ///< program_version()
  std::vector<std::string> command;  ///< "trireme", "server", "--service-cluster-ip-range=10.96.0.0/16"
  std::vector<std::string> files;    ///< Files that the flags name, with their full paths.
  std::vector<std::string> etcd;     ///< The flags by which upstream's API server would find the state; none: a file.
  std::string encryption_config;     ///< Full path of --encryption-provider-config; earlier releases did not note it.

  bool operator==(const LastStart&) const = default;
};

/// NotFound when the folder has none: no control plane ran there, or one of a release that took no notes.
Result<LastStart> read_last_start(const std::string& path);
/// Writes only when something has changed.
Status write_last_start(const std::string& path, const LastStart& start);

/// The value of --etcd-prefix among LastStart::etcd; empty when it is not there or the default.
std::string etcd_prefix_of(const std::vector<std::string>& etcd);

/// This process's own command line and version. `files` and `etcd` as in LastStart.
LastStart this_start(std::vector<std::string> files, std::vector<std::string> etcd);

}  // namespace trireme::config
