#include <fmt/format.h>
#include <unistd.h>

#include "base/flags.h"
#include "cluster/machine.h"
#include "cmd/cluster_verbs.h"
#include "cmd/commands.h"

namespace trireme::cmd {
namespace {

Result<cluster::MachineOptions> machine_options(const std::vector<std::string>& words) {
  cluster::MachineOptions options;
  std::vector<std::string> addresses;
  std::vector<std::string> gateways;
  std::vector<std::string> mounts;
  int mtu = 0;
  FlagSet flags("trireme cluster machine HOSTNAME [flags] [-- trireme ARGUMENT...]");
  flags.add("root", &options.root, "");
  flags.add("cgroup", &options.cgroup, "");
  flags.add("switch", &options.switch_namespace, "");
  flags.add("port", &options.port, "");
  flags.add("mtu", &mtu, "");
  flags.add("address", &addresses, "");
  flags.add("gateway", &gateways, "");
  flags.add_unsplit("mount", &mounts, "");
  TRY_ASSIGN(const auto arguments, flags.parse(words));
  if (arguments.empty() || addresses.empty())
    return Status::bad_request("a machine needs a host name and an --address");
  options.hostname = arguments.front();
  options.command.assign(arguments.begin() + 1, arguments.end());
  options.mtu = static_cast<uint32_t>(mtu);
  for (const std::string& text : addresses) options.addresses.push_back(IpPrefix::parse(text).value_or(IpPrefix()));
  for (const std::string& text : gateways) options.gateways.push_back(IpAddress::parse(text).value_or(IpAddress()));
  for (const std::string& text : mounts) {
    TRY_ASSIGN(options.mounts.emplace_back(), cluster::Mount::parse(text));
  }
  return options;
}

}  // namespace

int cluster_machine(const std::vector<std::string>& words) {
  const auto options = machine_options(words);
  const Result<int> code = options.ok() ? cluster::run_machine(*options) : options.status();
  // A sanitizer's work at the exit needs a new process, which this one cannot have once its machine has ended.
  ::_exit(code.ok() ? *code : exit_code(code.status()));
}

}  // namespace trireme::cmd
