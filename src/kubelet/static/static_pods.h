#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#include "client/informer.h"
#include "kubelet/pods/pod_manager.h"
#include "kubelet/support/pod_files.h"

namespace trireme::kubelet {

/// Runs the pods whose manifests are in `staticPodPath`, with or without an API server, and keeps a mirror pod for
/// each. A manifest that is invalid, unreadable or still being written leaves its pod running, also through a
/// restart. One thread.
class StaticPods {
 public:
  /// Returns after the manifests that exist have been handed to `manager`. The arguments outlive this.
  StaticPods(NodeServices& node, PodManager& manager);

  /// From now on the pods have mirrors. `pods` has synced, and stops before this is destroyed.
  void mirror_to(client::Informer<api::corev1::Pod>& pods);

 private:
  using PodPointer = std::shared_ptr<const api::corev1::Pod>;

  void run(const std::stop_token& stop);
  void read_saved_manifests();
  void save_manifest(const api::corev1::Pod& pod, const std::string& file, const std::string& text);
  void read_manifests();
  /// The pod that is to run for `file`, which now defines `found` or nothing. A change counts once it has settled.
  PodPointer settled(const std::string& file, const PodPointer& found);
  void complain(const std::string& subject, const Status& problem);
  /// Returns whether all mirrors are as they should be.
  bool sync_mirrors(client::Informer<api::corev1::Pod>& pods);
  void wake();

  NodeServices& node_;
  PodManager& manager_;
  const PodFiles saved_;  ///< The manifest of each pod.
  std::mutex mutex_;
  client::Informer<api::corev1::Pod>* informer_ = nullptr;
  std::stop_source nap_;  ///< Ends the wait for changes of the folder.
  // The thread's own:
  std::map<std::string, PodPointer> by_file_;
  /// By file: the pods of the earlier kubelet, until the folder has been listed.
  std::map<std::string, PodPointer> earlier_;
  bool is_listed_ = false;  ///< The folder has been listed since the start.
  struct Change {
    std::string uid;  ///< Empty if the file is absent.
    Duration since;
  };
  std::map<std::string, Change> changes_;  ///< By file: those that have not settled.
  bool has_writers_ = false;
  std::map<std::string, PodPointer> running_;    ///< By "namespace/name".
  std::map<std::string, std::string> problems_;  ///< What was last logged of a file or a mirror.
  std::jthread thread_;
};

}  // namespace trireme::kubelet
