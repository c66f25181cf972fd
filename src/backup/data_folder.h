#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace trireme::backup {

/// Where a control plane keeps what a backup contains.
struct DataFolder {
  std::string root;
  std::string database_file;  ///< Of the embedded store, in a folder of its own below `root`.
  std::string pki_folder;     ///< Below `root`.

  /// How the control plane was started last (see LastStart).
  std::string last_start_file() const { return root + "/last-start.json"; }
  /// Backups that the control plane makes by itself.
  std::string snapshot_folder() const { return root + "/snapshots"; }
  /// Exists from the moment a restore moves the old state away until the new one is complete.
  std::string restore_mark() const { return root + "/restore-under-way"; }
};

/// "20261225T181500Z", for names of files and folders.
std::string name_stamp(WallTime time);

/// "ROOT/NAME-20261225T181500Z", with a number behind it if that exists.
std::string stamped_folder(const std::string& root, std::string_view name, WallTime time);

/// "v1.34.3+trireme build 1a2b3c4d5e6f". Many releases serve the same version of Kubernetes, so that alone shows no
/// upgrade.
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

/// Renames a file or folder, and returns when both of the folders concerned are on the disk.
Status move_durably(const std::string& from, const std::string& to);

/// Exchanges two files or folders, durably, and in one step where the file system can.
Status swap_durably(const std::string& one, const std::string& other);

/// The value of --etcd-prefix among LastStart::etcd; empty when it is not there or the default.
std::string etcd_prefix_of(const std::vector<std::string>& etcd);

/// This process's own command line, its version, and the files that its flags name. `etcd` as in LastStart.
LastStart this_start(std::vector<std::string> etcd);

}  // namespace trireme::backup
