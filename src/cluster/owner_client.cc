#include "cluster/owner_client.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/access.h"
#include "cluster/descriptions.h"
#include "cluster/json_lists.h"
#include "cluster/owner.h"
#include "cluster/owner_service.h"
#include "cluster/request_stream.h"
#include "linux/file.h"
#include "linux/unix_socket.h"

namespace trireme::cluster {
namespace {

std::optional<Result<Answer>> ask_keeper(const Descriptor& socket, const Request& request) {
  RequestLine{request}.send(socket.get());
  ::shutdown(socket.get(), SHUT_WR);
  Reply reply = Reply::read(socket.get());
  fmt::print(stderr, "{}", reply.printed);
  return std::move(reply.answer);
}

Result<Answer> answer_of_stopped(const api::Value& answers, const Answer& description, const Request& request) {
  TRY_ASSIGN(const Spec spec, Spec::parse(description.back()));
  TRY(check_context(request, spec));
  if (Answer answer = texts_at(answers, request.action); !answer.empty()) return answer;
  if (description.at(1) == kUnfinishedState) return unfinished_cluster(request.cluster);
  if (request.action == "settings") return Answer();
  return stopped_cluster(request.cluster);
}

}  // namespace

std::optional<Result<Answer>> submit_as_owner(const Request& request) {
  const Access access = Access::of(request.cluster);
  if (!is_open_to_owner(request.action) || access.owner() != ::geteuid()) return std::nullopt;
  const bool is_load = request.action == "load";
  Descriptor lock;
  if (is_load) {
    // This process waits, because the command that has the lock may end the keeper and its children.
    auto taken = lock_path(access.lock_file(), Sharing::kShared, fmt::format("the cluster \"{}\"", request.cluster));
    if (access.owner() != ::geteuid()) return Result<Answer>(deleted_cluster(request.cluster));
    if (!taken.ok()) return Result<Answer>(taken.status());
    lock = *std::move(taken);
  }
  if (const auto socket = linux::open_unix_socket(access.socket_file(), linux::SocketRole::kConnect); socket.ok()) {
    if (auto answer = ask_keeper(*socket, request)) return answer;
    if (is_load)
      return Result<Answer>(
          Status::unavailable("the cluster's keeper gave no answer; `trireme cluster logs` has its log"));
  }
  const api::Value answers = api::parse_value(linux::read_file(access.answers_file()).value_or("")).value_or({});
  const Answer description = texts_at(answers, "describe");
  if (description.size() != kDescriptionSize) return std::nullopt;
  return answer_of_stopped(answers, description, request);
}

}  // namespace trireme::cluster
