#include "node/trial_socket.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/text.h"
#include "base/thread_name.h"
#include "linux/file.h"
#include "linux/unix_socket.h"

// A request is one byte, the depth. The answer is the verdict as one byte, the text, a zero byte and the remedy.
namespace trireme::node {
namespace {

constexpr Seconds kRequestTimeout{1};
constexpr Seconds kTrialAnswerTimeout{180};
constexpr size_t kLongestTrialAnswer = 16 << 10;

std::string trial_socket_path(const config::DataFolder& data) { return data.network_folder() + "/trial.sock"; }

void limit_receiving(const Descriptor& socket, Seconds timeout) {
  const timeval limit{.tv_sec = timeout.count()};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
}

}  // namespace

Status TrialResult::status() const {
  if (verdict != Verdict::kFailed) return {};
  return Status::unavailable(remedy.empty() ? text : fmt::format("{}. {}", text, remedy));
}

Result<std::jthread> serve_trials(const config::DataFolder& data,
                                  std::function<TrialResult(TrialDepth, const std::stop_token&)> run) {
  const std::string path = trial_socket_path(data);
  ::unlink(path.c_str());
  TRY_ASSIGN(Descriptor listener, linux::open_unix_socket(path, linux::SocketRole::kListen));
  ::chmod(path.c_str(), 0600);
  return named_thread(
      "trials", [listener = std::move(listener), run = std::move(run), path](const std::stop_token& stop) {
        const std::stop_callback ends_accepting(stop, [&] { ::shutdown(listener.get(), SHUT_RDWR); });
        while (!stop.stop_requested()) {
          const Descriptor client(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
          if (!client.valid()) {
            real_clock()->sleep_for(kRequestTimeout, stop);  // The process may be out of descriptors.
            continue;
          }
          limit_receiving(client, kRequestTimeout);
          TrialDepth depth{};
          if (::recv(client.get(), &depth, sizeof depth, 0) != sizeof depth) continue;
          const TrialResult result = run(depth, stop);
          const std::string answer = static_cast<char>(result.verdict) + result.text + '\0' + result.remedy;
          ::send(client.get(), answer.data(), answer.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
        }
        ::unlink(path.c_str());
      });
}

TrialResult request_trial(const config::DataFolder& data, TrialDepth depth) {
  const auto socket = linux::open_unix_socket(trial_socket_path(data), linux::SocketRole::kConnect);
  if (!socket.ok()) return {.text = "no node of this release runs here"};
  limit_receiving(*socket, kTrialAnswerTimeout);
  ::send(socket->get(), &depth, sizeof depth, MSG_NOSIGNAL);
  std::string answer(kLongestTrialAnswer, '\0');
  const ssize_t size = ::recv(socket->get(), answer.data(), answer.size(), MSG_WAITALL);
  if (size <= 0)
    return {TrialResult::Verdict::kFailed, "the node has not finished its trial", "`trireme status` shows how it is"};
  answer.resize(static_cast<size_t>(size));
  const std::vector<std::string_view> parts = split(std::string_view(answer).substr(1), '\0');
  return {static_cast<TrialResult::Verdict>(answer.front()), std::string(parts.front()),
          std::string(parts.size() > 1 ? parts.back() : "")};
}

}  // namespace trireme::node
