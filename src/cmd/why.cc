#include "explain/why.h"

#include <fmt/format.h>

#include "api/value_lists.h"
#include "base/text.h"
#include "client/discovery.h"
#include "cmd/commands.h"
#include "cmd/user_commands.h"
#include "explain/ingress_requests.h"
#include "explain/pod_requests.h"
#include "net/http.h"
#include "process/command_line.h"
#include "process/table.h"

namespace trireme::cmd {
namespace {

/// Exactly one of `url`, `from` and `name` is set, or none for a search.
struct Question {
  std::string ns;
  std::string url = {};
  std::string from = {};
  std::string to = {};
  std::string resource = {};
  std::string name = {};

  bool follows_request() const { return !url.empty() || !from.empty(); }
  bool is_search() const { return !follows_request() && resource.empty(); }
};

Result<api::Value> answer_here(const std::shared_ptr<client::RawClient>& client, const Question& question) {
  explain::Reader reader(client, real_clock()->now());
  const auto as_value = [](const auto& found) -> Result<api::Value> {
    TRY(found.status());
    return explain::as_value(*found);
  };
  if (question.is_search()) return as_value(explain::find_troubles(reader, question.ns));
  if (!question.url.empty()) return as_value(explain::follow_url(reader, question.ns, question.url));
  if (!question.from.empty())
    return as_value(explain::follow_from_pod(reader, question.ns, question.from, question.to));
  if (question.name.empty()) return Status::bad_request("a name is missing: trireme why pod/NAME");
  TRY_ASSIGN(const api::ResourceInfo resource, client::resource_called(question.resource, client.get()));
  const auto explanation = explain::why(reader, resource, question.ns, question.name);
  if (!explanation.status().is(Reason::kNotFound) || resource.kind != "Pod") return as_value(explanation);
  return Status::not_found(
      fmt::format("there is no pod {} in namespace {}; if a controller should have made it, ask for that: trireme why "
                  "deployment/NAME",
                  question.name, question.ns));
}

/// A server with the console also has the history, and asks kubelets for users who may not.
Result<api::Value> answer(const std::shared_ptr<client::RawClient>& client, const Question& question) {
  std::string target = question.is_search() ? "/console/api/troubles?" : "/console/api/why?";
  for (const auto& [name, value] : {std::pair("namespace", question.ns),
                                    {"url", question.url},
                                    {"from", question.from},
                                    {"to", question.to},
                                    {"resource", question.resource},
                                    {"name", question.name}}) {
    if (!value.empty()) target += fmt::format("{}={}&", name, net::percent_encode(value));
  }
  const auto served = client->get_path(target);
  return served.ok() ? api::parse_value(*served) : answer_here(client, question);
}

std::string paragraph_of(const api::Value& explanation) {
  const std::string_view remedy = explanation.text_at({"remedy"});
  return fmt::format("{}{}{}", explanation.text_at({"cause"}), remedy.empty() ? "" : " ", remedy);
}

std::string list_entry(const api::Value& entry, const std::string& ns) {
  const std::string_view own = entry.text_at({"object", "namespace"});
  return fmt::format("{}/{}{}{}\n  {}\n", lowered(entry.text_at({"object", "kind"})), entry.text_at({"object", "name"}),
                     ns.empty() && !own.empty() ? " -n " : "", ns.empty() ? own : "", paragraph_of(entry));
}

void print_troubles(const api::Value& found, const std::string& ns) {
  const api::Value::Array& troubles = api::list_at(found, {"troubles"});
  if (troubles.empty()) fmt::print("No trouble in {}.\n", ns.empty() ? "the cluster" : "namespace " + ns);
  for (const api::Value& each : troubles) fmt::print("{}", list_entry(each, ns));
  if (const api::Value* left = found.find("unexamined"); left != nullptr && *left != api::Value(int64_t{0}))
    fmt::print("{} more objects were not examined.\n", api::to_json(*left));
  // Scripts take each object in the standard output for a failing one.
  static_cast<void>(std::fflush(stdout));
  for (const api::Value& each : api::list_at(found, {"notes"})) fmt::print(stderr, "Note on {}", list_entry(each, ns));
  if (troubles.empty() && found.find("unchecked") != nullptr) fmt::print(stderr, "{}\n", found.text_at({"unchecked"}));
}

void print_hops(const api::Value& explanation) {
  for (const api::Value& hop : api::list_at(explanation, {"hops"})) {
    const std::string_view health = hop.text_at({"health"});
    fmt::print("{:<6} {:<12}{}\n",
               health == "healthy"   ? "ok"
               : health == "unknown" ? "?"
                                     : "FAILS",
               hop.text_at({"name"}), hop.text_at({"text"}));
  }
  fmt::print("\n");
}

void print_change(const api::Value& change) {
  std::vector<std::string_view> fields;
  for (const api::Value& field : api::list_at(change, {"fields"})) fields.push_back(field.string_or_empty());
  const std::string_view user = change.text_at({"user"}), ns = change.text_at({"object", "namespace"});
  const std::string what =
      fmt::format("{} {} {} {}{}{}", user, change.text_at({"change"}), change.text_at({"object", "kind"}),
                  change.text_at({"object", "name"}), fields.empty() ? "" : ": ", join_texts(fields, ", "));
  fmt::print("The last change, at {}: {} ", change.text_at({"time"}), explain::clause(what));
  if (const std::string_view reason = change.text_at({"reason"}); !reason.empty())
    return fmt::print("No revert is offered, because {}\n", explain::clause(reason));
  fmt::print("This takes it back:\n  trireme revert {}/{}{}{} --revision {} --keep-later\n",
             change.text_at({"object", "resource"}), change.text_at({"object", "name"}), ns.empty() ? "" : " -n ", ns,
             api::to_json(*change.find("revision")));
  if (const std::string_view step = change.text_at({"nextStep"}); !step.empty()) fmt::print("{}\n", step);
}

}  // namespace

int why(const std::vector<std::string>& words) {
  UserFlags user;
  std::string ns, from, output;
  bool all_namespaces = false;
  FlagSet flags(
      "trireme why [KIND/NAME] [flags]\n       trireme why URL [flags]\n       trireme why --from POD SERVICE:PORT "
      "[flags]\n\n"
      "Explains an object of any kind, or follows a request hop by hop: from outside through an Ingress, or from a "
      "pod. "
      "Without an argument: lists all failing objects. The exit code is 1 if one is failing.");
  flags.add("from", &from, "follow a request of this pod");
  flags.add("namespace", &ns, "its namespace (default: that of the kubeconfig's context)").also("n");
  flags.add("all-namespaces", &all_namespaces, "without an object: look at the whole cluster").also("A");
  user.add_to(flags);
  process::add_output_flag(flags, output);
  if (process::print_help_if_asked(flags, words)) return 0;
  const auto arguments = parse_arguments(flags, words, 2);
  const auto connection = arguments.ok() ? user.connect() : arguments.status();
  if (!connection.ok()) return exit_code(connection.status());
  Question question{!ns.empty() ? ns : connection->ns};
  const std::string subject = join_texts(*arguments, "/");
  const size_t slash = subject.find('/');
  if (!from.empty()) {
    question.from = from.substr(from.find('/') + 1);
    question.to = subject;
  } else if (subject.contains("://")) {
    question.url = subject;
  } else if (!subject.empty()) {
    question.resource = slash == std::string::npos ? "pod" : subject.substr(0, slash);
    question.name = subject.substr(slash + 1);
  } else if (all_namespaces) {
    question.ns.clear();
  }
  const Result<api::Value> found = answer(connection->client, question);
  if (!found.ok()) return exit_code(found.status());
  if (output == "json") {
    fmt::print("{}\n", api::to_json(*found));
  } else if (question.is_search()) {
    print_troubles(*found, question.ns);
  } else {
    if (question.follows_request() && found->find("hops") != nullptr) print_hops(*found);
    fmt::print("{}\n", paragraph_of(*found));
    for (const char* member : {"change", "changeWithoutRevert"}) {
      if (const api::Value* change = found->find(member)) print_change(*change);
    }
  }
  const std::string_view health = found->text_at({"health"});
  return health == "trouble" || health == "progressing" || !api::list_at(*found, {"troubles"}).empty() ? 1 : 0;
}

}  // namespace trireme::cmd
