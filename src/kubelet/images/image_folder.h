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

  /// Lets the garbage collection remove an image that no archive has any more.
  using Unpin = std::function<Status(const std::string& image)>;
  ImageFolder(std::string folder, std::shared_ptr<cri::Runtime> runtime, Import import, Unpin unpin = nullptr);

  /// For another process: the images of the archive `name`, or why the kubelet could not import it. NotFound until it
  /// has tried.
  static Result<std::vector<std::string>> outcome(const std::string& folder, const std::string& name);

  /// Imports what is there, and from then on what is added. Returns after the former. Archives that cannot be imported
  /// are logged.
  void start();

  /// Whether an archive that is in the folder has the image; it is imported again if the runtime has lost it.
  /// Complete archives that are new are imported first, because they may have a later build.
  bool provides(const std::string& image);

 private:
  struct Archive {
    uint64_t size = 0;
    int64_t modified = 0;
    std::vector<std::string> images;
    std::string error = {};  ///< Of an import that failed.
    bool same_file(const Archive& other) const { return size == other.size && modified == other.modified; }
  };

  static std::map<std::string, Archive> read_record(const std::string& folder);
  void write_record_locked() const;
  Result<Archive> look_at(const std::string& name) const;
  void import_archive(const std::string& name);
  void import_new_archives();
  void unpin_dropped(std::vector<std::string> images);
  bool is_imported(const std::string& name);
  bool runtime_has(const std::vector<std::string>& images) const;

  const std::string folder_;
  const std::shared_ptr<cri::Runtime> runtime_;
  const Import import_;
  const Unpin unpin_;
  std::mutex importing_;  ///< One archive at a time.
  std::mutex mutex_;
  std::map<std::string, Archive> archives_;  ///< That were imported, by file name.
  std::map<std::string, Archive> failed_;
  std::unique_ptr<linux::FinishedFiles> additions_;
};

/// Runs containerd's own client for the containerd at `endpoint` ("unix:///run/containerd/containerd.sock").
Result<std::string> run_ctr(std::string_view endpoint, const char* command, std::vector<std::string> words);

using Decompress = Status (*)(const std::string& from, const std::string& to);
/// Imports by that client. Without `decompress`, it imports only plain tar files.
ImageFolder::Import containerd_import(const std::string& endpoint, Decompress decompress = nullptr);

Status unpin_containerd_image(const std::string& endpoint, const std::string& image);
/// Deletes the leases by which that containerd keeps the layers of an unfinished pull or import for a day.
Status release_containerd_leases(const std::string& endpoint);

}  // namespace trireme::kubelet
