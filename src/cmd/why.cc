#include "explain/why.h"

#include <fmt/format.h>

#include "base/text.h"
#include "client/discovery.h"
#include "cmd/commands.h"
#include "cmd/user_commands.h"
#include "process/command_line.h"
#include "process/table.h"

namespace trireme::cmd {
namespace {

/// `subject` is "KIND/NAME", or the name of a pod.
Result<explain::Explanation> ask_why(explain::Reader& reader, const std::string& ns, const std::string& subject) {
  const size_t slash = subject.find('/');
  const std::string name = subject.substr(slash + 1);
  if (name.empty()) return Status::bad_request("a name is missing: trireme why pod/NAME");
  TRY_ASSIGN(const api::ResourceInfo resource,
             client::resource_called(slash == std::string::npos ? "pod" : subject.substr(0, slash), &reader.raw()));
  auto explanation = explain::why(reader, resource, ns, name);
  if (!explanation.status().is(Reason::kNotFound) || resource.kind != "Pod") return explanation;
  return Status::not_found(
      fmt::format("there is no pod {} in namespace {}; if a controller should have made it, ask for that: trireme why "
                  "deployment/NAME",
                  name, ns));
}

int print_troubles(explain::Reader& reader, const std::string& ns, const std::string& output) {
  const auto troubles = explain::find_troubles(reader, ns);
  if (!troubles.ok()) return exit_code(troubles.status());
  if (output == "json") {
    fmt::print("{}\n", api::to_json(explain::as_value(*troubles)));
  } else if (troubles->entries.empty()) {
    fmt::print("No trouble in {}.\n", ns.empty() ? "the cluster" : "namespace " + ns);
  } else {
    for (const auto& [object, explanation] : troubles->entries) {
      fmt::print("{}/{}{}\n  {}\n", lowered(object.kind), object.name,
                 ns.empty() && !object.ns.empty() ? " -n " + object.ns : "", explanation.paragraph());
    }
    if (troubles->unexamined > 0) fmt::print("{} more objects were not examined.\n", troubles->unexamined);
  }
  return troubles->entries.empty() ? 0 : 1;
}

}  // namespace

int why(const std::vector<std::string>& words) {
  UserFlags user;
  std::string ns, output;
  bool all_namespaces = false;
  FlagSet flags(
      "trireme why [KIND/NAME] [flags]\n\nExplains a pod, workload, Job, Service, Ingress, claim or node, or why an "
      "object is not deleted. Without an object: lists all failing objects. The exit code is 1 if one is failing.");
  flags.add("namespace", &ns, "its namespace (default: that of the kubeconfig's context)").also("n");
  flags.add("all-namespaces", &all_namespaces, "without an object: look at the whole cluster").also("A");
  user.add_to(flags);
  process::add_output_flag(flags, output);
  if (process::print_help_if_asked(flags, words)) return 0;
  const auto arguments = parse_arguments(flags, words, 2);
  const auto connection = arguments.ok() ? user.connect() : arguments.status();
  if (!connection.ok()) return exit_code(connection.status());
  explain::Reader reader(connection->client, real_clock()->now());
  if (ns.empty()) ns = connection->ns;
  if (arguments->empty()) return print_troubles(reader, all_namespaces ? "" : ns, output);
  const auto explanation = ask_why(reader, ns, join_texts(*arguments, "/"));
  if (!explanation.ok()) return exit_code(explanation.status());
  fmt::print("{}\n", output == "json" ? api::to_json(explain::as_value(*explanation)) : explanation->paragraph());
  return explanation->healthy() ? 0 : 1;
}

}  // namespace trireme::cmd
