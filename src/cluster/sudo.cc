#include "cluster/sudo.h"

#include <unistd.h>

#include "base/environment.h"
#include "base/text.h"
#include "cluster/node_command.h"
#include "cluster/request_stream.h"
#include "linux/mounts.h"
#include "linux/process.h"
#include "linux/user_file.h"

namespace trireme::cluster {
namespace {

using Words = std::vector<std::string>;

/// A proxy's URL may hold a password, which must not be on a command line, nor in sudo's log.
RequestLine with_environment(const Request& request, bool is_public) {
  RequestLine line{request};
  for (char** entry = environ; *entry != nullptr && !is_public; ++entry) {
    if (is_passed_to_nodes(split(*entry, '=').front())) line.environment.emplace_back(*entry);
  }
  line.environment.push_back("TRIREME_CLUSTERS_DIR=" + roots_clusters_folder());
  return line;
}

/// sudo's PATH comes first, and root runs no program from a folder that a user can change.
void adopt_environment(const Words& entries) {
  for (const std::string& entry : entries) {
    const std::string name = entry.substr(0, entry.find('='));
    const std::string given = entry.substr(entry.find('=') + 1);
    std::string value = given;
    if (name == "PATH") {
      value = environment_value("PATH");
      for (const std::string_view folder : split_list(given, ':')) {
        if (linux::is_controlled_by_root(std::string(folder))) value.append(":").append(folder);
      }
    }
    if (is_passed_to_nodes(name)) ::setenv(name.c_str(), value.c_str(), 1);
  }
}

Result<Words> sudo_command(Prompt prompt) {
  if (!linux::find_program("sudo"))
    return Status(Reason::kForbidden,
                  "a cluster with nodes needs root, and sudo is not installed; run as root. A cluster with --no-node "
                  "needs no rights");
  const char* option =
      prompt == Prompt::kNever ? "--non-interactive" : "--prompt=[sudo] Trireme's nodes need root. Password for %p: ";
  return Words{"sudo", option, "--", linux::without_links("/proc/self/exe"), "cluster", "privileged"};
}

}  // namespace

Result<Answer> submit_through_sudo(const Request& request, Prompt prompt) {
  TRY_ASSIGN(Words command, sudo_command(prompt));
  TRY_ASSIGN(auto child, linux::PipedChild::spawn({.arguments = std::move(command),
                                                   .log_file = prompt == Prompt::kNever ? "/dev/null" : ""}));
  with_environment(request, /*is_public=*/false).send(child.input.get());
  child.input = Descriptor();
  Reply reply = Reply::read(child.output.get());  // What PAM modules print before the answer is dropped.
  child.finish();
  if (reply.answer) return *std::move(reply.answer);
  return Status(Reason::kForbidden,
                "a cluster with nodes needs root, and the call through sudo has failed. Without a terminal, sudo must "
                "not need a password");
}

Status hand_over_to_sudo(const Request& request) {
  TRY_ASSIGN(Words command, sudo_command(Prompt::kAllowed));
  command.push_back(with_environment(request, /*is_public=*/true).to_json());
  return linux::replace_process(std::move(command));
}

Status serve_request(const Words& words) {
  TRY_ASSIGN(const RequestLine line,
             words.empty() ? RequestLine::read(STDIN_FILENO) : RequestLine::parse(words.front()));
  adopt_environment(line.environment);
  const Result<Answer> answer = perform(line.request);
  return words.empty() ? send_reply(STDOUT_FILENO, answer) : answer.status();
}

}  // namespace trireme::cluster
