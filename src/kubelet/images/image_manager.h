#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "client/event_recorder.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/images/credential_providers.h"
#include "kubelet/images/image_folder.h"
#include "kubelet/images/image_name.h"
#include "kubelet/images/pull_verification.h"
#include "kubelet/images/unpack_journal.h"
#include "kubelet/support/backoff.h"

namespace trireme::kubelet {

/// Why an image is not there: `reason` is what the container waits with (ErrImagePull, ImagePullBackOff, …).
struct ImageFailure {
  std::string reason;
  std::string message;
  Duration retry_after{};
};

struct ImageOutcome {
  cri::Image image;
  std::string ref;  ///< To create the container with.
  std::optional<ImageFailure> failure;
};

/// An image that a container runs or a volume shows.
struct WantedImage {
  std::string name;
  std::string pull_policy;
  api::corev1::ObjectReference subject;  ///< Of the events about it.
};

struct PullSettings {
  int max_parallel = 5;
  /// Docker's config.json for all pods of the node; the first that exists counts. Read for each pull.
  std::vector<std::string> credential_files;
  CredentialProviders providers;
  int per_second = 0;  ///< Pulls that may begin; zero or less: any number.
  int burst = 1;
  PullVerification verification = {};
  UnpackJournal* journal = nullptr;
  std::function<void()> after_pull = {};  ///< Called for each successful one.
};

/// Makes sure that images are on the node, by pull policy and with back-off (10 s doubling to 5 min). Thread-safe;
/// calls block for as long as a pull takes, or until `stop`. `pull_secrets` is asked only when there is something to
/// pull. Images of `folder` are never pulled, whatever the pull policy, unless `PullVerification` demands it.
class ImageManager {
 public:
  ImageManager(std::shared_ptr<cri::Runtime> runtime, std::shared_ptr<Clock> clock, client::EventRecorder* events,
               ImageFolder* folder = nullptr, PullSettings settings = {})
      : runtime_(std::move(runtime)),
        clock_(clock),
        events_(events),
        folder_(folder),
        settings_(std::move(settings)),
        backoff_(clock, std::chrono::seconds(10), std::chrono::minutes(5)) {}

  ImageOutcome ensure(const WantedImage& wanted, const std::function<std::vector<api::corev1::Secret>()>& pull_secrets,
                      const cri::SandboxConfig& sandbox, std::stop_token stop = {});
  /// Imports `image` again if it is from the folder and the runtime has lost it.
  void restore(const std::string& image) {
    if (folder_ != nullptr) folder_->provides(image);
  }
  /// Settles the pulls that an earlier kubelet left unfinished. Call it before the first `ensure`.
  Status recover() { return settings_.verification.recover(*runtime_); }
  void forget_pod(const std::string& pod_uid);

 private:
  /// Tries `logins`, then those of the providers. `accepted` is the index of the login that worked.
  Result<std::string> pull(const ImageName& name, std::vector<cri::AuthConfig> logins, size_t& accepted,
                           const cri::SandboxConfig& sandbox, const std::stop_token& stop);
  /// Books the next start of a pull that `per_second` allows, and returns the time until then.
  Duration wait_for_rate();
  std::vector<cri::AuthConfig> logins_for(const ImageName& name, const std::vector<api::corev1::Secret>& secrets) const;
  ImageOutcome failed(const std::string& reason, std::string message, Duration retry_after = {});

  const std::shared_ptr<cri::Runtime> runtime_;
  const std::shared_ptr<Clock> clock_;
  client::EventRecorder* const events_;
  ImageFolder* const folder_;
  const PullSettings settings_;
  Backoff backoff_;
  std::atomic<uint64_t> pulls_begun_ = 0;
  std::mutex mutex_;
  std::condition_variable_any pull_ended_;
  int pulls_ = 0;                              ///< Under way.
  std::map<std::string, WallTime> failed_at_;  // by back-off key
  std::map<std::string, std::string> failed_with_;
  Duration rate_booked_until_{};
};

/// What events about one container refer to: the pod, with the container's field path.
api::corev1::ObjectReference container_reference(const api::corev1::Pod& pod, const api::corev1::Container& container);

WantedImage image_of(const api::corev1::Pod& pod, const api::corev1::Container& container);
/// The images of the volumes that `container` mounts, by volume name.
std::map<std::string, WantedImage> volume_images_of(const api::corev1::Pod& pod,
                                                    const api::corev1::Container& container);

}  // namespace trireme::kubelet
