#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "cmd/help.h"
#include "config/folder_access.h"
#include "config/settings_file.h"
#include "host/host.h"
#include "operations/rotate/rotate.h"
#include "pki/certificate_report.h"
#include "pki/certificates.h"
#include "pki/pki.h"
#include "process/command_line.h"
#include "process/table.h"

namespace trireme::cmd {
namespace {

using pki::KeptCertificate;

struct CertsOptions : config::DataFolder, operations::RotationRequest {
  bool dry_run = false;
  std::string output = "table";
};

Status list_certificates(const CertsOptions& options) {
  const auto all = pki::kept_certificates(options.data_dir);
  if (all.empty()) {
    return Status::not_found(
        fmt::format("{} holds no certificates; --data-dir names a cluster's folder", options.data_dir));
  }
  const WallTime now = real_clock()->now();
  fmt::print("{}", options.output == "json" ? certificates_json(all, now) : certificate_table(all, now));
  return {};
}

Status renew_certificates(const CertsOptions& options, std::vector<std::string> names) {
  if (host::Host{options}.is_node()) {
    return Status::bad_request("this machine has joined a cluster: its node renews its certificates by itself");
  }
  // A folder that holds nothing is not a cluster that should get certificates.
  const auto all = pki::kept_certificates(options.data_dir);
  if (all.empty()) return list_certificates(options);
  const auto clock = real_clock();
  TRY_ASSIGN(pki::Pki pki, pki::Pki::open(options.pki_folder(), *clock));
  if (names.empty() || names == std::vector<std::string>{"all"}) {
    names.clear();
    for (const KeptCertificate& each : all) {
      if (!each.info.is_ca) names.push_back(each.name);
    }
  }
  if (options.dry_run) {
    fmt::print("Would renew {}\n", join_texts(names, ", "));
    return {};
  }
  Status first_failure;
  for (const std::string& name : names) {
    const Status renewed = pki::renew_certificate(pki, options.data_dir, name);
    fmt::print("{}: {}\n", name, renewed.ok() ? "renewed" : renewed.message());
    if (first_failure.ok()) first_failure = renewed;
  }
  return first_failure.ok() ? first_failure : Status::bad_request("not every certificate was renewed");
}

constexpr VerbHelp kCertsVerbs[] = {
    {"list", "trireme certs list [flags]\n\nLists the certificates and when they expire.", "output"},
    {"renew", "trireme certs renew [NAME...|all] [flags]\n\nRenews certificates of this server.", "dry-run"},
    {"rotate",
     "trireme certs rotate ca|front-proxy-ca|etcd-ca [flags]\n       trireme certs rotate "
     "service-account-key|encryption-key [flags]\n\nReplaces a CA or key.",
     "prepare finish force dry-run"},
};

Status run_certs(const std::vector<std::string>& words) {
  CertsOptions options;
  options.data_dir = config::installed_data_dir();
  FlagSet flags(
      "trireme certs [list] [flags]\n"
      "       trireme certs renew [NAME...|all] [flags]\n"
      "       trireme certs rotate ca|front-proxy-ca|etcd-ca [flags]\n"
      "       trireme certs rotate service-account-key|encryption-key [flags]");
  flags.add("data-dir", &options.data_dir, "folder of the cluster or node");
  process::add_output_flag(flags, options.output);
  flags.add("prepare", &options.prepare, "trust the new CA or key, but do not sign with it yet");
  flags.add("finish", &options.finish, "stop trusting the old CA or key, unless it is still in use");
  flags.add("force", &options.force, "with --finish: even if it is still in use");
  add_dry_run_flag(flags, options.dry_run);
  if (process::print_help_if_asked(flags_by_verb(flags, kCertsVerbs, words), words)) return {};
  TRY_ASSIGN(std::vector<std::string> arguments, flags.parse(words));
  const std::string verb = arguments.empty() ? "list" : arguments.front();
  if (!arguments.empty()) arguments.erase(arguments.begin());
  TRY(config::check_folder_readable(options.data_dir));
  if (verb == "list" && arguments.empty()) return list_certificates(options);
  if (verb == "renew") return renew_certificates(options, std::move(arguments));
  if (verb == "rotate") return operations::rotate({{options}, options.dry_run}, options, arguments);
  return Status::bad_request(fmt::format("certs {}: unknown, or too many arguments; --help tells more", verb));
}

}  // namespace

int certs(const std::vector<std::string>& words) { return exit_code(run_certs(words)); }

}  // namespace trireme::cmd
