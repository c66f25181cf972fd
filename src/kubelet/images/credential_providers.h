#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "api/value.h"
#include "base/clock.h"
#include "base/result.h"
#include "kubelet/cri/types.h"
#include "kubelet/images/image_name.h"
#include "linux/process.h"

namespace trireme::kubelet {

/// A program that prints short-lived registry logins, such as those of ECR, Artifact Registry and ACR. Its answers are
/// cached for as long and for as many images as they say. Thread-safe; one run is under way at a time.
/// https://kubernetes.io/docs/tasks/administer-cluster/kubelet-credential-provider/
class CredentialProvider {
 public:
  struct Settings {
    std::string name;
    std::vector<std::string> command;
    linux::Environment environment;
    std::string api_version;
    std::vector<std::string> match_images;
    Duration cache_duration{};  ///< For an answer that names none.
  };

  CredentialProvider(Settings settings, std::shared_ptr<Clock> clock)
      : settings_(std::move(settings)), clock_(std::move(clock)) {}

  /// The logins for an image, most specific first; none if the provider does not match it. Blocks for up to a minute.
  Result<std::vector<cri::AuthConfig>> logins(const ImageName& image);

 private:
  struct Answer {
    api::Value logins;   ///< By image pattern.
    Duration expires{};  ///< On the monotonic clock.
  };
  /// Runs the program and caches its answer.
  Result<api::Value> run(const ImageName& image);

  const Settings settings_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::map<std::string, Answer> answers_;  ///< By repository, by registry, or "" for all images.
};

using CredentialProviders = std::vector<std::shared_ptr<CredentialProvider>>;

/// The providers of a CredentialProviderConfig, or of a folder of them; none if `config` is empty. BadRequest names
/// the file and the fields that are wrong, and programs that are missing from `bin_dir`.
Result<CredentialProviders> read_credential_providers(const std::string& config, const std::string& bin_dir,
                                                      const std::shared_ptr<Clock>& clock);

}  // namespace trireme::kubelet
