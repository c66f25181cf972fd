#include "kubelet/images/credential_providers.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <set>

#include "api/config_reader.h"
#include "base/duration.h"
#include "kubelet/images/credentials.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

constexpr std::chrono::minutes kProviderTimeout{1};

/// What a provider is asked about: the image without its tag.
std::string repository_of(const ImageName& image) { return image.registry + "/" + image.repository; }

CredentialProvider::Settings read_provider(api::ConfigReader& reader, const std::string& bin_dir) {
  auto& errors = reader.errors();
  CredentialProvider::Settings settings;
  reader.read("name", settings.name);
  const std::string program = bin_dir + "/" + settings.name;
  if (settings.name.contains('/')) {
    errors.invalid(reader.at("name"), settings.name, "may not contain '/'");
  } else if (::access(program.c_str(), X_OK) != 0 || linux::is_directory(program)) {
    errors.invalid(reader.at("name"), settings.name, "must name a program in " + bin_dir);
  }
  reader.read("args", settings.command);
  settings.command.insert(settings.command.begin(), program);
  reader.objects("env", [&](api::ConfigReader& variable) {
    auto& [name, value] = settings.environment.emplace_back();
    variable.read("name", name);
    variable.read("value", value);
  });
  reader.read("apiVersion", settings.api_version);
  errors.check_enum(reader.at("apiVersion"), settings.api_version,
                    {"credentialprovider.kubelet.k8s.io/v1", "credentialprovider.kubelet.k8s.io/v1alpha1",
                     "credentialprovider.kubelet.k8s.io/v1beta1"});
  reader.read("matchImages", settings.match_images);
  if (settings.match_images.empty()) errors.required(reader.at("matchImages"));
  settings.cache_duration = Duration::min();
  reader.read("defaultCacheDuration", settings.cache_duration);
  if (settings.cache_duration < Duration::zero())
    errors.required(reader.at("defaultCacheDuration"), "a duration of 0s or more");
  if (reader.take("tokenAttributes") != nullptr)
    errors.forbidden(reader.at("tokenAttributes"), "service account tokens are not passed to providers");
  return settings;
}

std::vector<std::string> provider_files(const std::string& config) {
  if (!linux::is_directory(config)) return {config};
  std::vector<std::string> files;
  for (const std::string& name : linux::list_dir(config)) {
    if (name.ends_with(".json") || name.ends_with(".yaml") || name.ends_with(".yml"))
      files.push_back(fmt::format("{}/{}", config, name));
  }
  return files;
}

}  // namespace

Result<std::vector<cri::AuthConfig>> CredentialProvider::logins(const ImageName& image) {
  const auto matches = [&](const std::string& pattern) { return credential_matches(pattern, image); };
  if (std::ranges::none_of(settings_.match_images, matches)) return std::vector<cri::AuthConfig>();
  const std::lock_guard lock(mutex_);
  std::erase_if(answers_, [now = clock_->monotonic()](const auto& each) { return each.second.expires <= now; });
  for (const std::string& key : {repository_of(image), image.registry, std::string()}) {
    if (const auto cached = answers_.find(key); cached != answers_.end())
      return matching_credentials(cached->second.logins, image);
  }
  const auto logins = run(image);
  if (!logins.ok()) return logins.status().with_context("credential provider " + settings_.name);
  return matching_credentials(*logins, image);
}

Result<api::Value> CredentialProvider::run(const ImageName& image) {
  const std::string request = api::to_json(api::Value::Map{
      {"apiVersion", settings_.api_version}, {"kind", "CredentialProviderRequest"}, {"image", repository_of(image)}});
  TRY_ASSIGN(const std::string printed,
             linux::run_program(settings_.command, {request, settings_.environment, kProviderTimeout}));
  // No message quotes the answer, because it holds passwords.
  const api::Value answer = api::parse_value(printed).value_or(api::Value());
  if (answer.text_at({"kind"}) != "CredentialProviderResponse" ||
      answer.text_at({"apiVersion"}) != settings_.api_version)
    return Status::internal("the output is not a CredentialProviderResponse of " + settings_.api_version);
  const std::string_view scope = answer.text_at({"cacheKeyType"});
  if (scope != "Image" && scope != "Registry" && scope != "Global")
    return Status::internal("cacheKeyType must be Image, Registry or Global");
  const std::string_view given = answer.text_at({"cacheDuration"});
  const auto duration = given.empty() ? Result<Duration>(settings_.cache_duration) : parse_duration(given);
  if (!duration.ok()) return Status::internal("cacheDuration is not a duration");
  const api::Value* const auth = answer.find("auth");
  api::Value logins = auth != nullptr ? *auth : api::Value();
  const std::string key = scope == "Image" ? repository_of(image) : scope == "Registry" ? image.registry : "";
  if (*duration > Duration::zero()) answers_[key] = {logins, clock_->monotonic() + *duration};
  return logins;
}

Result<CredentialProviders> read_credential_providers(const std::string& config, const std::string& bin_dir,
                                                      const std::shared_ptr<Clock>& clock) {
  CredentialProviders providers;
  if (config.empty()) return providers;
  if (bin_dir.empty())
    return Status::bad_request("--image-credential-provider-config needs --image-credential-provider-bin-dir");
  std::set<std::string> names;
  for (const std::string& file : provider_files(config)) {
    TRY(api::read_config_file(file, [&](api::ConfigReader& reader) {
      reader.read_kind({"kubelet.config.k8s.io/v1", "kubelet.config.k8s.io/v1beta1", "kubelet.config.k8s.io/v1alpha1"},
                       "CredentialProviderConfig");
      reader.objects("providers", [&](api::ConfigReader& provider) {
        CredentialProvider::Settings settings = read_provider(provider, bin_dir);
        if (!names.insert(settings.name).second) provider.errors().duplicate(provider.at("name"), settings.name);
        providers.push_back(std::make_shared<CredentialProvider>(std::move(settings), clock));
      });
    }));
  }
  if (providers.empty()) return Status::bad_request(config + ": no credential provider is configured");
  return providers;
}

}  // namespace trireme::kubelet
