#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "api/types/storagev1.h"
#include "client/event_recorder.h"
#include "kubelet/csi/driver_registry.h"
#include "kubelet/volumes/token_source.h"

namespace trireme::kubelet {

/// The type of a failure's cause when the node can attach no more volumes, and the reason with which the pod fails.
inline constexpr const char* kAttachmentLimitExceeded = "VolumeAttachmentLimitExceeded";

/// The CSI volumes of a node's pods: waits for their attachment, stages, publishes and expands them, and undoes that.
/// What is needed to undo it is written to the pod's folder before the first call, so that a restarted kubelet finds
/// it. Thread-safe for different pods.
class CsiVolumes {
 public:
  struct Dependencies {
    client::Client client;
    std::shared_ptr<Clock> clock;
    client::EventRecorder& events;
    TokenSource& tokens;
    CsiDriverRegistry& drivers;
    std::function<std::shared_ptr<const api::corev1::Node>()> node;  ///< As last seen; may return null.
    std::function<void()> on_use_changed;                            ///< `in_use()` has changed; only takes note.
  };
  struct Published {
    std::string path;  ///< A directory, or a device file.
    bool read_only = false;
    bool wants_refresh = false;  ///< `set_up` is to be called each minute: to publish again, or to expand.
  };

  CsiVolumes(const std::string& root_dir, std::string node_name, Dependencies dependencies);

  /// `persistent` is null for an inline volume. A failure's message is the text of the FailedMount event.
  Result<Published> set_up(const api::corev1::Pod& pod, const api::corev1::Volume& volume,
                           const api::corev1::PersistentVolume* persistent, const std::stop_token& stop);
  /// Unpublishes the pod's volumes, and unstages those that no other pod uses. After a failure it may be called again.
  /// A failure to unstage is not returned, because the pod holds nothing any more: `retry_unstaging` takes over.
  Status tear_down(const std::string& pod_uid);
  /// Whether a volume is still staged although its last pod has ended.
  bool has_abandoned() const;
  /// Tries once to unstage each such volume, unless a new pod uses it.
  void retry_unstaging();

  /// For `status.volumesInUse`, which keeps the controller from detaching them.
  std::vector<std::string> in_use() const;
  /// NotFound unless the volume is published and its driver reports usage. `name`: the persistent volume's, if any.
  Result<VolumeUsage> usage(const std::string& pod_uid, const std::string& name) const;

 private:
  /// One volume of one pod, or an abandoned volume: one that is staged for no pod.
  struct Record {
    std::string driver;
    std::string volume_id;
    std::string staging_path;
    std::string target_path;
    bool attached = false;
    // Not on disk:
    bool published = false;
    bool republishes = false;
    bool stage_refused = false;  ///< The last NodeStageVolume failed for certain.
    Quantity size;               ///< Of the volume as this node knows it; zero before the first look.
    CsiDriver::Capabilities capabilities;
  };
  struct Mounting;
  using Key = std::pair<std::string, std::string>;  ///< Pod uid (empty: abandoned) and name of the volume's folder.

  static Key abandoned_key(const Record& record);
  std::string folder_of(const Key& key) const;
  std::optional<Record> record(const Key& key) const;
  Status write_record(const Key& key, const Record& record);
  /// Serializes the calls for one volume, as the specification asks.
  std::shared_ptr<std::mutex> lock_of(const Record& record);
  Status plan(Mounting& mounting);
  /// Fails if the volume is for one pod only, and another pod has it.
  Status record_use(const Mounting& mounting);
  Status wait_for_attachment(Mounting& mounting, const std::stop_token& stop);
  Status stage(const Mounting& mounting);
  Status publish(const Mounting& mounting);
  void expand(Mounting& mounting);
  Result<cri::StringMap> pod_context(const Mounting& mounting);
  Result<cri::StringMap> secret_data(const Box<api::corev1::SecretReference>& reference);
  std::vector<std::pair<Key, Record>> records_of(const std::string& pod_uid) const;
  bool is_staged_for_other_pod(const Key& key, const Record& record) const;
  Status release(const Key& key, const Record& record);
  /// Also forgets that the volume was abandoned. The caller holds the volume's lock.
  Status unstage(const Record& record);
  Status erase_record(const Key& key);

  const std::string root_dir_;
  const std::string node_name_;
  Dependencies with_;
  mutable std::mutex mutex_;
  std::map<Key, Record> records_;
  std::map<std::string, std::weak_ptr<std::mutex>> locks_;
};

}  // namespace trireme::kubelet
