#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/status.h"

namespace trireme::cmd {

/// The release of kind whose command line Trireme takes under that name.
inline constexpr std::string_view kKindRelease = "0.33.0";

struct KindFlags {
  std::string name;
  std::string config;
  std::string image;
  std::string kubeconfig;
  std::vector<std::string> nodes;
  Duration wait{};
  int verbosity = 0;
  bool has_default_name = false;  ///< Neither --name nor KIND_CLUSTER_NAME was given to a verb that takes them.
  bool retain = false;
  bool internal = false;
  bool all = false;
  bool quiet = false;
  bool help = false;
  bool version = false;
};

struct KindVerb {
  std::string_view name;       ///< One or two words.
  std::string_view arguments;  ///< Required unless they have brackets. "..." lets them repeat.
  std::string_view flags;      ///< With blanks between them.
  std::string_view summary;
  /// As in kind, only what scripts read goes to the standard output.
  Status (*run)(const KindFlags& flags, const std::vector<std::string>& arguments);
};

std::span<const KindVerb> kind_verbs();

}  // namespace trireme::cmd
