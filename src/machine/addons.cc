#include "machine/addons.h"

#include "base/log.h"

namespace trireme::machine {

Addons::Addons(const settings::Settings& settings, controlplane::ControlPlane& control_plane,
               client::EventBroadcaster& events, std::shared_ptr<Clock> clock)
    : folder_(settings.machine),
      shares_store_(settings.server && settings.server->store.etcd),
      transport_(control_plane.transport("system:trireme-addons", {"system:masters"})),
      client_(std::make_shared<client::RawClient>(transport_, "trireme-addons", /*protobuf=*/false)),
      events_(events),
      clock_(std::move(clock)),
      is_helm_enabled_(settings.addons.helm_controller) {
  helm_failure_ = start_helm_if_used();
  if (!helm_failure_.ok()) log::error("The Helm controller has not started", {{"error", helm_failure_}});
  manifests_.emplace(settings.addons.manifests_folder, client_, events_.recorder("trireme-manifests"),
                     [this] { return start_helm(); });
}

Status Addons::check() {
  if (!helm_failure_.ok()) helm_failure_ = start_helm_if_used();
  TRY(helm_failure_.with_context("the Helm controller has not started"));
  return manifests_ ? manifests_->check() : Status();
}

Status Addons::start_helm_if_used() {
  if (is_helm_enabled_) return start_helm();
  TRY_ASSIGN(const bool is_used, addons::has_own_helm_kinds(*client_));
  return is_used ? start_helm() : Status();
}

Status Addons::start_helm() {
  const std::lock_guard lock(helm_mutex_);
  if (helm_is_started_) return {};
  const Status defined = addons::define_helm_kinds(*client_);
  if (defined.is(Reason::kConflict)) return {};  // That controller installs the charts.
  TRY(defined);
  helm_is_started_ = true;
  const auto start = [this](const auto&... /*term*/) {
    helm_.emplace(folder_.data_dir + "/helm", folder_.static_files_folder(), folder_.kubeconfig_file(), client_,
                  events_.recorder("helm-controller"), clock_);
    return Status();
  };
  if (!shares_store_) return start();
  helm_leader_.emplace("trireme-helm-controller", transport_, clock_, start, [this] { helm_.reset(); });
  return {};
}

}  // namespace trireme::machine
