#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cctype>
#include <functional>
#include <span>
#include <type_traits>
#include <vector>

#include "api/validation/meta.h"
#include "api/validation/pod_parts.h"
#include "api/validation/shown_json.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

constexpr std::string_view kFileMode = "must be a number between 0 and 0777 (octal), both inclusive";
constexpr std::string_view kOneType = "may not specify more than 1 volume type";

std::string lower(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return out;
}

void need(std::string_view value, const Path& at, ErrorList& errors) {
  if (value.empty()) errors.required(at);
}

void check_mode(const std::optional<int32_t>& mode, const Path& at, ErrorList& errors) {
  if (mode && (*mode < 0 || *mode > 0777)) errors.invalid(at, *mode, kFileMode);
}

/// A relative path that neither climbs nor hides as one of the kubelet's own `..data` files.
void check_local_path(std::string_view path, const Path& at, ErrorList& errors) {
  check_descending_path(path, at, errors);
  if (path.starts_with("..") && !path.starts_with("../")) errors.invalid(at, path, "must not start with '..'");
}

void check_key_to_path(const std::vector<corev1::KeyToPath>& items, const Path& at, ErrorList& errors) {
  for (size_t i = 0; i < items.size(); ++i) {
    const Path path = at.index(i);
    need(items[i].key, path.child("key"), errors);
    need(items[i].path, path.child("path"), errors);
    check_local_path(items[i].path, path.child("path"), errors);
    check_mode(items[i].mode, path.child("mode"), errors);
  }
}

void check_downward_file(const corev1::DownwardAPIVolumeFile& file, const Path& at, ErrorList& errors) {
  need(file.path, at.child("path"), errors);
  check_local_path(file.path, at.child("path"), errors);
  if (file.field_ref) {
    check_field_ref(*file.field_ref, true, at.child("fieldRef"), errors);
    if (file.resource_field_ref) {
      errors.invalid(at, "resource", "fieldRef and resourceFieldRef can not be specified simultaneously");
    }
  } else if (file.resource_field_ref) {
    check_resource_field_ref(*file.resource_field_ref, true, at.child("resourceFieldRef"), errors);
  } else {
    errors.required(at, "one of fieldRef and resourceFieldRef is required");
  }
  check_mode(file.mode, at.child("mode"), errors);
}

void check_projected(const corev1::ProjectedVolumeSource& projected, const Path& at, ErrorList& errors) {
  check_mode(projected.default_mode, at.child("defaultMode"), errors);
  std::set<std::string_view> paths;
  auto unique = [&](std::string_view path) {
    if (!path.empty() && !paths.insert(path).second) errors.invalid(at, path, "conflicting duplicate paths");
  };
  for (size_t i = 0; i < projected.sources.size(); ++i) {
    const auto& source = projected.sources[i];
    const Path path = at.child("sources").index(i);
    int count = 0;
    auto keyed = [&](const auto& box, std::string_view name) {
      if (!box) return;
      ++count;
      need(box->local_object_reference.name, path.child(name, "name"), errors);
      check_key_to_path(box->items, path.child(name, "items"), errors);
      for (const auto& item : box->items) unique(item.path);
    };
    keyed(source.secret, "secret");
    keyed(source.config_map, "configMap");
    if (source.downward_api) {
      ++count;
      for (const auto& file : source.downward_api->items) {
        check_downward_file(file, path.child("downwardAPI"), errors);
        unique(file.path);
      }
    }
    if (source.service_account_token) {
      ++count;
      const auto& token = *source.service_account_token;
      const int64_t seconds = token.expiration_seconds.value_or(3600);
      const Path seconds_path = path.child("serviceAccountToken", "expirationSeconds");
      if (seconds < 600) errors.invalid(seconds_path, seconds, "may not specify a duration less than 10 minutes");
      if (seconds > (int64_t{1} << 32)) {
        errors.invalid(seconds_path, seconds, "may not specify a duration larger than 2^32 seconds");
      }
      if (token.path.empty()) {
        errors.required(at.child("path"));
      } else {
        check_local_path(token.path, at.child("path"), errors);
      }
    }
    if (source.cluster_trust_bundle) {
      ++count;
      const auto& bundle = *source.cluster_trust_bundle;
      const Path bundle_path = path.child("clusterTrustBundle");
      if (bundle.name && bundle.signer_name) {
        errors.invalid(bundle_path, shown_json(bundle), "only one of name and signerName may be used");
      } else if (bundle.name) {
        if (bundle.name->empty()) errors.required(bundle_path.child("name"), "must be a valid object name");
      } else if (bundle.signer_name) {
        if (bundle.signer_name->empty()) {
          errors.required(bundle_path.child("signerName"), "must be a valid signer name");
        }
      } else {
        errors.required(bundle_path, "either name or signerName must be specified");
      }
      need(bundle.path, bundle_path.child("path"), errors);
      check_local_path(bundle.path, bundle_path.child("path"), errors);
      unique(bundle.path);
    }
    if (count > 1) errors.forbidden(path, "may not specify more than 1 volume type per source");
  }
}

/// Runs the check of each source that is set, and refuses every source after the first.
class OneSource {
 public:
  /// `order`: the names of the sources. The first one that is set is checked, the others are refused.
  OneSource(const Path& at, std::span<const std::string_view> order, ErrorList& errors)
      : at_(at), order_(order), errors_(errors) {}

  /// `check` runs in `finish`, so it must not refer to a local variable of the caller.
  /// `unlimited`: upstream allows this source beside others, by oversight.
  template <typename Source, typename Check>
  void add(const Source& source, std::string_view name, Check check, bool unlimited = false) {
    if (!source) return;
    found_.push_back({static_cast<size_t>(std::ranges::find(order_, name) - order_.begin()), name, unlimited,
                      [&source, check](const Path& at) { check(*source, at); }});
  }
  void finish() {
    if (found_.empty()) errors_.required(at_, "must specify a volume type");
    std::ranges::sort(found_, {}, &Found::rank);
    for (const Found& found : found_) {
      if (&found != &found_.front() && !found.unlimited) {
        errors_.forbidden(at_.child(found.name), kOneType);
      } else {
        found.check(at_.child(found.name));
      }
    }
  }
  const Path& at() const { return at_; }

 private:
  struct Found {
    size_t rank;
    std::string_view name;
    bool unlimited;
    std::function<void(const Path&)> check;
  };

  const Path& at_;
  const std::span<const std::string_view> order_;
  ErrorList& errors_;
  std::vector<Found> found_;
};

constexpr std::string_view kPodSources[] = {"emptyDir",
                                            "hostPath",
                                            "gitRepo",
                                            "gcePersistentDisk",
                                            "awsElasticBlockStore",
                                            "secret",
                                            "nfs",
                                            "iscsi",
                                            "glusterfs",
                                            "flocker",
                                            "persistentVolumeClaim",
                                            "rbd",
                                            "cinder",
                                            "cephFS",
                                            "quobyte",
                                            "downwardAPI",
                                            "fc",
                                            "flexVolume",
                                            "configMap",
                                            "azureFile",
                                            "vsphereVolume",
                                            "photonPersistentDisk",
                                            "portworxVolume",
                                            "azureDisk",
                                            "storageos",
                                            "projected",
                                            "scaleIO",
                                            "csi",
                                            "ephemeral",
                                            "image"};
constexpr std::string_view kPersistentSources[] = {"hostPath",
                                                   "gcePersistentDisk",
                                                   "awsElasticBlockStore",
                                                   "glusterfs",
                                                   "flocker",
                                                   "nfs",
                                                   "rbd",
                                                   "quobyte",
                                                   "cephFS",
                                                   "iscsi",
                                                   "cinder",
                                                   "fc",
                                                   "flexVolume",
                                                   "azureFile",
                                                   "vsphereVolume",
                                                   "photonPersistentDisk",
                                                   "portworxVolume",
                                                   "azureDisk",
                                                   "scaleIO",
                                                   "local",
                                                   "storageos",
                                                   "csi"};

void check_partition(int32_t partition, const Path& at, ErrorList& errors) {
  if (partition < 0 || partition > 255) errors.invalid(at, partition, "must be between 1 and 255, inclusive");
}

void check_host_path(const corev1::HostPathVolumeSource& source, const Path& at, ErrorList& errors) {
  if (source.path.empty()) return errors.required(at.child("path"));
  check_no_backsteps(source.path, at.child("path"), errors);
  static constexpr std::string_view kTypes[] = {"",     "BlockDevice",  "CharDevice", "Directory", "DirectoryOrCreate",
                                                "File", "FileOrCreate", "Socket"};
  if (source.type && !Supported(kTypes).contains(*source.type)) {
    errors.not_supported(at.child("type"), *source.type, kTypes);
  }
}

void check_azure_disk(const corev1::AzureDiskVolumeSource& source, const Path& at, ErrorList& errors) {
  need(source.disk_name, at.child("diskName"), errors);
  need(source.disk_uri, at.child("diskURI"), errors);
  if (source.caching_mode) {
    check_listed(*source.caching_mode, {"None", "ReadOnly", "ReadWrite"}, at.child("cachingMode"), errors);
  }
  if (!source.kind) return;
  check_listed(*source.kind, {"Dedicated", "Managed", "Shared"}, at.child("kind"), errors);
  const bool managed = *source.kind == "Managed";
  if (!source.disk_uri.starts_with(managed ? "/subscriptions/" : "https://")) {
    errors.not_supported(
        at.child("diskURI"), source.disk_uri,
        {managed ? "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}"
                 : "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd"});
  }
}

/// Every part between commas must be a host with a port.
void check_registry(const std::string& registry, const Path& at, ErrorList& errors) {
  for (const std::string_view pair : split(registry, ',')) {
    const size_t colon = pair.rfind(':');
    const bool bracketed =
        pair.starts_with('[') && colon != 0 && colon != std::string_view::npos && pair[colon - 1] == ']';
    if (colon == std::string_view::npos || (!bracketed && pair.find(':') != colon)) {
      errors.invalid(at, registry, "must be a host:port pair or multiple pairs separated by commas");
    }
  }
}

/// An iSCSI name is of one of three forms, known by its prefix (RFC 3720). `other`: the message for a name with
/// another prefix.
void check_iscsi_name(const std::string& name, std::string_view other, const Path& at, ErrorList& errors) {
  static const re2::RE2 kQualified(R"(iqn\.\d{4}-\d{2}\.([[:alnum:].-]+)(:[^,;*&$|\s]+)$)");
  static const re2::RE2 kExtended("^eui.[[:alnum:]]{16}$");
  static const re2::RE2 kNetwork("^naa.[[:alnum:]]{32}$");
  const re2::RE2* form = name.starts_with("iqn")   ? &kQualified
                         : name.starts_with("eui") ? &kExtended
                         : name.starts_with("naa") ? &kNetwork
                                                   : nullptr;
  if (form == nullptr) return errors.invalid(at, name, other);
  if (!re2::RE2::PartialMatch(name, *form)) errors.invalid(at, name, "must be valid format");
}

constexpr std::string_view kLongIscsiName =
    "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName is "
    "specified.";

template <typename Iscsi>
bool has_long_iscsi_name(const Iscsi& source, std::string_view volume_name) {
  return source.initiator_name && volume_name.size() + 1 + source.target_portal.size() > 64;
}

template <typename Iscsi>
void check_iscsi(const Iscsi& source, std::string_view pv_name, const Path& at, ErrorList& errors) {
  constexpr bool kPersistent = std::is_same_v<Iscsi, corev1::ISCSIPersistentVolumeSource>;
  constexpr std::string_view kOtherForm =
      kPersistent ? "must be valid format" : "must be valid format starting with iqn, eui, or naa";
  need(source.target_portal, at.child("targetPortal"), errors);
  if (kPersistent && has_long_iscsi_name(source, pv_name)) {
    errors.invalid(at.child("targetportal"), source.target_portal, kLongIscsiName);  // as upstream writes it
  }
  if (source.iqn.empty()) {
    errors.required(at.child("iqn"));
  } else {
    check_iscsi_name(source.iqn, kOtherForm, at.child("iqn"), errors);
  }
  if (source.lun < 0 || source.lun > 255) {
    errors.invalid(at.child("lun"), source.lun, "must be between 0 and 255, inclusive");
  }
  if ((source.chap_auth_discovery || source.chap_auth_session) && !source.secret_ref) {
    errors.required(at.child("secretRef"));
  }
  if (kPersistent && source.secret_ref) need(source.secret_ref->name, at.child("secretRef", "name"), errors);
  if (source.initiator_name) check_iscsi_name(*source.initiator_name, kOtherForm, at.child("initiatorname"), errors);
}

/// The reference to a secret. Only those of persistent volumes name a namespace, and they must.
template <typename Reference>
void check_secret_of_source(const Box<Reference>& reference, const Path& at, ErrorList& errors) {
  if (!reference) return;
  need(reference->name, at.child("name"), errors);
  if constexpr (requires { reference->namespace_; }) need(reference->namespace_, at.child("namespace"), errors);
}

template <typename Flex>
void check_flex(const Flex& source, const Path& at, ErrorList& errors) {
  need(source.driver, at.child("driver"), errors);
  for (const auto& [key, value] : source.options) {
    const std::string domain = "." + lower(std::string_view(key).substr(0, key.find('/')));
    if (domain.ends_with(".kubernetes.io") || domain.ends_with(".k8s.io")) {
      errors.invalid(at.child("options").key(key), key, "kubernetes.io and k8s.io namespaces are reserved");
    }
  }
}

/// Sources that pods and persistent volumes share by type or by shape.
template <typename Sources>
void check_shared_sources(const Sources& sources, std::string_view pv_name, OneSource& one, ErrorList& errors) {
  constexpr bool kPersistent = std::is_same_v<Sources, corev1::PersistentVolumeSource>;
  one.add(sources.host_path, "hostPath", [&](const auto& s, const Path& at) { check_host_path(s, at, errors); });
  one.add(sources.gce_persistent_disk, "gcePersistentDisk", [&](const auto& s, const Path&) {
    const Path disk = one.at().child("persistentDisk");  // as upstream writes it
    need(s.pd_name, disk.child("pdName"), errors);
    check_partition(s.partition, disk.child("partition"), errors);
  });
  one.add(sources.aws_elastic_block_store, "awsElasticBlockStore", [&](const auto& s, const Path& at) {
    need(s.volume_id, at.child("volumeID"), errors);
    check_partition(s.partition, at.child("partition"), errors);
  });
  one.add(sources.nfs, "nfs", [&](const auto& s, const Path& at) {
    need(s.server, at.child("server"), errors);
    need(s.path, at.child("path"), errors);
    if (!s.path.starts_with('/')) {
      errors.invalid(at.child("path"), s.path, "must be an absolute path");
    }
  });
  one.add(sources.iscsi, "iscsi",
          [&errors, pv_name](const auto& s, const Path& at) { check_iscsi(s, pv_name, at, errors); });
  one.add(sources.glusterfs, "glusterfs", [&](const auto& s, const Path& at) {
    need(s.endpoints, at.child("endpoints"), errors);
    need(s.path, at.child("path"), errors);
    if constexpr (kPersistent) {
      if (!s.endpoints_namespace) return;
      const Path place = at.child("endpointsNamespace");
      if (s.endpoints_namespace->empty()) {
        errors.invalid(place, "", "if the endpointnamespace is set, it must be a valid namespace name");
      } else {
        check_name(NameRule::kLabel, *s.endpoints_namespace, place, errors);
      }
    }
  });
  one.add(sources.flocker, "flocker", [&](const auto& s, const Path& at) {
    if (s.dataset_name.empty() && s.dataset_uuid.empty()) {
      errors.required(at, "one of datasetName and datasetUUID is required");
    }
    if (!s.dataset_name.empty() && !s.dataset_uuid.empty()) {
      errors.invalid(at, "resource", "datasetName and datasetUUID can not be specified simultaneously");
    }
    if (s.dataset_name.contains('/')) {
      errors.invalid(at.child("datasetName"), s.dataset_name, "must not contain '/'");
    }
  });
  one.add(sources.rbd, "rbd", [&](const auto& s, const Path& at) {
    if (s.monitors.empty()) errors.required(at.child("monitors"));
    need(s.image, at.child("image"), errors);
  });
  one.add(sources.cinder, "cinder", [&](const auto& s, const Path& at) {
    need(s.volume_id, at.child("volumeID"), errors);
    check_secret_of_source(s.secret_ref, at.child("secretRef"), errors);
  });
  one.add(sources.cephfs, "cephFS", [&](const auto& s, const Path&) {
    if (s.monitors.empty()) errors.required(one.at().child("cephfs", "monitors"));
  });
  one.add(sources.quobyte, "quobyte", [&](const auto& s, const Path& at) {
    if (s.registry.empty()) {
      errors.required(at.child("registry"), "must be a host:port pair or multiple pairs separated by commas");
    } else if (s.tenant.size() >= 65) {
      errors.required(at.child("tenant"), "must be a UUID and may not exceed a length of 64 characters");
    } else {
      check_registry(s.registry, at.child("registry"), errors);
    }
    need(s.volume, at.child("volume"), errors);
  });
  one.add(sources.fc, "fc", [&](const auto& s, const Path& at) {
    if (s.target_wwns.empty() && s.wwids.empty()) {
      errors.required(at.child("targetWWNs"), "must specify either targetWWNs or wwids, but not both");
    }
    if (!s.target_wwns.empty() && !s.wwids.empty()) {
      errors.invalid(at.child("targetWWNs"), s.target_wwns, "targetWWNs and wwids can not be specified simultaneously");
    }
    if (!s.target_wwns.empty()) {
      if (!s.lun) {
        errors.required(at.child("lun"), "lun is required if targetWWNs is specified");
      } else if (*s.lun < 0 || *s.lun > 255) {
        errors.invalid(at.child("lun"), *s.lun, "must be between 0 and 255, inclusive");
      }
    }
  });
  const auto check = [&errors](const auto& s, const Path& at) { check_flex(s, at, errors); };
  one.add(sources.flex_volume, "flexVolume", check, kPersistent);
  one.add(sources.azure_file, "azureFile", [&](const auto& s, const Path& at) {
    need(s.secret_name, at.child("secretName"), errors);
    need(s.share_name, at.child("shareName"), errors);
    if constexpr (kPersistent) {
      if (s.secret_namespace) need(*s.secret_namespace, at.child("secretNamespace"), errors);
    }
  });
  one.add(sources.vsphere_volume, "vsphereVolume",
          [&](const auto& s, const Path& at) { need(s.volume_path, at.child("volumePath"), errors); });
  one.add(sources.photon_persistent_disk, "photonPersistentDisk",
          [&](const auto& s, const Path& at) { need(s.pd_id, at.child("pdID"), errors); });
  one.add(sources.portworx_volume, "portworxVolume",
          [&](const auto& s, const Path& at) { need(s.volume_id, at.child("volumeID"), errors); });
  one.add(sources.azure_disk, "azureDisk", [&](const auto& s, const Path& at) { check_azure_disk(s, at, errors); });
  one.add(sources.storageos, "storageos", [&](const auto& s, const Path& at) {
    if (s.volume_name.empty()) {
      errors.required(at.child("volumeName"));
    } else {
      check_dns_label(s.volume_name, at.child("volumeName"), errors);
    }
    if (!s.volume_namespace.empty()) check_dns_label(s.volume_namespace, at.child("volumeNamespace"), errors);
    check_secret_of_source(s.secret_ref, at.child("secretRef"), errors);
  });
  one.add(sources.scale_io, "scaleIO", [&](const auto& s, const Path& at) {
    need(s.gateway, at.child("gateway"), errors);
    need(s.system, at.child("system"), errors);
    need(s.volume_name, at.child("volumeName"), errors);
  });
}

void check_volume_source(const corev1::VolumeSource& source, std::string_view volume_name, std::string_view pod_name,
                         const Path& at, ErrorList& errors) {
  OneSource one(at, kPodSources, errors);
  one.add(source.empty_dir, "emptyDir", [&](const corev1::EmptyDirVolumeSource& s, const Path& path) {
    if (s.size_limit && s.size_limit->sign() < 0) {
      errors.forbidden(path.child("sizeLimit"), "SizeLimit field must be a valid resource quantity");
    }
  });
  one.add(source.git_repo, "gitRepo", [&](const corev1::GitRepoVolumeSource& s, const Path& path) {
    need(s.repository, path.child("repository"), errors);
    check_descending_path(s.directory, path.child("directory"), errors);
  });
  one.add(source.secret, "secret", [&](const corev1::SecretVolumeSource& s, const Path& path) {
    need(s.secret_name, path.child("secretName"), errors);
    check_mode(s.default_mode, path.child("defaultMode"), errors);
    check_key_to_path(s.items, path.child("items"), errors);
  });
  one.add(source.persistent_volume_claim, "persistentVolumeClaim",
          [&](const corev1::PersistentVolumeClaimVolumeSource& s, const Path& path) {
            need(s.claim_name, path.child("claimName"), errors);
          });
  one.add(source.downward_api, "downwardAPI", [&](const corev1::DownwardAPIVolumeSource& s, const Path& path) {
    check_mode(s.default_mode, path.child("defaultMode"), errors);
    for (const auto& file : s.items) check_downward_file(file, path, errors);
  });
  one.add(source.config_map, "configMap", [&](const corev1::ConfigMapVolumeSource& s, const Path& path) {
    need(s.local_object_reference.name, path.child("name"), errors);
    check_mode(s.default_mode, path.child("defaultMode"), errors);
    check_key_to_path(s.items, path.child("items"), errors);
  });
  one.add(source.projected, "projected",
          [&](const corev1::ProjectedVolumeSource& s, const Path& path) { check_projected(s, path, errors); });
  one.add(source.csi, "csi", [&](const corev1::CSIVolumeSource& s, const Path& path) {
    check_csi_driver_name(s.driver, path.child("driver"), errors);
    if (!s.node_publish_secret_ref) return;
    const std::string& secret = s.node_publish_secret_ref->name;
    if (secret.empty()) {
      errors.required(path.child("nodePublishSecretRef", "name"));
    } else {
      check_name(NameRule::kSubdomain, secret, path.child("name"), errors);
    }
  });
  one.add(source.ephemeral, "ephemeral", [&](const corev1::EphemeralVolumeSource& s, const Path& path) {
    const Path claim = path.child("volumeClaimTemplate");
    if (s.volume_claim_template) {
      check_template_metadata(s.volume_claim_template->metadata, claim.child("metadata"), errors);
      check_claim_spec(s.volume_claim_template->spec, claim.child("spec"), errors);
    } else {
      errors.required(claim);
    }
    if (!pod_name.empty() && !volume_name.empty()) {
      const std::string claim_name = fmt::format("{}-{}", pod_name, volume_name);
      for (const auto& problem : name_problems(NameRule::kSubdomain, claim_name)) {
        errors.invalid(at.child("name"), volume_name, fmt::format("PVC name {}: {}", go_quote(claim_name), problem));
      }
    }
  });
  one.add(source.image, "image", [&](const corev1::ImageVolumeSource& s, const Path& path) {
    if (!pod_name.empty()) need(s.reference, path.child("reference"), errors);  // A template may leave it open.
    errors.check_enum(path.child("pullPolicy"), s.pull_policy, {"Always", "IfNotPresent", "Never"});
  });
  check_shared_sources(source, {}, one, errors);
  one.finish();
  if (source.iscsi && has_long_iscsi_name(*source.iscsi, volume_name)) {
    errors.invalid(at.child("name"), volume_name, kLongIscsiName);
  }
}

void check_secret_reference(const Box<corev1::SecretReference>& ref, const Path& at, ErrorList& errors) {
  if (!ref) return;
  if (ref->name.empty()) {
    errors.required(at.child("name"));
  } else {
    check_dns_subdomain(ref->name, at.child("name"), errors);
  }
  if (ref->namespace_.empty()) {
    errors.required(at.child("namespace"));
  } else {
    check_dns_label(ref->namespace_, at.child("namespace"), errors);
  }
}

}  // namespace

void check_no_backsteps(std::string_view path, const Path& at, ErrorList& errors) {
  for (size_t start = 0; start <= path.size();) {
    const size_t end = std::min(path.find('/', start), path.size());
    if (path.substr(start, end - start) == "..") return errors.invalid(at, path, "must not contain '..'");
    start = end + 1;
  }
}

void check_descending_path(std::string_view path, const Path& at, ErrorList& errors) {
  if (path.starts_with('/')) errors.invalid(at, path, "must be a relative path");
  check_no_backsteps(path, at, errors);
}

void check_template_metadata(const metav1::ObjectMeta& metadata, const Path& at, ErrorList& errors) {
  check_annotations(metadata.annotations, at.child("annotations"), errors);
  check_labels(metadata.labels, at.child("labels"), errors);
  const std::pair<bool, std::string_view> others[] = {
      {!metadata.name.empty(), "name"},
      {!metadata.generate_name.empty(), "generateName"},
      {!metadata.namespace_.empty(), "namespace"},
      {!metadata.self_link.empty(), "selfLink"},
      {!metadata.uid.empty(), "uID"},  // as upstream writes it
      {!metadata.resource_version.empty(), "resourceVersion"},
      {metadata.generation != 0, "generation"},
      {!metadata.creation_timestamp.is_zero(), "creationTimestamp"},
      {metadata.deletion_timestamp.has_value(), "deletionTimestamp"},
      {metadata.deletion_grace_period_seconds.has_value(), "deletionGracePeriodSeconds"},
      {!metadata.owner_references.empty(), "ownerReferences"},
      {!metadata.finalizers.empty(), "finalizers"},
      {!metadata.managed_fields.empty(), "managedFields"}};
  for (const auto& [is_set, field] : others) {
    if (is_set) errors.forbidden(at.child(field), "cannot be set");
  }
}

void check_csi_driver_name(std::string_view name, const Path& at, ErrorList& errors) {
  if (name.empty()) errors.required(at);
  if (name.empty() && errors.level().has(Feature::kRewordedErrors)) return;
  if (name.size() > 63) errors.too_long(at, 63);
  errors.invalid_each(at, name, name_problems(NameRule::kSubdomain, lower(name)));
}

void check_volumes(const std::vector<corev1::Volume>& volumes, std::string_view pod_name, const Path& at,
                   PodScope& scope, ErrorList& errors) {
  std::set<std::string> created_claims;
  if (!pod_name.empty()) {
    for (const auto& volume : volumes) {
      if (volume.volume_source.ephemeral) created_claims.insert(fmt::format("{}-{}", pod_name, volume.name));
    }
  }
  for (size_t i = 0; i < volumes.size(); ++i) {
    const auto& volume = volumes[i];
    const Path path = at.index(i);
    const size_t before = errors.size();
    check_volume_source(volume.volume_source, volume.name, pod_name, path, errors);
    if (volume.name.empty()) {
      errors.required(path.child("name"));
    } else {
      check_dns_label(volume.name, path.child("name"), errors);
    }
    if (scope.volumes.count(volume.name) > 0) errors.duplicate(path.child("name"), volume.name);
    if (errors.size() == before) scope.volumes.emplace(volume.name, &volume.volume_source);
    if (const auto& claim = volume.volume_source.persistent_volume_claim;
        claim && created_claims.count(claim->claim_name) > 0) {
      errors.invalid(path.child("persistentVolumeClaim", "claimName"), claim->claim_name,
                     "must not reference a PVC that gets created for an ephemeral volume");
    }
  }
}

void check_persistent_volume_source(const corev1::PersistentVolumeSource& source, std::string_view pv_name,
                                    bool node_affinity, const Path& at, ErrorList& errors) {
  OneSource one(at, kPersistentSources, errors);
  check_shared_sources(source, pv_name, one, errors);
  one.add(source.local, "local", [&](const corev1::LocalVolumeSource& s, const Path& path) {
    if (s.path.empty()) {
      errors.required(path.child("path"));
    } else {
      check_no_backsteps(s.path, path.child("path"), errors);
    }
    if (!node_affinity) errors.required(at.child("nodeAffinity"), "Local volume requires node affinity");
  });
  one.add(source.csi, "csi", [&](const corev1::CSIPersistentVolumeSource& s, const Path& path) {
    check_csi_driver_name(s.driver, path.child("driver"), errors);
    need(s.volume_handle, path.child("volumeHandle"), errors);
    check_secret_reference(s.controller_publish_secret_ref, path.child("controllerPublishSecretRef"), errors);
    check_secret_reference(s.controller_expand_secret_ref, path.child("controllerExpandSecretRef"), errors);
    check_secret_reference(s.node_publish_secret_ref, path.child("nodePublishSecretRef"), errors);
    check_secret_reference(s.node_expand_secret_ref, path.child("nodeExpandSecretRef"), errors);
  });
  one.finish();
}

}  // namespace trireme::api::validation
