#include "linux/finished_files.h"

#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <thread>
#include <utility>

#include "base/descriptor.h"
#include "base/thread_name.h"
#include "base/wakeup.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

class InotifyFinishedFiles final : public FinishedFiles {
 public:
  explicit InotifyFinishedFiles(std::function<void(const std::string&)> finished) : finished_(std::move(finished)) {}

  ~InotifyFinishedFiles() override {
    wake_.notify();
    if (thread_.joinable()) thread_.join();
  }

  Status begin(const std::string& folder) {
    events_ = Descriptor(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
    if (!events_.valid() || !wake_.valid() ||
        ::inotify_add_watch(events_.get(), folder.c_str(), IN_CLOSE_WRITE | IN_MOVED_TO | IN_ONLYDIR) < 0) {
      return errno_status("watch", folder, errno);
    }
    thread_ = named_thread("finished-files", [this] { run(); });
    return {};
  }

 private:
  void run() const {
    for (;;) {
      std::array<pollfd, 2> files{pollfd{wake_.fd(), POLLIN, 0}, pollfd{events_.get(), POLLIN, 0}};
      ::poll(files.data(), files.size(), -1);
      if (files[0].revents != 0) return;
      alignas(inotify_event) char buffer[4096];
      const ssize_t size = ::read(events_.get(), buffer, sizeof buffer);
      for (ssize_t at = 0; at < size;) {
        const auto* event = reinterpret_cast<const inotify_event*>(buffer + at);
        if (event->len > 0) finished_(std::string(event->name));
        at += static_cast<ssize_t>(sizeof *event + event->len);
      }
    }
  }

  const std::function<void(const std::string&)> finished_;
  Descriptor events_;
  const Wakeup wake_;
  std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<FinishedFiles>> FinishedFiles::watch(const std::string& folder,
                                                            std::function<void(const std::string&)> finished) {
  auto files = std::make_unique<InotifyFinishedFiles>(std::move(finished));
  TRY(files->begin(folder));
  return std::unique_ptr<FinishedFiles>(std::move(files));
}

}  // namespace trireme::linux
