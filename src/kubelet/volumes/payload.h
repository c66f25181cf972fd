#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "api/types/corev1.h"
#include "base/result.h"
#include "kubelet/spec/environment.h"
#include "kubelet/volumes/atomic_writer.h"

/// The files of config map, secret, downward API and projected volumes. Pure but for the look-ups passed in.
namespace trireme::kubelet {

/// The bytes that all volumes of one pod may take together. A pod may list one large source any number of times.
class PayloadBudget {
 public:
  /// What each source, file and directory counts besides its content.
  static constexpr uint64_t kEntryCost = 2048;

  explicit PayloadBudget(uint64_t limit) : limit_(limit) {}
  /// RequestEntityTooLarge once the limit is exceeded.
  Status spend(uint64_t bytes);

 private:
  uint64_t limit_;
  uint64_t spent_ = 0;
};

struct PayloadSources {
  EnvironmentSources objects;
  std::function<Result<std::string>(const std::string& audience, int64_t expiration_seconds)> token;
  DownwardContext downward;
  PayloadBudget* budget = nullptr;  ///< Null: no limit.
};

/// Whether the volume's content is made of API objects, so that `make_payload` knows it.
bool is_projected_volume(const api::corev1::Volume& volume);

/// NotFound names the object or key that is missing.
Result<Payload> make_payload(const api::corev1::Pod& pod, const api::corev1::Volume& volume,
                             const PayloadSources& sources);

}  // namespace trireme::kubelet
