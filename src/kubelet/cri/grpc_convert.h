#pragma once

#include <optional>
#include <string>
#include <vector>

#include "containerd_events.pb.h"
#include "cri.pb.h"
#include "kubelet/cri/types.h"

/// Between CRI's generated messages and the plain structs of cri/types.h. Included by the gRPC sources only.
namespace trireme::kubelet::cri {

namespace wire = ::runtime::v1;
namespace events = ::containerd::services::events::v1;

void to_wire(const Resources& from, wire::LinuxContainerResources* to);
void to_wire(const SandboxConfig& from, wire::PodSandboxConfig* to);
void to_wire(const ContainerConfig& from, wire::ContainerConfig* to);
void to_wire(const AuthConfig& from, wire::AuthConfig* to);

SandboxStatus from_wire(const wire::PodSandboxStatus& from);
Sandbox from_wire(const wire::PodSandbox& from);
Container from_wire(const wire::Container& from);
ContainerStatus from_wire(const wire::ContainerStatus& from);
ContainerStats from_wire(const wire::ContainerStats& from);
/// Without containers that have ended: containerd lists them, too, and has measured nothing of them.
std::vector<ContainerStats> from_wire(const wire::ListContainerStatsResponse& from);
/// Of a verbose status, in which containerd shows its configuration.
RuntimeFeatures from_wire(const wire::StatusResponse& from);
Image from_wire(const wire::Image& from);
/// The container or sandbox that an event of containerd's tells of; nothing when a command that was executed in one (a
/// probe) has ended.
std::optional<std::string> ended_task(const events::Envelope& envelope);

}  // namespace trireme::kubelet::cri
