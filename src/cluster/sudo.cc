// Carries a request through sudo. The child reads a line of JSON, which an archive may follow, and prints its answer.
#include <fmt/format.h>
#include <unistd.h>

#include "api/value.h"
#include "base/environment.h"
#include "base/text.h"
#include "cluster/json_lists.h"
#include "cluster/node_command.h"
#include "cluster/piped_program.h"
#include "cluster/request.h"
#include "linux/mounts.h"
#include "linux/process.h"
#include "linux/user_file.h"
#include "linux/write_all.h"

namespace trireme::cluster {
namespace {

using api::Value;
using Words = std::vector<std::string>;
using cluster::to_array;

constexpr std::pair<const char*, std::string Request::*> kRequestTexts[] = {{"action", &Request::action},
                                                                            {"cluster", &Request::cluster},
                                                                            {"context", &Request::context},
                                                                            {"snapshot", &Request::snapshot},
                                                                            {"option", &Request::option}};

/// A proxy's URL may hold a password, which must not be on a command line, nor in sudo's log.
std::string encode_request(const Request& request, bool is_public) {
  Words environment;
  for (char** entry = environ; *entry != nullptr && !is_public; ++entry) {
    if (is_passed_to_nodes(split(*entry, '=').front())) environment.emplace_back(*entry);
  }
  environment.push_back("TRIREME_CLUSTERS_DIR=" + roots_clusters_folder());
  Value encoded = Value::Map{{"nodes", to_array(request.nodes)},
                             {"arguments", to_array(request.arguments)},
                             {"environment", to_array(environment)}};
  for (const auto& [key, member] : kRequestTexts) encoded[key] = request.*member;
  if (request.has_default_name) encoded["defaultName"] = true;
  return api::to_json(encoded);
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

Result<Words> sudo_command() {
  if (!linux::find_program("sudo"))
    return Status(Reason::kForbidden,
                  "a cluster with nodes needs root, and sudo is not installed; run as root. A cluster with --no-node "
                  "needs no rights");
  return Words{"sudo",    "--prompt=[sudo] Trireme's nodes need root. Password for %p: ",
               "--",      linux::without_links("/proc/self/exe"),
               "cluster", "privileged"};
}

bool needs_sudo(const Request& request) {
  const auto folder = Folder::of(request.cluster);
  if (!folder.ok() || linux::exists(folder->marker_file())) return false;
  return is_roots(request.cluster) || is_roots(std::string(kFailedPrefix) + request.cluster);
}

}  // namespace

Result<Answer> submit(const Request& request, bool uses_sudo) {
  if (!uses_sudo) return perform(request);
  TRY_ASSIGN(Words command, sudo_command());
  TRY_ASSIGN(PipedProgram child, PipedProgram::start(std::move(command)));
  // A write fails if the child has refused the request, and its answer has the cause then.
  const auto write = [&](std::string_view piece) { return linux::write_all(child.input.get(), "to sudo", piece); };
  if (write(encode_request(request, /*is_public=*/false) + "\n").ok() && request.input >= 0)
    static_cast<void>(read_pieces(request.input, write));
  child.input = Descriptor();
  std::string printed;
  const Status received = read_pieces(child.output.get(), [&](std::string_view piece) {
    printed += piece;
    return Status();
  });
  child.finish();
  TRY(received);
  // PAM modules may print before the answer.
  const Value answer = api::parse_value(printed.substr(printed.rfind('\n') + 1)).value_or({});
  if (answer.find("answer") != nullptr) return texts_at(answer, "answer");
  if (answer.find("message") != nullptr)
    return Status(reason_from_string(answer.text_at({"reason"})), std::string(answer.text_at({"message"})));
  return Status(Reason::kForbidden,
                "a cluster with nodes needs root, and the call through sudo has failed. Without a terminal, sudo must "
                "not need a password");
}

Result<Answer> submit(const Request& request) { return submit(request, needs_sudo(request)); }

Status hand_over(const Request& request) {
  if (!needs_sudo(request)) return perform(request).status();
  TRY_ASSIGN(Words command, sudo_command());
  command.push_back(encode_request(request, /*is_public=*/true));
  return linux::replace_process(std::move(command));
}

Status serve_request(const Words& words) {
  std::string line = words.empty() ? "" : words.front();
  for (char byte = 0; words.empty() && ::read(STDIN_FILENO, &byte, 1) == 1 && byte != '\n';) line += byte;
  TRY_ASSIGN(const Value encoded, api::parse_value(line));
  adopt_environment(texts_at(encoded, "environment"));
  Request request{
      .nodes = texts_at(encoded, "nodes"), .arguments = texts_at(encoded, "arguments"), .input = STDIN_FILENO};
  for (const auto& [key, member] : kRequestTexts) request.*member = encoded.text_at({key});
  request.has_default_name = encoded.find("defaultName") != nullptr;
  const Result<Answer> answer = perform(request);
  if (!words.empty()) return answer.status();
  const Value printed =
      answer.ok() ? Value::Map{{"answer", to_array(*answer)}}
                  : Value::Map{{"reason", to_string(answer.status().reason())}, {"message", answer.status().message()}};
  return linux::write_all(STDOUT_FILENO, "the answer", "\n" + api::to_json(printed));
}

}  // namespace trireme::cluster
