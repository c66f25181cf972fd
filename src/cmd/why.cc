#include "diagnosis/why.h"

#include <fmt/format.h>

#include "client/kubeconfig.h"
#include "cmd/commands.h"
#include "config/cluster_options.h"
#include "config/settings_file.h"
#include "process/command_line.h"
#include "process/connect.h"

namespace trireme::cmd {
namespace {

Result<diagnosis::Explanation> ask_why(std::string kubeconfig, std::string ns,
                                       const std::vector<std::string>& arguments) {
  if (arguments.empty() || arguments.size() > 2)
    return Status::bad_request("name one pod or workload: trireme why pod/NAME");
  // As kubectl would; on a machine without a kubeconfig, as the administrator of its own cluster.
  if (kubeconfig.empty() && !process::given_client_config("").ok())
    kubeconfig = config::DataFolder{config::installed_data_dir()}.kubeconfig_file();
  TRY_ASSIGN(const client::ClientConfig config, process::given_client_config(kubeconfig));
  if (ns.empty()) ns = config.ns;
  TRY_ASSIGN(auto raw, process::connect_by_kubeconfig(kubeconfig, "trireme-why"));
  client::Client client(std::move(raw));
  return diagnosis::why(client, ns, fmt::format("{}", fmt::join(arguments, "/")));
}

}  // namespace

int why(const std::vector<std::string>& words) {
  std::string kubeconfig, ns;
  FlagSet flags("trireme why pod/NAME|deployment/NAME|statefulset/NAME|daemonset/NAME|job/NAME [flags]");
  flags.add("namespace", &ns, "its namespace (default: that of the kubeconfig's context)");
  flags.add("n", &ns, "the same");
  flags.add("kubeconfig", &kubeconfig, "how to reach the API server (default: as kubectl does)");
  if (process::print_help_if_asked(flags, words)) return 0;
  const auto arguments = flags.parse(words);
  const auto explanation = arguments.ok() ? ask_why(kubeconfig, ns, *arguments) : arguments.status();
  if (!explanation.ok()) return exit_code(explanation.status());
  fmt::print("{}\n", explanation->paragraph());
  return explanation->healthy ? 0 : 1;
}

}  // namespace trireme::cmd
