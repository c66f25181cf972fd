#pragma once

#include <map>
#include <string>

#include "base/clock.h"
#include "client/event_recorder.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/options.h"

namespace trireme::kubelet {

/// When each image was first seen and last used.
struct ImageAges {
  struct Age {
    WallTime detected;
    WallTime used;
  };
  std::map<std::string, Age> by_id;
};

/// Removes images that no container uses. Pinned and young images stay, and the sandbox image. Used by one thread.
class ImageCollector {
 public:
  ImageCollector(cri::Runtime& runtime, const KubeletOptions& options, client::EventRecorder& events,
                 std::string sandbox_image)
      : runtime_(runtime), options_(options), events_(events), sandbox_image_(std::move(sandbox_image)) {}

  /// Removes those that were unused for the maximum age. When the images' file system is fuller than the high
  /// threshold, also others, the longest unused first, until it is below the low threshold.
  void collect(WallTime now);
  /// Removes all, as a node under disk pressure does before it evicts pods. Returns the bytes freed.
  Result<uint64_t> remove_unused(WallTime now);

 private:
  /// Reads the images and containers, and updates their ages.
  Status look(WallTime now);
  uint64_t remove(const std::vector<std::string>& ids);

  cri::Runtime& runtime_;
  const KubeletOptions& options_;
  client::EventRecorder& events_;
  const std::string sandbox_image_;
  std::vector<cri::Image> images_;
  std::vector<cri::Container> containers_;
  ImageAges ages_;
};

/// Pure: which images to remove, in order, to free `bytes_to_free`.
std::vector<std::string> choose_images(const std::vector<cri::Image>& images,
                                       const std::vector<cri::Container>& containers, const ImageAges& ages,
                                       uint64_t bytes_to_free, WallTime now, Duration minimum_age);

}  // namespace trireme::kubelet
