// Reads kind's command line (https://kind.sigs.k8s.io). kind_verbs.cc has what the verbs do.
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "base/descriptor.h"
#include "base/environment.h"
#include "base/text.h"
#include "base/version.h"
#include "cmd/cluster_verbs.h"
#include "cmd/help.h"
#include "cmd/kind_verbs.h"
#include "host/programs.h"

namespace trireme::cmd {
namespace {

using Words = std::vector<std::string>;

std::string kind_usage(const KindVerb* verb) {
  if (verb != nullptr)
    return fmt::format("kind {}: {}", trimmed(fmt::format("{} {}", verb->name, verb->arguments)), verb->summary);
  std::string text = "kind COMMAND [flags]";
  for (const KindVerb& each : kind_verbs())
    text += fmt::format("\n  {:<31}{}", fmt::format("{} {}", each.name, each.arguments), each.summary);
  return fmt::format(
      "{}\n\nThis is Trireme {} with the command line of kind {}. Its nodes are not containers, and it calls sudo to "
      "create and delete them.",
      text, kRelease, kKindRelease);
}

/// `verb` is null for the flags that all verbs take.
FlagSet kind_flags(const KindVerb* verb, KindFlags& given) {
  FlagSet flags(kind_usage(verb));
  const auto add = [&](const char* name, auto* value, const char* help, const char* letter = nullptr) {
    if (verb == nullptr || !is_listed(name, verb->flags)) return;
    FlagSet::Flag& flag = flags.add(name, value, help);
    if (letter != nullptr) flag.also(letter);
  };
  add("name", &given.name, "the cluster; overrides KIND_CLUSTER_NAME", "n");
  add("config", &given.config, "kind's configuration file; - is the standard input");
  add("image", &given.image, "its tag chooses the API's version; nothing is pulled");
  add("retain", &given.retain, "keep the cluster if it fails to start");
  add("wait", &given.wait, "has no effect, because the command always waits for the nodes");
  add("kubeconfig", &given.kubeconfig, "file of the context (default: as kubectl chooses)");
  add("internal", &given.internal, "use the server's own address, which pods of other clusters reach");
  add("nodes", &given.nodes, "only these nodes");
  add("all", &given.all, "all clusters that you have created", "A");
  add("all-clusters", &given.all, "the nodes of all clusters", "A");
  flags.add("quiet", &given.quiet, "print nothing to the standard error").also("q");
  flags.add("verbosity", &given.verbosity, "has no effect").also("v");
  flags.add("help", &given.help, "print this help").also("h");
  if (verb == nullptr) flags.add("version", &given.version, "print kind's release");
  return flags;
}

/// The words that are neither flags nor their values. Flags may precede the verb.
Words words_without_flags(const Words& words) {
  Words rest;
  for (size_t i = 0; i < words.size(); ++i) {
    if (!words[i].starts_with('-')) rest.push_back(words[i]);
    if (is_listed(words[i], "-n --name -v --verbosity --config --image --wait --kubeconfig --nodes")) ++i;
  }
  return rest;
}

/// A command line that names no whole verb.
Status run_without_verb(const Words& named, const KindFlags& given, const FlagSet& flags) {
  const auto is_in_group = [&](const KindVerb& verb) { return verb.name.starts_with(named.front() + " "); };
  if (!named.empty() && (named.size() > 1 || std::ranges::none_of(kind_verbs(), is_in_group)))
    return Status::bad_request(fmt::format("unknown command \"{}\" for \"kind\"", join_texts(named, " ")));
  fmt::print("{}", given.version ? fmt::format("kind version {}\n", kKindRelease) : flags.help());
  return named.empty() || given.help ? Status() : Status::bad_request("Subcommand is required");
}

Status run_kind(Words words) {
  if (!words.empty() && words.front() == "help") words.front() = "--help";
  for (std::string& word : words) {
    if ((word.starts_with("-v") || word.starts_with("-n")) && word.size() > 2 && word[2] != '=') word.insert(2, "=");
  }
  if (std::ranges::any_of(words, [](const std::string& word) { return is_listed(word, "-q --quiet --quiet=true"); }))
    ::dup2(Descriptor(::open("/dev/null", O_WRONLY | O_CLOEXEC)).get(), STDERR_FILENO);
  const Words named = words_without_flags(words);
  if (!named.empty() && named.front() == "build")
    return Status::bad_request("build node-image is not supported: this is Trireme, whose nodes need no image");
  const auto found = std::ranges::find_if(kind_verbs(), [&](const KindVerb& each) {
    const auto path = split(each.name, ' ');
    return std::ranges::mismatch(path, named).in1 == path.end();
  });
  const KindVerb* verb = found == kind_verbs().end() ? nullptr : &*found;
  KindFlags given{.name = std::string(environment_value("KIND_CLUSTER_NAME"))};
  if (KindFlags typed = given; verb != nullptr && is_listed("name", verb->flags))
    given.has_default_name = kind_flags(verb, typed).parse(words).ok() && typed.name.empty();
  // `create` takes the name in the file first.
  if (given.name.empty() && verb != nullptr && verb->name != "create cluster") given.name = "kind";
  FlagSet flags = kind_flags(verb, given);
  Result<Words> arguments = flags.parse(words);
  if (verb != nullptr || named.empty()) TRY(arguments.status());
  if (verb == nullptr) return run_without_verb(named, given, flags);
  if (given.help) {
    fmt::print("{}", flags.help());
    return {};
  }
  arguments->erase(arguments->begin(),
                   arguments->begin() + std::min(std::ssize(split(verb->name, ' ')), std::ssize(*arguments)));
  const size_t most = verb->arguments.empty() ? 0 : !verb->arguments.contains("...") ? 1 : words.size();
  if (arguments->size() > most)
    return Status::bad_request(fmt::format("unknown command \"{}\" for \"kind {}\"", arguments->at(most), verb->name));
  if (arguments->empty() && most > 0 && !verb->arguments.starts_with('['))
    return Status::bad_request(fmt::format("usage: kind {} {}", verb->name, verb->arguments));
  host::set_programs_on_path(host::own_shipped_folder().has_value());
  return verb->run(given, *arguments);
}

}  // namespace

int kind_command(const Words& words) {
  const Status status = run_kind(words);
  std::fflush(stdout);
  if (!status.ok()) fmt::print(stderr, "ERROR: {}\n", status.message());
  return status.ok() ? 0 : 1;
}

}  // namespace trireme::cmd
