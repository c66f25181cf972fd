#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/result.h"
#include "kubelet/cri/runtime.h"
#include "linux/finished_files.h"

namespace trireme::kubelet {

/// A folder of image archives, for machines without internet: `docker save` and OCI layouts, as .tar or compressed.
///
/// The images of every archive are imported into the container runtime, once: `FOLDER/.imported` remembers what was,
/// and an archive that has changed, or whose images the runtime has lost, is imported again. Thread-safe.
class ImageFolder {
 public:
  /// Imports one archive and returns the names of its images ("docker.io/library/redis:latest").
  using Import = std::function<Result<std::vector<std::string>>(const std::string& archive)>;

  ImageFolder(std::string folder, std::shared_ptr<cri::Runtime> runtime, Import import);

  /// Imports what is there, and from then on what is added. Returns after the former. Archives that cannot be imported
  /// are logged.
  void start();

  /// Whether an archive that is in the folder has the image; it is imported again if the runtime has lost it.
  bool provides(const std::string& image);

 private:
  struct Archive {
    uint64_t size = 0;
    int64_t modified = 0;
    std::vector<std::string> images;
    bool same_file(const Archive& other) const { return size == other.size && modified == other.modified; }
  };

  void read_record();
  void write_record_locked() const;
  Result<Archive> look_at(const std::string& name) const;
  void import_archive(const std::string& name);
  bool is_imported(const std::string& name);
  bool runtime_has(const std::vector<std::string>& images) const;

  const std::string folder_;
  const std::shared_ptr<cri::Runtime> runtime_;
  const Import import_;
  std::mutex importing_;  ///< One archive at a time.
  std::mutex mutex_;
  std::map<std::string, Archive> archives_;  ///< That were imported, by file name.
  std::unique_ptr<linux::FinishedFiles> additions_;
};

/// Imports into the containerd at `endpoint` ("unix:///run/containerd/containerd.sock"), by its own client `ctr`.
ImageFolder::Import containerd_import(const std::string& endpoint);

/// Deletes the leases by which that containerd keeps the layers of an unfinished pull or import for a day.
Status release_containerd_leases(const std::string& endpoint);

}  // namespace trireme::kubelet
