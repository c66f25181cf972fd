#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/flags.h"
#include "base/result.h"
#include "kubelet/options.h"

/// The kubelet's settings from its flags and from a KubeletConfiguration, as kubeadm writes it.
/// https://kubernetes.io/docs/reference/config-api/kubelet-config.v1beta1/
namespace trireme::kubelet {

struct Configuration {
  KubeletOptions options;
  int verbosity = 0;
  /// Paths of fields that were set and change nothing here.
  std::vector<std::string> without_effect;
  /// A sentence for each such flag.
  std::vector<std::string> flag_notes;
};

/// Binds the flags, by upstream's names.
void add_flags(FlagSet& flags, KubeletOptions& options);

/// Reads files (YAML or JSON) on top of `defaults`; each overrides the fields of those before it. An empty text and a
/// duration of zero are as if absent. BadRequest lists everything that is wrong, with the fields' paths.
Result<Configuration> parse_configuration(const std::vector<std::string>& texts, KubeletOptions defaults = {});

/// `parse_configuration` of `file`, then of the *.conf files in `folder` by name. Either may be empty.
Result<Configuration> read_configuration(const std::string& file, const std::string& folder,
                                         KubeletOptions defaults = {});

/// Applies `logging.verbosity`, and logs the fields and flags that have no effect.
void apply_to_log(const Configuration& config);

/// The body of /configz.
std::string configz(KubeletOptions options);

}  // namespace trireme::kubelet
