#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "base/version.h"
#include "cmd/cluster_verbs.h"
#include "cmd/command_table.h"
#include "cmd/help.h"
#include "config/last_start.h"
#include "host/programs.h"
#include "linux/crash_report.h"
#include "linux/process.h"
#include "net/tls_context.h"

namespace trireme::cmd {
namespace {

int print_usage(FILE* out, int code) {
  fmt::print(out, "Trireme {}: Kubernetes in one executable.\n\nUsage: trireme COMMAND [flags]\n", release_text());
  std::string_view group;
  for (const Command& command : commands()) {
    if (command.group != group) fmt::print(out, "\n{}:\n", group = command.group);
    fmt::print(out, "  {:<20}{}\n", command.name, command.summary);
  }
  fmt::print(out, "\n`trireme help COMMAND [VERB]` shows a command's flags and an example.\n");
  return code;
}

/// The command's example; for one of its verbs, only the lines about that verb.
std::string example_for(const Command& command, const std::string& word) {
  std::vector<std::string_view> lines = split(command.example, '\n');
  if (is_listed(word, command.verbs))
    std::erase_if(lines, [&](std::string_view line) { return !line.contains(" " + word); });
  return join_texts(lines, "\n  ");
}

/// The example follows the command's own help.
int run(const Command& command, const std::vector<std::string>& words) {
  const int code = command.run(words);
  const auto is_help = [&](const std::string& word) {
    return word == "--help" || word == "--help=all" || (word == "-h" && command.name != "kubecfg");
  };
  if (code != 0 || std::none_of(words.begin(), std::ranges::find(words, "--"), is_help)) return code;
  if (const std::string example = example_for(command, words.front()); !example.empty())
    fmt::print("\nExample:\n  {}\n", example);
  return code;
}

/// `trireme install` links these names to this program, so that they follow its upgrades.
int run_shipped(std::string_view name, std::vector<std::string> words) {
  const auto folder = host::own_shipped_folder();
  if (!folder) {
    fmt::print(stderr, "trireme: this release has no {}; the tarball trireme-full has\n", name);
    return 1;
  }
  words.front() = fmt::format("{}/{}", *folder, name);
  std::signal(SIGPIPE, SIG_DFL);
  fmt::print(stderr, "trireme: {}\n", linux::replace_process(std::move(words)).message());
  return 1;
}

int dispatch(const std::vector<std::string>& words) {
  std::string_view program = words.at(0);
  program.remove_prefix(program.rfind('/') + 1);
  if (program == "kubectl" || program == "helm") return run_shipped(program, words);
  // A copy of the program under this name still starts its own `cluster keeper`.
  if (program == "kind" && !(words.size() > 1 && words[1] == "cluster" && words[0] == linux::executable_of(::getpid())))
    return kind_command({words.begin() + 1, words.end()});
  // Called by a component's name, through a link.
  if (const Command* command = find_command(program)) return run(*command, {words.begin() + 1, words.end()});
  if (words.size() < 2) return print_usage(stderr, 2);
  const bool asks_for_help = words[1] == "--help" || words[1] == "-h" || words[1] == "help";
  if (asks_for_help && words.size() == 2) return print_usage(stdout, 0);
  const std::string name = asks_for_help ? words[2] : words[1] == "--version" ? "version" : words[1];
  if (const Command* command = find_command(name)) {
    if (!asks_for_help) return run(*command, {words.begin() + 2, words.end()});
    if (words.size() > 3 && is_listed(words[3], command->verbs)) return run(*command, {words[3], "--help"});
    return run(*command, {"--help"});
  }
  fmt::print(stderr, "trireme: unknown command \"{}\"; `trireme help` lists the commands\n", name);
  return 2;
}

}  // namespace
}  // namespace trireme::cmd

// jemalloc reads this name. Its defaults, like the C library's below, spend megabytes on each of many idle threads.
extern "C" {
const char* malloc_conf = "narenas:1,tcache_max:2048,tcache_nslots_small_max:20,dirty_decay_ms:200,thp:never";
}

int main(int argc, char** argv) {
  // Many threads each with a heap of its own would keep megabytes that nobody uses.
  mallopt(M_ARENA_MAX, std::max(2, trireme::linux::usable_cores() / 2));
  std::signal(SIGPIPE, SIG_IGN);
  trireme::net::keep_openssl_at_exit();
  trireme::linux::report_crashes("trireme " + trireme::config::program_version());
  return trireme::cmd::dispatch({argv, argv + argc});
}
