#include <memory>

#include "base/log.h"
#include "cmd/commands.h"
#include "config/cluster_options.h"
#include "config/folder_marker.h"
#include "controlplane/control_plane.h"
#include "linux/file.h"
#include "linux/service_manager.h"
#include "pki/certificates.h"
#include "pki/credentials.h"
#include "pki/pki.h"
#include "process/command_line.h"
#include "process/component.h"
#include "process/instance_lock.h"
#include "process/stop_signals.h"
#include "process/upstream_flags.h"

namespace trireme::cmd {
namespace {

Status serve_api(const config::ClusterOptions& options) {
  const std::stop_token stop = process::listen_for_stop();
  const process::StopDelay delay(options.security.shutdown_delay + options.security.watch_drain_period);
  TRY(config::claim_data_folder(options.data_dir));
  TRY_ASSIGN(process::InstanceLock lock, process::InstanceLock::take(options.data_dir));
  auto clock = real_clock();
  TRY_ASSIGN(pki::Pki pki, pki::Pki::open(options.pki_folder(), *clock));
  TRY_ASSIGN(auto control_plane, controlplane::ControlPlane::start(options, pki, clock));
  uint16_t port = control_plane->port();
  TRY(pki::write_component_kubeconfigs(pki, options, port));
  TRY(pki.ensure(pki::kubelet_server_identity(options)).status());
  TRY_ASSIGN(const auto keeper, pki::CertificateKeeper::start({pki.folder()}, [&]() -> Status {
               TRY(pki.reload());
               TRY(control_plane->renew_certificates(pki));
               return pki::write_component_kubeconfigs(pki, options, port);
             }));
  log::info("Serving the API", {{"address", options.bind_address}, {"port", port}, {"kubeconfigs", options.data_dir}});
  if (!options.ready_file.empty()) TRY(linux::write_file(options.ready_file, "", 0644));
  linux::notify_service_manager("READY=1");
  process::wait_for_stop(stop);
  linux::notify_service_manager("STOPPING=1");
  control_plane->stop();
  return {};
}

}  // namespace

int apiserver(const std::vector<std::string>& words) {
  config::ClusterOptions options;
  FlagSet flags = config::cluster_flags("apiserver [flags]", options);
  flags.add_ignored("logtostderr");
  process::add_upstream_flags(flags, "apiserver");
  flags.set_common("config data-dir https-port bind-address apiserver-cert-extra-sans etcd-servers");
  if (process::print_help_if_asked(flags, words)) return 0;
  Status status = process::parse_with_files(flags, words, options.config_files).status();
  if (status.ok()) status = config::complete(options);
  process::begin_log(flags, options.verbosity);
  if (status.ok()) status = serve_api(options);
  return status.ok() ? 0 : process::fail("apiserver", status);
}

}  // namespace trireme::cmd
