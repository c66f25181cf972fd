#include <fmt/format.h>
#include <malloc.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "base/flags.h"
#include "base/version.h"
#include "cmd/commands.h"
#include "config/last_start.h"
#include "kubecfg/kubecfg.h"
#include "linux/crash_report.h"
#include "linux/process.h"

namespace trireme::cmd {
namespace {

struct Command {
  std::string_view name;
  std::string_view help;
  int (*run)(const std::vector<std::string>& words);
};

int version(const std::vector<std::string>& words) {
  const bool with_build = words == std::vector<std::string>{"--build"};
  fmt::print("trireme {}\n", with_build ? config::program_version() : std::string(kVersion));
  return 0;
}

int options(const std::vector<std::string>& words);

constexpr Command kCommands[] = {
    {"up", "run a whole cluster on this machine, until Ctrl-C", up},
    {"server", "run the control plane and a node that other machines can join", server},
    {"join", "make this machine a node of a cluster that runs elsewhere", join},
    {"token", "make, list and delete the tokens by which machines join", token},
    {"why", "why a pod or workload does not run, and what to do", why},
    {"doctor", "check this machine, before or after a start", doctor},
    {"backup", "write the cluster's state, certificates and settings into one file", backup_command},
    {"restore", "make this machine the control plane that a backup was made of", restore_command},
    {"rollback", "return to the state before the last upgrade of Trireme", rollback_command},
    {"promote", "make this standby the cluster's server, after the server was lost", promote_command},
    {"store", "check the store's file, and save what can be read of a damaged one", store_command},
    {"history", "what happened to an object in the last day, and how it was before", history_command},
    {"undelete", "bring back a deleted object, or list what was deleted", undelete_command},
    {"certs", "show, renew and rotate certificates and keys", certs},
    {"reset", "remove every trace of a cluster from this machine", reset},
    {"apiserver", "the API server alone, on the embedded store", apiserver},
    {"kube-apiserver", "the API server alone, with upstream's flags and etcd", kube_apiserver},
    {"controller-manager", "the controllers alone", controller_manager},
    {"scheduler", "the scheduler alone", scheduler},
    {"kubelet", "the node's agent alone", kubelet},
    {"overlay", "the network between nodes alone, with flanneld's flags", overlay},
    {"proxy", "the service proxy alone", proxy_command},
    {"dns", "the cluster's DNS server alone", dns},
    {"ingress", "the ingress alone", ingress},
    {"envtest", "make a folder for KUBEBUILDER_ASSETS, for the tests of operators", envtest},
    {"options", "all options of a command, as a table or a configuration file", options},
    {"policy", "what the network policies of this machine's pods let pass and dropped", policy},
    {"simulate", "whole clusters on a virtual clock, with failures, repeatable by their seed", simulate},
    {"kubecfg", "the command line of 2014", kubecfg::run},
    {"version", "print the version; with --build also which build this is", version},
};

/// Upstream's names of programs that have the same flags here.
constexpr Command kOtherNames[] = {
    {"kube-controller-manager", "", controller_manager},
    {"kube-scheduler", "", scheduler},
    {"kube-proxy", "", proxy_command},
    {"flanneld", "", overlay},
    {"etcd", "", etcd},
};

const Command* find_command(std::string_view name) {
  for (const Command& command : kCommands) {
    if (command.name == name) return &command;
  }
  for (const Command& command : kOtherNames) {
    if (command.name == name) return &command;
  }
  return nullptr;
}

int options(const std::vector<std::string>& words) {
  std::string format = "markdown";
  FlagSet flags("trireme options COMMAND [--format markdown|yaml]");
  flags.add("format", &format, "markdown: a table; yaml: a configuration file");
  const auto arguments = flags.parse(words);
  const Command* command = arguments.ok() && arguments->size() == 1 ? find_command(arguments->front()) : nullptr;
  if (command == nullptr || (format != "markdown" && format != "yaml")) {
    fmt::print(stderr, "{}", flags.help());
    return 2;
  }
  return command->run({"--help=" + format});
}

int print_usage(FILE* out, int code) {
  fmt::print(out, "Trireme {}: Kubernetes in one executable.\n\nUsage: trireme COMMAND [flags]\n\nCommands:\n",
             kVersion);
  for (const Command& command : kCommands) fmt::print(out, "  {:<20}{}\n", command.name, command.help);
  fmt::print(out, "\nCOMMAND --help lists a command's flags.\n");
  return code;
}

int dispatch(const std::vector<std::string>& words) {
  std::string_view program = words.at(0);
  program.remove_prefix(program.rfind('/') + 1);
  // Called by a component's name, through a link.
  if (const Command* command = find_command(program)) return command->run({words.begin() + 1, words.end()});
  if (words.size() < 2) return print_usage(stderr, 2);
  if (words[1] == "--help" || words[1] == "-h" || words[1] == "help") return print_usage(stdout, 0);
  if (words[1] == "--version") return version({});
  if (const Command* command = find_command(words[1])) return command->run({words.begin() + 2, words.end()});
  fmt::print(stderr, "trireme: unknown command \"{}\"\n\n", words[1]);
  return print_usage(stderr, 2);
}

}  // namespace
}  // namespace trireme::cmd

int main(int argc, char** argv) {
  // Many threads each with a heap of its own would keep megabytes that nobody uses.
  mallopt(M_ARENA_MAX, std::max(2, trireme::linux::usable_cores() / 2));
  std::signal(SIGPIPE, SIG_IGN);
  trireme::linux::report_crashes("trireme " + trireme::config::program_version());
  return trireme::cmd::dispatch({argv, argv + argc});
}
