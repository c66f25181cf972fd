#include <csignal>
#include <memory>

#include "base/log.h"
#include "cluster/certificates.h"
#include "cluster/cluster_options.h"
#include "cluster/credentials.h"
#include "cluster/pki.h"
#include "cmd/commands.h"
#include "components/command_line.h"
#include "components/component.h"
#include "components/instance_lock.h"
#include "components/stop_signals.h"
#include "components/upstream_flags.h"
#include "controlplane/control_plane.h"
#include "linux/file.h"
#include "linux/service_manager.h"
#include "recovery/folder_marker.h"

namespace trireme::cmd {
namespace {

Status serve_api(const cluster::ClusterOptions& options) {
  sigset_t signals = components::block_stop_signals();
  TRY(recovery::claim_data_folder(options.data_dir));
  TRY_ASSIGN(components::InstanceLock lock, components::InstanceLock::take(options.data_dir));
  auto clock = real_clock();
  TRY_ASSIGN(cluster::Pki pki, cluster::Pki::open(options.pki_folder(), *clock));
  TRY_ASSIGN(auto control_plane, controlplane::ControlPlane::start(options, pki, clock));
  uint16_t port = control_plane->port();
  TRY(cluster::write_component_kubeconfigs(pki, options, port));
  TRY(pki.ensure(cluster::kubelet_server_identity(options)).status());
  TRY_ASSIGN(const auto keeper, cluster::CertificateKeeper::start({pki.folder()}, [&]() -> Status {
               TRY(pki.reload());
               TRY(control_plane->renew_certificates(pki));
               return cluster::write_component_kubeconfigs(pki, options, port);
             }));
  log::info("Serving the API", {{"address", options.bind_address}, {"port", port}, {"kubeconfigs", options.data_dir}});
  if (!options.ready_file.empty()) TRY(linux::write_file(options.ready_file, "", 0644));
  linux::notify_service_manager("READY=1");
  int signal = 0;
  sigwait(&signals, &signal);
  linux::notify_service_manager("STOPPING=1");
  control_plane->stop();
  return {};
}

}  // namespace

int apiserver(const std::vector<std::string>& words) {
  cluster::ClusterOptions options;
  FlagSet flags = cluster::cluster_flags("apiserver [flags]", options);
  flags.add_ignored("logtostderr");
  components::add_upstream_flags(flags, "apiserver");
  if (components::print_help_if_asked(flags, words)) return 0;
  Status status = components::parse_with_files(flags, words, options.config_files).status();
  if (status.ok()) status = cluster::complete(options);
  if (status.ok()) status = serve_api(options);
  return status.ok() ? 0 : components::fail("apiserver", status);
}

}  // namespace trireme::cmd
