#pragma once

#include <mutex>
#include <set>
#include <string>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "base/task_pool.h"
#include "client/client.h"
#include "client/informer.h"

namespace trireme::kubelet {

/// The directories that this node provides as persistent volumes: made when first mounted, and deleted when the
/// provisioner asks for it by an annotation on the node (api/local_path.h). Thread-safe.
///
/// A directory is made only once, because a pod must not start on an empty one while the disk with its data is not
/// mounted. The node keeps a record of each directory for that. A volume that is older than the records counts as made:
/// an earlier release or an earlier machine of this name has provided it.
class LocalPaths {
 public:
  /// `records` is a folder outside of `folder`.
  LocalPaths(std::string folder, std::string records, std::string node_name, client::Client client,
             std::shared_ptr<Clock> clock, TaskPool& pool)
      : folder_(std::move(folder)),
        records_(std::move(records)),
        node_name_(std::move(node_name)),
        client_(std::move(client)),
        clock_(std::move(clock)),
        pool_(pool) {}

  /// Acts on what the node's own object asks for. `nodes` holds that object only and outlives this.
  void follow(client::Informer<api::corev1::Node>& nodes);

  /// Makes the directory of a new volume of this node. NotFound if the directory was made before and is missing. OK for
  /// all other volumes.
  Status prepare(const api::corev1::PersistentVolume& volume);
  /// Deletes a directory with all that is in it. BadRequest unless `name` is a plain name.
  Status remove(const std::string& name) const;

 private:
  /// When the records began, by the API server's clock. The first call on a node begins them.
  Result<api::Time> recorded_since();
  /// A restored backup may name a volume again whose directory was deleted.
  std::string deleted_records() const { return records_ + "/.deleted"; }
  void forget_old_deletions() const;
  void remove_asked(const api::corev1::Node& node);
  /// Does what the annotation `key` asks for, and answers, unless the volume is one to keep.
  Status carry_out(const std::string& key, const std::string& directory);

  const std::string folder_;
  const std::string records_;
  const std::string node_name_;
  client::Client client_;
  const std::shared_ptr<Clock> clock_;
  const Duration started_ = clock_->monotonic();
  TaskPool& pool_;
  std::mutex since_mutex_;
  api::Time since_;
  std::mutex mutex_;
  std::set<std::string> under_way_;  ///< Annotations that are being acted on.
};

}  // namespace trireme::kubelet
