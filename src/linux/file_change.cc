#include "linux/file_change.h"

#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <thread>
#include <utility>

#include "base/descriptor.h"
#include "base/thread_name.h"
#include "base/wakeup.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

/// In which whoever writes a file, or puts another in its place, is done.
constexpr int kSettleMilliseconds = 100;

class InotifyChange final : public FileChange {
 public:
  InotifyChange(std::string path, std::function<void()> changed)
      : path_(std::move(path)), changed_(std::move(changed)) {}

  ~InotifyChange() override {
    wake_.notify();
    if (thread_.joinable()) thread_.join();
  }

  Status begin() {
    events_ = Descriptor(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
    std::string folder = std::filesystem::path(path_).parent_path();
    if (folder.empty()) folder = ".";
    const uint32_t mask = IN_CLOSE_WRITE | IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO;
    if (!events_.valid() || !wake_.valid() || ::inotify_add_watch(events_.get(), folder.c_str(), mask) < 0) {
      return errno_status("watch", folder, errno);
    }
    TRY_ASSIGN(before_, read_file(path_));
    thread_ = std::thread([this] {
      name_thread("file-change");
      run();
    });
    return {};
  }

 private:
  /// False when it is time to stop.
  bool wait(int milliseconds) const {
    std::array<pollfd, 2> files{pollfd{wake_.fd(), POLLIN, 0}, pollfd{events_.get(), POLLIN, 0}};
    ::poll(files.data(), milliseconds < 0 ? files.size() : 1, milliseconds);
    return files[0].revents == 0;
  }

  void run() const {
    while (wait(-1) && wait(kSettleMilliseconds)) {
      std::array<char, 4096> buffer;
      while (::read(events_.get(), buffer.data(), buffer.size()) > 0) {
      }
      const auto now = read_file(path_);
      if (now.ok() && *now == before_) continue;
      changed_();
      return;
    }
  }

  const std::string path_;
  const std::function<void()> changed_;
  std::string before_;
  Descriptor events_;
  const Wakeup wake_;
  std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<FileChange>> FileChange::start(std::string path, std::function<void()> changed) {
  auto watch = std::make_unique<InotifyChange>(std::move(path), std::move(changed));
  TRY(watch->begin());
  return std::unique_ptr<FileChange>(std::move(watch));
}

}  // namespace trireme::linux
