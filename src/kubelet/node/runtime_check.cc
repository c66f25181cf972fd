#include "kubelet/node/runtime_check.h"

#include <fmt/format.h>

#include "linux/file.h"

namespace trireme::kubelet {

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
  return RuntimeInfo{*version, std::move(features)};
}

}  // namespace trireme::kubelet
