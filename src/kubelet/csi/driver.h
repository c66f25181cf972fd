#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/result.h"
#include "kubelet/cri/types.h"
#include "kubelet/volumes/volume_usage.h"

namespace trireme::kubelet {

/// Whether a failed call has certainly ended. After the other errors the driver may still be working on it.
bool is_final(const Status& failure);

/// One volume, with all that the calls for it need.
struct CsiRequest {
  std::string volume_id;
  std::string staging_path;  ///< Empty: the volume is not staged.
  std::string target_path;
  bool block = false;
  bool read_only = false;
  std::string access_mode;  ///< As the API names it: "ReadWriteOnce".
  std::string fs_type;
  std::vector<std::string> mount_flags;
  std::string mount_group;
  cri::StringMap publish_context;
  cri::StringMap volume_context;
  cri::StringMap secrets;
};

/// The Node service of one CSI driver. Thread-safe; every call blocks, for two minutes at most.
/// https://github.com/container-storage-interface/spec/blob/master/spec.md
class CsiDriver {
 public:
  struct Info {
    std::string node_id;
    int64_t max_volumes = 0;
    cri::StringMap topology;
  };
  struct Capabilities {
    bool stages = false;
    bool reports_usage = false;
    bool expands = false;
    bool tells_writers_apart = false;  ///< SINGLE_NODE_MULTI_WRITER
    bool applies_group = false;        ///< VOLUME_MOUNT_GROUP
  };

  explicit CsiDriver(std::string socket) : socket_(std::move(socket)) {}

  const std::string& socket() const { return socket_; }
  Result<Info> info() const;
  Result<Capabilities> capabilities() const;
  Status stage(const CsiRequest& request, const Capabilities& capabilities) const;
  Status publish(const CsiRequest& request, const Capabilities& capabilities) const;
  Status expand(const CsiRequest& request, const Capabilities& capabilities, int64_t bytes) const;
  Status unpublish(const std::string& volume_id, const std::string& target_path) const;
  Status unstage(const std::string& volume_id, const std::string& staging_path) const;
  Result<VolumeUsage> usage(const CsiRequest& request) const;

 private:
  const std::string socket_;
};

}  // namespace trireme::kubelet
