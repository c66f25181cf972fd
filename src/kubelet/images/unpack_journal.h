#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "kubelet/cri/runtime.h"

namespace trireme::kubelet {

/// Protects images against power cuts. containerd does not sync the layers that it unpacks, and afterwards takes a
/// layer of empty files for complete. So each pull or import has a file here until its result is on the disk, which
/// lists the images from before it. After a boot, all other images are removed. Thread-safe.
class UnpackJournal {
 public:
  /// `release_layers` makes the runtime drop the layers that it holds for unfinished pulls and imports.
  UnpackJournal(std::string folder, std::string boot_id, std::shared_ptr<cri::Runtime> runtime,
                std::function<Status()> release_layers);

  /// Calls `unpack`, which returns whether it has succeeded. Failures of the journal itself are only logged.
  void protect(const std::function<bool()>& unpack);

  /// Removes the images that a power cut may have damaged, and their containers. Call it before the first `protect`.
  /// Fails if the runtime does not answer yet.
  Status recover();

 private:
  Status write_entry(const std::string& file) const;
  Status remove_images_except(const std::string& entry) const;
  Status sync_images() const;

  const std::string folder_;
  const std::string boot_id_;
  const std::shared_ptr<cri::Runtime> runtime_;
  const std::function<Status()> release_layers_;
  std::atomic<uint64_t> entries_ = 0;
};

}  // namespace trireme::kubelet
