#include "kubelet/node/runtime_check.h"

#include <fmt/format.h>

#include <cstdlib>

#include "base/text.h"
#include "kubelet/node/machine.h"
#include "linux/file.h"
#include "linux/selinux.h"

namespace trireme::kubelet {
namespace {

bool is_containerd_before(const cri::VersionInfo& runtime, int major, int minor) {
  const auto parts = split(runtime.runtime_version, '.');
  if (runtime.runtime_name != "containerd" || parts.size() < 2) return false;
  const auto number = [](std::string_view text) {
    return std::atoi(std::string(text.substr(text.starts_with('v'))).c_str());
  };
  return std::pair(number(parts[0]), number(parts[1])) < std::pair(major, minor);
}

}  // namespace

Result<RuntimeInfo> check_runtime(cri::Runtime& runtime, const std::string& endpoint) {
  const auto version = runtime.version();
  if (version.status().is(Reason::kMethodNotAllowed)) {
    return Status::bad_request(
        fmt::format("the container runtime at {} does not serve CRI v1: remove \"cri\" from disabled_plugins in "
                    "/etc/containerd/config.toml "
                    "and restart containerd, which must be 1.6 or newer",
                    endpoint));
  }
  if (!version.ok()) {
    return Status::unavailable(
        fmt::format("container runtime is down: nothing answers at {}; start containerd, or correct "
                    "--container-runtime-endpoint ({})",
                    endpoint, version.status().message()));
  }
  TRY_ASSIGN(cri::RuntimeFeatures features, runtime.features());
  if (features.systemd_cgroups.value_or(false) && !linux::is_directory("/run/systemd/system")) {
    return Status::bad_request(
        "the container runtime makes control groups through systemd, which does not run here: set SystemdCgroup = "
        "false in "
        "/etc/containerd/config.toml and restart containerd");
  }
  // CRI has no feature flags for these, and an older runtime ignores the fields.
  features.image_volumes = !is_containerd_before(*version, 2, 1);
  features.image_sub_paths = !is_containerd_before(*version, 2, 2);
  features.selinux = features.selinux && linux::selinux_enabled();
  return RuntimeInfo{*version, std::move(features)};
}

}  // namespace trireme::kubelet
