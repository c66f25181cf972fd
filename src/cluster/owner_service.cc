#include "cluster/owner_service.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <map>

#include "base/log.h"
#include "base/thread_name.h"
#include "base/wakeup.h"
#include "base/word_list.h"
#include "cluster/access.h"
#include "cluster/request_stream.h"
#include "linux/file.h"
#include "linux/socket_handover.h"

namespace trireme::cluster {
namespace {

constexpr size_t kMaxOwnerRequests = 16;

/// Root never asks, but connects to see whether the keeper listens.
bool is_from_owner(const Descriptor& connection, uid_t owner) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(connection.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == owner && owner != 0;
}

/// The child is the keeper's own program, because the file that it was started from may have been replaced.
Result<pid_t> spawn_for_request(const Folder& folder, Descriptor connection) {
  const linux::SpawnOptions options{
      .arguments = {"/proc/self/exe", "cluster", "owner-request", folder.name, std::to_string(connection.get())},
      .ends_with_thread = true};
  std::vector<Descriptor> sockets;
  sockets.push_back(std::move(connection));
  return linux::spawn_with_sockets(options, sockets);
}

void accept_requests(const Folder& folder, uid_t owner, const Descriptor& listener, const Wakeup& stopped) {
  std::map<pid_t, Descriptor> children;  // Each descriptor is readable when its child has ended.
  while (true) {
    std::erase_if(children, [](const auto& child) { return ::waitpid(child.first, nullptr, WNOHANG) != 0; });
    std::vector<pollfd> entries = {{stopped.fd(), POLLIN, 0},
                                   {children.size() < kMaxOwnerRequests ? listener.get() : -1, POLLIN, 0}};
    for (const auto& [pid, ended] : children) entries.push_back({ended.get(), POLLIN, 0});
    if (::poll(entries.data(), entries.size(), -1) <= 0) continue;
    if (entries[0].revents != 0) return;
    if (entries[1].revents == 0) continue;
    Descriptor connection(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
    if (!connection.valid()) std::this_thread::sleep_for(std::chrono::milliseconds(100));  // Out of descriptors.
    if (!is_from_owner(connection, owner)) continue;
    if (const auto child = spawn_for_request(folder, std::move(connection)); child.ok()) {
      children.emplace(*child, Descriptor(linux::pidfd_open(*child)));
    } else {
      log::warning("Cannot serve a request of the cluster's owner", {{"error", child.status()}});
    }
  }
}

Result<Answer> perform_for_owner(const std::string& cluster, int connection) {
  TRY_ASSIGN(const RequestLine line, RequestLine::read(connection));  // Its environment is ignored.
  TRY(check_open_to_owner(line.request, cluster));
  return perform(line.request);
}

}  // namespace

bool is_open_to_owner(std::string_view action) { return is_among("describe credentials settings load", action); }

Status check_open_to_owner(const Request& request, const std::string& cluster) {
  if (is_open_to_owner(request.action) && request.cluster == cluster) return {};
  return {Reason::kForbidden,
          fmt::format("the keeper of \"{}\" does not serve this request, which needs sudo", cluster)};
}

Result<std::jthread> serve_owner(const Folder& folder) {
  TRY_ASSIGN(const Spec spec, folder.state().read_spec());
  const uid_t owner = spec.kubeconfig_owner;
  TRY_ASSIGN(Descriptor listener, listen_for_owner(folder, owner));
  Wakeup stopped;
  if (!stopped.valid()) return linux::errno_status("create", "an eventfd", errno);
  return named_thread("owner-requests", [folder, owner, listener = std::move(listener),
                                         stopped = std::move(stopped)](const std::stop_token& stop) {
    const std::stop_callback on_stop(stop, [&] { stopped.notify(); });
    accept_requests(folder, owner, listener, stopped);
  });
}

Status serve_owner_request(const std::string& cluster, int connection) {
  if (::dup2(connection, STDERR_FILENO) < 0) return linux::errno_status("use", "the owner's connection", errno);
  return send_reply(connection, perform_for_owner(cluster, connection));
}

}  // namespace trireme::cluster
