#pragma once

#include <memory>
#include <mutex>
#include <optional>

#include "addons/helm_controller.h"
#include "addons/manifests.h"
#include "controlplane/control_plane.h"
#include "controlplane/elected.h"
#include "settings/settings.h"

namespace trireme::machine {

/// A server's folder of manifests, and the Helm controller once the cluster has a use for it.
class Addons {
 public:
  /// `control_plane` and `events` must outlive the object.
  Addons(const settings::Settings& settings, controlplane::ControlPlane& control_plane,
         client::EventBroadcaster& events, std::shared_ptr<Clock> clock);

  /// Also repeats a failed start of the Helm controller.
  Status check();

 private:
  Status start_helm_if_used();
  Status start_helm();

  const config::DataFolder folder_;
  const bool shares_store_;
  const std::shared_ptr<net::Transport> transport_;
  const std::shared_ptr<client::RawClient> client_;
  client::EventBroadcaster& events_;
  const std::shared_ptr<Clock> clock_;
  const bool is_helm_enabled_;
  Status helm_failure_;
  std::mutex helm_mutex_;  ///< Guards the start, which the thread of the manifests also asks for.
  bool helm_is_started_ = false;
  std::optional<addons::HelmController> helm_;
  std::optional<controlplane::Elected> helm_leader_;  ///< Of several servers, one runs helm.
  std::optional<addons::Manifests> manifests_;
};

}  // namespace trireme::machine
