#include <memory>

#include "base/log.h"
#include "base/stop_delay.h"
#include "cmd/commands.h"
#include "cmd/help.h"
#include "config/folder_marker.h"
#include "console/console.h"
#include "controlplane/control_plane.h"
#include "linux/file.h"
#include "linux/service_manager.h"
#include "machine/certificate_check.h"
#include "machine/supervision.h"
#include "pki/certificates.h"
#include "pki/credentials.h"
#include "pki/pki.h"
#include "process/command_line.h"
#include "process/component.h"
#include "process/instance_lock.h"
#include "process/stop_signals.h"
#include "process/upstream_flags.h"
#include "recovery/restored_copy.h"
#include "settings/resolve.h"

namespace trireme::cmd {
namespace {

struct StopsParts {
  machine::Supervision& supervision;
  ~StopsParts() { supervision.stop(); }
};

/// The command accepts a whole machine's settings, but runs no node, add-ons, controllers or etcd member.
std::optional<std::string> heading_for_apiserver(const FlagSet::Flag& flag) {
  constexpr std::string_view kOtherSections[] = {
      "Node", "Service proxy", "Containers and pod network", "DNS", "Add-ons", "Upgrades", "Manifests", "Controllers"};
  // The first three go into the server's certificate; `disable` switches off the console and the metrics API.
  if (is_listed(flag.name, "node-name node-ip cluster-domain disable")) return "Control plane";
  if (std::ranges::count(kOtherSections, flag.section) > 0 ||
      is_listed(flag.name, "api-address fake-nodes no-node cluster-cidr ingress-classes etcd"))
    return std::nullopt;
  return flag.section;
}

Status serve_api(const settings::Input& input) {
  const std::stop_token stop = process::listen_for_stop();
  TRY_ASSIGN(const settings::Settings settings, settings::resolve_here(input).checked());
  const config::Machine& machine = settings.machine;
  const config::SecurityOptions& security = settings.server->api.security;
  const StopDelay delay(security.shutdown_delay + security.watch_drain_period);
  TRY(config::claim_data_folder(machine.data_dir));
  TRY_ASSIGN(process::InstanceLock lock, process::InstanceLock::take(machine.data_dir));
  TRY_ASSIGN(const std::string rehearsal, recovery::settle_rehearsal(machine));
  if (!rehearsal.empty()) return {Reason::kConflict, rehearsal + ": start it with `trireme up`"};
  auto clock = real_clock();
  TRY(pki::check_keys_are_present(machine));
  TRY_ASSIGN(pki::Pki pki, pki::Pki::open(machine.pki_folder(), *clock));
  machine::Supervision supervision(machine, /*is_new=*/false, clock, stop);
  health::Supervisor& parts = supervision.parts();
  controlplane::ServerSettings server = *settings.server;
  server.api.console = console::make_web_console();
  TRY_ASSIGN(auto control_plane, controlplane::ControlPlane::start(std::move(server), pki, clock, &parts));
  const StopsParts before_control_plane{supervision};
  uint16_t port = control_plane->port();
  TRY(pki::write_component_kubeconfigs(pki, machine, port));
  TRY(pki.ensure(pki::kubelet_server_identity(machine)).status());
  TRY_ASSIGN(const auto keeper, pki::CertificateKeeper::start({pki.folder()}, [&] {
               parts.wake(health::PartName::kCertificates);
               return Status();
             }));
  parts.add({.name = health::PartName::kCertificates,
             .reconcile = [&, port](const std::stop_token&) -> Status {
               TRY(pki.reload());
               TRY(control_plane->renew_certificates(pki, machine));
               return pki::write_component_kubeconfigs(pki, machine, port);
             },
             .check = [check = machine::CertificateCheck(machine.data_dir),
                       clock](const std::stop_token&) mutable { return check.run(clock->now()); }});
  supervision.report_through(health::Reporter::Carrier::kLease, control_plane->admin());
  log::info("Serving the API", {{"address", machine.bind_address}, {"port", port}, {"kubeconfigs", machine.data_dir}});
  if (!settings.ready_file.empty()) TRY(linux::write_file(settings.ready_file, "", 0644));
  linux::notify_service_manager("READY=1");
  process::wait_for_stop(stop);
  linux::notify_service_manager("STOPPING=1");
  return {};
}

}  // namespace

int apiserver(const std::vector<std::string>& words) {
  settings::Input input(settings::Role::kApiServer, "apiserver [flags]");
  FlagSet& flags = input.flags();
  flags.add_ignored("logtostderr");
  process::add_upstream_flags(flags, "apiserver");
  FlagSet shown = regrouped(flags, flags.usage(), heading_for_apiserver);
  shown.set_common("config data-dir https-port bind-address apiserver-cert-extra-sans etcd-servers");
  if (process::print_help_if_asked(shown, words)) return 0;
  Status status = input.read_named_files(words).status();
  input.begin_log();
  if (status.ok()) status = serve_api(input);
  return status.ok() ? 0 : process::fail("apiserver", status);
}

}  // namespace trireme::cmd
