#include "kubelet/plugins/plugin_watcher.h"

#include <fmt/format.h>
#include <grpcpp/grpcpp.h>
#include <sys/stat.h>

#include <algorithm>

#include "base/doubling.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "kubelet/cri/grpc_call.h"
#include "linux/file.h"
#include "linux/folder_events.h"
#include "registration.grpc.pb.h"

namespace trireme::kubelet {
namespace {

constexpr std::chrono::seconds kRegistrationTimeout{5};
constexpr std::chrono::milliseconds kFirstRegistrationRetry{500};
constexpr std::chrono::seconds kLongestRegistrationRetry{128};

}  // namespace

Result<std::unique_ptr<PluginWatcher>> PluginWatcher::start(std::string folder,
                                                            std::map<std::string, PluginHandler*> handlers) {
  TRY(linux::make_dirs(folder, 0750));
  TRY_ASSIGN(auto events, linux::FolderEvents::watch({folder}));
  std::unique_ptr<PluginWatcher> watcher(new PluginWatcher(std::move(folder), std::move(handlers)));
  watcher->thread_ =
      named_thread("plugin-watcher",
                   [self = watcher.get(), events = std::shared_ptr(std::move(events))](const std::stop_token& stop) {
                     while (events->wait(self->scan().value_or(std::chrono::hours(24)), stop) !=
                            linux::FolderEvents::Outcome::kStopped) {
                     }
                   });
  return watcher;
}

std::optional<Duration> PluginWatcher::scan() {
  std::map<std::string, std::pair<uint64_t, int64_t>> present;
  for (const std::string& name : linux::list_dir(folder_)) {
    const std::string path = fmt::format("{}/{}", folder_, name);
    struct stat info {};
    if (name.starts_with('.') || ::stat(path.c_str(), &info) != 0 || !S_ISSOCK(info.st_mode)) continue;
    present[path] = {info.st_ino, int64_t{info.st_mtim.tv_sec} * 1'000'000'000 + info.st_mtim.tv_nsec};
  }
  std::erase_if(sockets_, [&](const auto& entry) {
    const auto& [path, socket] = entry;
    if (present.contains(path) && present[path] == socket.identity) return false;
    if (socket.handler != nullptr) {
      log::info("Deregistered plugin", {{"name", socket.plugin.name}});
      socket.handler->remove(socket.plugin);
    }
    return true;
  });
  std::optional<Duration> retry;
  for (const auto& [path, identity] : present) {
    Socket& socket = sockets_[path];
    socket.identity = identity;
    if (socket.handler != nullptr) continue;
    const Status registered = register_plugin(path, socket);
    if (registered.ok()) continue;
    // The first attempt may come before the plugin listens.
    if (socket.failures == 1)
      log::warning("Could not register a plugin; will try again", {{"socket", path}, {"error", registered}});
    const Duration delay = doubled_times(kFirstRegistrationRetry, socket.failures++, kLongestRegistrationRetry);
    retry = std::min(retry.value_or(delay), delay);
  }
  return retry;
}

Status PluginWatcher::register_plugin(const std::string& path, Socket& socket) {
  const auto stub = pluginregistration::Registration::NewStub(cri::local_channel("unix://" + path));
  pluginregistration::PluginInfo info;
  TRY(cri::call_within(kRegistrationTimeout, [&](auto* context) { return stub->GetInfo(context, {}, &info); }));
  socket.plugin = {info.name(),
                   info.endpoint().empty() ? path : info.endpoint(),
                   {info.supported_versions().begin(), info.supported_versions().end()}};
  const auto handler = handlers_.find(info.type());
  Status added = handler == handlers_.end()
                     ? Status::bad_request(fmt::format("unknown plugin type \"{}\"", info.type()))
                     : handler->second->add(socket.plugin);
  pluginregistration::RegistrationStatus outcome;
  outcome.set_plugin_registered(added.ok());
  outcome.set_error(added.message());
  pluginregistration::Empty ignored;
  (void)cri::call_within(kRegistrationTimeout,
                         [&](auto* context) { return stub->NotifyRegistrationStatus(context, outcome, &ignored); });
  if (!added.ok()) return added;
  socket.handler = handler->second;
  log::info("Registered plugin", {{"name", info.name()}, {"type", info.type()}});
  return {};
}

}  // namespace trireme::kubelet
