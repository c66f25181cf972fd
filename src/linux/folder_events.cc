#include "linux/folder_events.h"

#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "base/descriptor.h"
#include "base/poll_timeout.h"
#include "base/wakeup.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

constexpr int kFolderSettleMilliseconds = 100;

class InotifyFolders final : public FolderEvents {
 public:
  Status begin(const std::vector<std::string>& folders) {
    events_ = Descriptor(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
    if (!events_.valid() || !stopped_.valid()) return errno_status("watch", folders.front(), errno);
    for (const std::string& folder : folders) {
      const uint32_t mask = IN_CLOSE_WRITE | IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;
      if (::inotify_add_watch(events_.get(), folder.c_str(), mask) < 0) return errno_status("watch", folder, errno);
    }
    return {};
  }

  Outcome wait(Duration timeout, std::stop_token stop) override {
    const std::stop_callback wake(stop, [this] { stopped_.notify(); });
    std::array<pollfd, 2> files{pollfd{stopped_.fd(), POLLIN, 0}, pollfd{events_.get(), POLLIN, 0}};
    int ready = 0;
    do {
      ready = ::poll(files.data(), files.size(), poll_timeout(timeout));
    } while (ready < 0 && errno == EINTR);
    if (stop.stop_requested()) return Outcome::kStopped;
    if (ready <= 0) return Outcome::kTimeout;
    ::poll(files.data(), 1, kFolderSettleMilliseconds);
    std::array<char, 4096> buffer;
    while (::read(events_.get(), buffer.data(), buffer.size()) > 0) {
    }
    return stop.stop_requested() ? Outcome::kStopped : Outcome::kChanged;
  }

 private:
  Descriptor events_;
  const Wakeup stopped_;
};

}  // namespace

Result<std::unique_ptr<FolderEvents>> FolderEvents::watch(const std::vector<std::string>& folders) {
  auto made = std::make_unique<InotifyFolders>();
  TRY(made->begin(folders));
  return std::unique_ptr<FolderEvents>(std::move(made));
}

}  // namespace trireme::linux
