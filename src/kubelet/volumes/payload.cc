#include "kubelet/volumes/payload.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "api/containers.h"

namespace trireme::kubelet {
namespace {

using api::corev1::KeyToPath;
using api::corev1::Pod;
using api::corev1::Volume;

constexpr int32_t kDefaultMode = 0644;
constexpr int64_t kDefaultTokenSeconds = 3600;

class PayloadMaker {
 public:
  PayloadMaker(const Pod& pod, const PayloadSources& sources) : pod_(pod), sources_(sources) {}

  Status config_map(const std::string& name, const std::vector<KeyToPath>& items, int32_t mode, bool optional) {
    TRY(spend(PayloadBudget::kEntryCost));
    const auto map = sources_.objects.config_map(name);
    if (!map.ok()) return missing(map.status(), optional);
    return add_items("configmap", (*map)->data, (*map)->binary_data, items, mode, optional);
  }

  Status secret(const std::string& name, const std::vector<KeyToPath>& items, int32_t mode, bool optional) {
    TRY(spend(PayloadBudget::kEntryCost));
    const auto secret = sources_.objects.secret(name);
    if (!secret.ok()) return missing(secret.status(), optional);
    return add_items("secret", {}, (*secret)->data, items, mode, optional);
  }

  Status downward(const std::vector<api::corev1::DownwardAPIVolumeFile>& items, int32_t mode) {
    for (const auto& item : items) {
      std::string data;
      if (item.field_ref) {
        TRY_ASSIGN(data, field_value(pod_, item.field_ref->field_path, sources_.downward));
      } else if (item.resource_field_ref) {
        const auto* container = api::find_container(pod_, item.resource_field_ref->container_name);
        if (container == nullptr) {
          return Status::not_found("no container " + item.resource_field_ref->container_name);
        }
        TRY_ASSIGN(data, resource_value(*container, *item.resource_field_ref, sources_.downward));
      }
      TRY(add(item.path, std::move(data), item.mode.value_or(mode)));
    }
    return {};
  }

  Status token(const api::corev1::ServiceAccountTokenProjection& projection, int32_t mode) {
    TRY(spend(PayloadBudget::kEntryCost));
    TRY_ASSIGN(std::string text,
               sources_.token(projection.audience, projection.expiration_seconds.value_or(kDefaultTokenSeconds)));
    FilePayload file{std::move(text), static_cast<mode_t>(mode), {}};
    // A token belongs to the one user that all containers run as, and only that user and the pod's fsGroup read it; the
    // writer lets the group in.
    if (const auto user = common_user()) file.owner = static_cast<uid_t>(*user);
    if (file.owner || (pod_.spec.security_context && pod_.spec.security_context->fs_group)) file.mode = 0600;
    return add(projection.path, std::move(file));
  }

  /// The files by their normal paths, because the API accepts "./name" and "a//b".
  Payload take() {
    Payload files;
    for (auto& [path, file] : payload_) {
      std::string normal = std::filesystem::path(path).lexically_normal();
      if (normal.ends_with('/')) normal.pop_back();
      files[normal] = std::move(file);
    }
    return files;
  }

 private:
  Status spend(uint64_t bytes) const { return sources_.budget != nullptr ? sources_.budget->spend(bytes) : Status(); }

  Status add(const std::string& path, FilePayload file) {
    const auto entries = static_cast<uint64_t>(std::ranges::count(path, '/')) + 1;
    TRY(spend(file.data.size() + entries * PayloadBudget::kEntryCost));
    payload_[path] = std::move(file);
    return {};
  }
  Status add(const std::string& path, std::string data, int32_t mode) {
    return add(path, {std::move(data), static_cast<mode_t>(mode), {}});
  }

  /// All keys, or those that `items` picks under their paths.
  template <typename Binaries>
  Status add_items(std::string_view kind, const api::Map<std::string>& texts, const Binaries& binaries,
                   const std::vector<KeyToPath>& items, int32_t mode, bool optional) {
    if (items.empty()) {
      for (const auto& [key, value] : texts) TRY(add(key, value, mode));
      for (const auto& [key, value] : binaries) TRY(add(key, std::string(value), mode));
    }
    for (const KeyToPath& item : items) {
      if (const auto binary = binaries.find(item.key); binary != binaries.end()) {
        TRY(add(item.path, std::string(binary->second), item.mode.value_or(mode)));
      } else if (const auto text = texts.find(item.key); text != texts.end()) {
        TRY(add(item.path, text->second, item.mode.value_or(mode)));
      } else if (!optional) {
        return Status::not_found(fmt::format("{} references non-existent key: {}", kind, item.key));
      }
    }
    return {};
  }

  static Status missing(const Status& status, bool optional) {
    return optional && status.is(Reason::kNotFound) ? Status() : status;
  }

  /// The user that every container runs as, when the spec says.
  std::optional<int64_t> common_user() const {
    std::optional<int64_t> pod_user;
    if (pod_.spec.security_context) pod_user = pod_.spec.security_context->run_as_user;
    std::optional<int64_t> user;
    for (const auto* list : {&pod_.spec.containers, &pod_.spec.init_containers}) {
      for (const Container& container : *list) {
        std::optional<int64_t> own = pod_user;
        if (container.security_context && container.security_context->run_as_user) {
          own = container.security_context->run_as_user;
        }
        if (!own || (user && *user != *own)) return std::nullopt;
        user = own;
      }
    }
    return user;
  }

  const Pod& pod_;
  const PayloadSources& sources_;
  Payload payload_;
};

}  // namespace

Status PayloadBudget::spend(uint64_t bytes) {
  spent_ += bytes;
  if (spent_ <= limit_) return {};
  return {Reason::kRequestEntityTooLarge,
          fmt::format("the pod's config map, secret, downward API and projected volumes exceed {} bytes; project fewer "
                      "files, or raise the kubelet's --max-projected-size",
                      limit_)};
}

bool is_projected_volume(const Volume& volume) {
  const auto& source = volume.volume_source;
  return source.config_map || source.secret || source.downward_api || source.projected;
}

Result<Payload> make_payload(const Pod& pod, const Volume& volume, const PayloadSources& sources) {
  PayloadMaker maker(pod, sources);
  const auto& source = volume.volume_source;
  if (source.config_map) {
    const auto& map = *source.config_map;
    TRY(maker.config_map(map.local_object_reference.name, map.items, map.default_mode.value_or(kDefaultMode),
                         map.optional.value_or(false)));
  } else if (source.secret) {
    const auto& secret = *source.secret;
    TRY(maker.secret(secret.secret_name, secret.items, secret.default_mode.value_or(kDefaultMode),
                     secret.optional.value_or(false)));
  } else if (source.downward_api) {
    TRY(maker.downward(source.downward_api->items, source.downward_api->default_mode.value_or(kDefaultMode)));
  } else if (source.projected) {
    int32_t mode = source.projected->default_mode.value_or(kDefaultMode);
    for (const auto& part : source.projected->sources) {
      if (part.config_map) {
        const auto& map = *part.config_map;
        TRY(maker.config_map(map.local_object_reference.name, map.items, mode, map.optional.value_or(false)));
      }
      if (part.secret) {
        const auto& secret = *part.secret;
        TRY(maker.secret(secret.local_object_reference.name, secret.items, mode, secret.optional.value_or(false)));
      }
      if (part.downward_api) TRY(maker.downward(part.downward_api->items, mode));
      if (part.service_account_token) TRY(maker.token(*part.service_account_token, mode));
      if (part.cluster_trust_bundle) {
        return Status::bad_request("ClusterTrustBundle projection is not enabled on this node");
      }
    }
  }
  return maker.take();
}

}  // namespace trireme::kubelet
