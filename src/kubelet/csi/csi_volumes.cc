#include "kubelet/csi/csi_volumes.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>

#include "api/value.h"
#include "api/volumes.h"
#include "base/log.h"
#include "client/csi_names.h"
#include "kubelet/csi/expansion.h"
#include "kubelet/volumes/claim_source.h"
#include "kubelet/volumes/ownership.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

constexpr const char* kTokensKey = "csi.storage.k8s.io/serviceAccount.tokens";
constexpr std::chrono::seconds kAttachPatience{30};
constexpr std::chrono::milliseconds kAttachCheck{50};
constexpr int64_t kDefaultTokenSeconds = 3600;
constexpr char kNoPod[] = "";

std::string parent_of(const std::string& path) { return path.substr(0, path.rfind('/')); }

/// Never a tree: a driver that left its mount behind would lose its data.
Status remove_empty(const std::string& path) {
  if (::remove(path.c_str()) == 0 || errno == ENOENT) return {};
  return linux::errno_status("remove", path, errno);
}

Status unless_absent(const Status& status) { return status.is(Reason::kNotFound) ? Status() : status; }

void remove_staging_folder(const std::string& path) {
  (void)remove_empty(path);
  if (path.ends_with("/globalmount")) (void)remove_empty(parent_of(path));
}

api::corev1::CSIPersistentVolumeSource inline_source(const api::corev1::Pod& pod, const api::corev1::Volume& volume) {
  const api::corev1::CSIVolumeSource& given = *volume.volume_source.csi;
  api::corev1::CSIPersistentVolumeSource source;
  source.driver = given.driver;
  source.volume_handle = "csi-" + net::sha256_hex(pod.metadata.uid + volume.name);
  source.read_only = given.read_only.value_or(false);
  source.fs_type = given.fs_type.value_or("");
  source.volume_attributes = given.volume_attributes;
  if (given.node_publish_secret_ref) {
    source.node_publish_secret_ref.emplace().name = given.node_publish_secret_ref->name;
    source.node_publish_secret_ref->namespace_ = pod.metadata.namespace_;
  }
  return source;
}

}  // namespace

/// One call of `set_up`.
struct CsiVolumes::Mounting {
  const api::corev1::Pod& pod;
  const api::corev1::PersistentVolume* persistent;
  api::corev1::CSIPersistentVolumeSource source;
  Key key;
  Record record = {};
  std::shared_ptr<const CsiDriver> driver = nullptr;
  api::storagev1::CSIDriverSpec spec = {};  ///< Empty when the driver has no object.
  CsiRequest request = {};

  bool kubelet_applies_fs_group() const {
    if (request.block || request.read_only || record.capabilities.applies_group || spec.fs_group_policy == "None")
      return false;
    if (spec.fs_group_policy == "File") return true;
    const auto is_one_node = [](const std::string& mode) { return mode.starts_with(api::corev1::kReadWriteOnce); };
    return !source.fs_type.empty() &&
           (persistent == nullptr || std::ranges::any_of(persistent->spec.access_modes, is_one_node));
  }
};

CsiVolumes::CsiVolumes(const std::string& root_dir, std::string node_name, Dependencies dependencies)
    : root_dir_(root_dir), node_name_(std::move(node_name)), with_(std::move(dependencies)) {
  std::vector<std::string> uids = linux::list_dir(root_dir + "/pods");
  uids.emplace_back(kNoPod);
  for (const std::string& uid : uids) {
    for (const std::string& name : linux::list_dir(parent_of(folder_of({uid, ""})))) {
      const std::string folder = folder_of({uid, name});
      const api::Value data = api::parse_value(linux::read_file(folder + "/vol_data.json").value_or("")).value_or({});
      const auto text = [&](std::string_view field) { return std::string(data.text_at({field})); };
      if (text("driverName").empty()) continue;
      // The files of upstream's kubelet have no paths.
      records_[{uid, name}] = {text("driverName"), text("volumeHandle"), text("stagingPath"),
                               text("targetPath").empty() ? folder + "/mount" : text("targetPath"),
                               !text("attachmentID").empty()};
    }
  }
}

/// Not by the name of the persistent volume, which may be deleted and reused meanwhile.
CsiVolumes::Key CsiVolumes::abandoned_key(const Record& record) {
  return {kNoPod, net::sha256_hex(record.staging_path)};
}

std::string CsiVolumes::folder_of(const Key& key) const {
  if (key.first == kNoPod) return fmt::format("{}/csi-abandoned/{}", root_dir_, key.second);
  return fmt::format("{}/pods/{}/volumes/kubernetes.io~csi/{}", root_dir_, key.first, key.second);
}

std::optional<CsiVolumes::Record> CsiVolumes::record(const Key& key) const {
  const std::lock_guard lock(mutex_);
  const auto found = records_.find(key);
  return found == records_.end() ? std::nullopt : std::optional(found->second);
}

Status CsiVolumes::write_record(const Key& key, const Record& record) {
  const api::Value data = api::Value::Map{
      {"driverName", record.driver},
      {"volumeHandle", record.volume_id},
      {"specVolID", key.second},
      {"nodeName", node_name_},
      {"stagingPath", record.staging_path},
      {"targetPath", record.target_path},
      {"attachmentID", record.attached ? client::attachment_name(record.volume_id, record.driver, node_name_) : ""}};
  TRY(linux::make_dirs(folder_of(key), 0750));
  TRY(linux::replace_file(folder_of(key) + "/vol_data.json", api::to_json(data), 0644));
  {
    const std::lock_guard lock(mutex_);
    records_[key] = record;
  }
  if (record.attached) with_.on_use_changed();
  return {};
}

std::shared_ptr<std::mutex> CsiVolumes::lock_of(const Record& record) {
  const std::lock_guard lock(mutex_);
  std::erase_if(locks_, [](const auto& entry) { return entry.second.expired(); });
  std::weak_ptr<std::mutex>& slot = locks_[record.driver + "^" + record.volume_id];
  std::shared_ptr<std::mutex> held = slot.lock();
  if (!held) slot = held = std::make_shared<std::mutex>();
  return held;
}

Result<CsiVolumes::Published> CsiVolumes::set_up(const api::corev1::Pod& pod, const api::corev1::Volume& volume,
                                                 const api::corev1::PersistentVolume* persistent,
                                                 const std::stop_token& stop) {
  Mounting mounting{pod,
                    persistent,
                    persistent ? *persistent->spec.persistent_volume_source.csi : inline_source(pod, volume),
                    {pod.metadata.uid, persistent ? persistent->metadata.name : volume.name}};
  const auto failed = [&](std::string_view step, const Status& why) {
    return why.with_context(fmt::format("MountVolume.{} failed for volume \"{}\" ", step, mounting.key.second));
  };
  const bool read_only = mounting.source.read_only || is_read_only_claim(volume);
  const Record before = record(mounting.key).value_or(Record());
  const bool expands = persistent != nullptr && before.capabilities.expands;
  if (before.published && !before.republishes && !expands) return Published{before.target_path, read_only, false};

  mounting.request.read_only = read_only;
  if (const Status planned = plan(mounting); !planned.ok())
    return failed(persistent ? "MountDevice" : "SetUp", planned);
  Record& now = mounting.record;
  if (const Status recorded = before.published ? Status() : record_use(mounting); !recorded.ok())
    return failed("SetUp", recorded);
  const bool publishes = !before.published || now.republishes;
  if (publishes && now.attached) {
    if (const Status attached = wait_for_attachment(mounting, stop); !attached.ok())
      return failed("WaitForAttach", attached);
  }
  const std::shared_ptr<std::mutex> volume_lock = lock_of(now);
  const std::lock_guard turn(*volume_lock);
  if (const Status staged = before.published ? Status() : stage(mounting); !staged.ok()) {
    const std::lock_guard lock(mutex_);
    records_[mounting.key].stage_refused = is_final(staged);
    return failed("MountDevice", staged);
  }
  if (const Status published = publishes ? publish(mounting) : Status(); !published.ok())
    return failed("SetUp", published);
  if (!before.published && mounting.kubelet_applies_fs_group()) give_to_fs_group(pod, now.target_path);
  now.published = true;
  now.size = before.size;
  const bool may_grow = persistent != nullptr && now.capabilities.expands && !read_only;
  if (may_grow) expand(mounting);
  const std::lock_guard lock(mutex_);
  records_[mounting.key] = now;
  return Published{now.target_path, read_only, now.republishes || may_grow};
}

Status CsiVolumes::record_use(const Mounting& mounting) {
  const std::shared_ptr<std::mutex> volume_lock = lock_of(mounting.record);
  const std::lock_guard turn(*volume_lock);
  if (mounting.request.access_mode == api::corev1::kReadWriteOncePod) {
    const std::lock_guard lock(mutex_);
    const auto is_of_other_pod = [&](const auto& other) {
      return other.first.first != mounting.key.first && other.first.second == mounting.key.second;
    };
    if (std::ranges::any_of(records_, is_of_other_pod))
      return Status::unavailable("volume uses the ReadWriteOncePod access mode and is already in use by another pod");
  }
  return write_record(mounting.key, mounting.record);
}

Status CsiVolumes::plan(Mounting& mounting) {
  const auto& source = mounting.source;
  const api::corev1::PersistentVolume* const persistent = mounting.persistent;
  const auto object = with_.client.get<api::storagev1::CSIDriver>("", source.driver);
  if (!object.ok() && !object.status().is(Reason::kNotFound)) return object.status();
  if (object.ok()) mounting.spec = object->spec;
  const char* const mode = persistent ? "Persistent" : "Ephemeral";
  if (object.ok() ? std::ranges::count(mounting.spec.volume_lifecycle_modes, mode) == 0 : persistent == nullptr) {
    return Status::bad_request(fmt::format("volume mode \"{}\" not supported by driver {}{}", mode, source.driver,
                                           object.ok() ? "" : " (no CSIDriver object)"));
  }
  TRY_ASSIGN(mounting.driver, with_.drivers.find(source.driver));
  Record& record = mounting.record;
  TRY_ASSIGN(record.capabilities, mounting.driver->capabilities());
  record.driver = source.driver;
  record.volume_id = source.volume_handle;
  record.attached = persistent != nullptr && mounting.spec.attach_required.value_or(true);
  record.republishes = mounting.spec.requires_republish.value_or(false);

  CsiRequest& request = mounting.request;
  request.block =
      persistent != nullptr && api::volume_mode(persistent->spec.volume_mode) == api::corev1::kPersistentVolumeBlock;
  const std::string shared = root_dir_ + "/plugins/kubernetes.io/csi";
  const auto& [uid, name] = mounting.key;
  record.target_path = request.block ? fmt::format("{}/volumeDevices/publish/{}/{}", shared, name, uid)
                                     : folder_of(mounting.key) + "/mount";
  if (persistent != nullptr && record.capabilities.stages) {
    record.staging_path = request.block ? fmt::format("{}/volumeDevices/staging/{}", shared, name)
                                        : fmt::format("{}/{}/{}/globalmount", shared, source.driver,
                                                      net::sha256_hex(source.volume_handle));
  }
  request.volume_id = record.volume_id;
  request.staging_path = record.staging_path;
  request.target_path = record.target_path;
  request.fs_type = source.fs_type;
  request.volume_context = {source.volume_attributes.begin(), source.volume_attributes.end()};
  if (const auto group = fs_group(mounting.pod); group && record.capabilities.applies_group)
    request.mount_group = std::to_string(*group);
  if (persistent == nullptr) return {};
  request.mount_flags = persistent->spec.mount_options;
  if (!persistent->spec.access_modes.empty()) request.access_mode = persistent->spec.access_modes.front();
  return {};
}

Status CsiVolumes::wait_for_attachment(Mounting& mounting, const std::stop_token& stop) {
  const std::string name = client::unique_volume_name(mounting.source);
  // The volume is mounted only after the API shows it in use, because until then the controller may detach it.
  const auto is_ready = [&] {
    const auto node = with_.node();
    return node && std::ranges::count(node->status.volumes_in_use, name) > 0 &&
           std::ranges::count(node->status.volumes_attached, name, &api::corev1::AttachedVolume::name) > 0;
  };
  const Duration deadline = with_.clock->monotonic() + kAttachPatience;
  while (!is_ready() && with_.clock->monotonic() < deadline && with_.clock->sleep_for(kAttachCheck, stop)) {
  }
  const std::string attachment_name =
      client::attachment_name(mounting.source.volume_handle, mounting.source.driver, node_name_);
  const auto attachment = with_.client.get<api::storagev1::VolumeAttachment>("", attachment_name);
  if (!attachment.ok()) {
    const bool is_absent = attachment.status().is(Reason::kForbidden) || attachment.status().is(Reason::kNotFound);
    return is_absent
               ? Status::unavailable("the volume is not attached to this node yet; it may still be attached to another")
               : attachment.status();
  }
  const auto& status = attachment->status;
  if (!status.attached && status.attach_error) {
    constexpr int32_t kResourceExhausted = 8;  // gRPC's code
    Status refused = Status::unavailable(status.attach_error->message);
    if (status.attach_error->error_code != kResourceExhausted || !mounting.spec.node_allocatable_update_period_seconds)
      return refused;
    // With the new limit the scheduler places the pod's replacement elsewhere.
    with_.drivers.refresh_limit(mounting.source.driver, *mounting.driver);
    return refused.with_details({.causes = {{.type = kAttachmentLimitExceeded}}});
  }
  if (!status.attached || !is_ready() || attachment->metadata.deletion_timestamp) {
    return Status::unavailable(fmt::format("the attacher of {} has not attached the volume yet (VolumeAttachment {})",
                                           mounting.source.driver, attachment_name));
  }
  mounting.request.publish_context = {status.attachment_metadata.begin(), status.attachment_metadata.end()};
  return {};
}

Result<cri::StringMap> CsiVolumes::secret_data(const Box<api::corev1::SecretReference>& reference) {
  if (!reference) return cri::StringMap();
  const auto secret = with_.client.get<api::corev1::Secret>(reference->namespace_, reference->name);
  if (!secret.ok())
    return secret.status().with_context(
        fmt::format("fetching the secret {}/{} failed", reference->namespace_, reference->name));
  return cri::StringMap(secret->data.begin(), secret->data.end());
}

Status CsiVolumes::stage(const Mounting& mounting) {
  CsiRequest request = mounting.request;
  if (request.staging_path.empty()) return {};
  {
    const std::lock_guard lock(mutex_);
    const auto has_staged = [&](const auto& other) {
      return other.second.published && other.second.staging_path == request.staging_path;
    };
    if (std::ranges::any_of(records_, has_staged)) return {};
  }
  TRY_ASSIGN(request.secrets, secret_data(mounting.source.node_stage_secret_ref));
  TRY(linux::make_dirs(request.staging_path, 0750));
  return mounting.driver->stage(request, mounting.record.capabilities);
}

Result<cri::StringMap> CsiVolumes::pod_context(const Mounting& mounting) {
  const api::corev1::Pod& pod = mounting.pod;
  cri::StringMap context;
  if (mounting.spec.pod_info_on_mount.value_or(false)) {
    context = {{"csi.storage.k8s.io/pod.name", pod.metadata.name},
               {"csi.storage.k8s.io/pod.namespace", pod.metadata.namespace_},
               {"csi.storage.k8s.io/pod.uid", pod.metadata.uid},
               {"csi.storage.k8s.io/serviceAccount.name", pod.spec.service_account_name},
               {"csi.storage.k8s.io/ephemeral", mounting.persistent ? "false" : "true"}};
  }
  api::Value tokens;
  for (const auto& wanted : mounting.spec.token_requests) {
    TRY_ASSIGN(const auto token,
               with_.tokens.token(pod, wanted.audience, wanted.expiration_seconds.value_or(kDefaultTokenSeconds)));
    tokens[wanted.audience] =
        api::Value::Map{{"token", token.text}, {"expirationTimestamp", api::Time(token.expires_at).to_string()}};
  }
  if (!tokens.is_null()) context[kTokensKey] = api::to_json(tokens);
  return context;
}

Status CsiVolumes::publish(const Mounting& mounting) {
  CsiRequest request = mounting.request;
  TRY_ASSIGN(request.secrets, secret_data(mounting.source.node_publish_secret_ref));
  // What the kubelet says of the pod wins over attributes that the pod's author wrote.
  TRY_ASSIGN(const cri::StringMap context, pod_context(mounting));
  const bool tokens_are_secret = mounting.spec.service_account_token_in_secrets.value_or(false);
  for (const auto& [name, value] : context) {
    (tokens_are_secret && name == kTokensKey ? request.secrets : request.volume_context)[name] = value;
  }
  TRY(linux::make_dirs(parent_of(request.target_path), 0750));
  return mounting.driver->publish(request, mounting.record.capabilities);
}

/// A failure is an event and no more: the pod can use the volume at its old size.
void CsiVolumes::expand(Mounting& mounting) {
  if (!mounting.persistent->spec.claim_ref) return;
  const auto expanded = expand_on_node(
      with_.client, *mounting.persistent->spec.claim_ref, with_.clock->now(), mounting.record.size,
      [&](int64_t bytes) -> Status {
        CsiRequest request = mounting.request;
        TRY_ASSIGN(const auto volume, with_.client.get<api::corev1::PersistentVolume>("", mounting.key.second));
        TRY_ASSIGN(request.secrets, secret_data(volume.spec.persistent_volume_source.csi->node_expand_secret_ref));
        return mounting.driver->expand(request, mounting.record.capabilities, bytes);
      });
  const std::string& name = mounting.key.second;
  if (!expanded.ok()) {
    with_.events.warning(
        mounting.pod, "VolumeResizeFailed",
        fmt::format("MountVolume.NodeExpandVolume failed for volume \"{}\" : {}", name, expanded.status().message()));
  } else if (*expanded) {
    with_.events.normal(mounting.pod, "FileSystemResizeSuccessful",
                        fmt::format("MountVolume.NodeExpandVolume succeeded for volume \"{}\" {}", name, node_name_));
  }
}

std::vector<std::pair<CsiVolumes::Key, CsiVolumes::Record>> CsiVolumes::records_of(const std::string& pod_uid) const {
  std::vector<std::pair<Key, Record>> found;
  const std::lock_guard lock(mutex_);
  for (auto each = records_.lower_bound({pod_uid, ""}); each != records_.end() && each->first.first == pod_uid; ++each)
    found.emplace_back(*each);
  return found;
}

bool CsiVolumes::is_staged_for_other_pod(const Key& key, const Record& record) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(records_, [&](const auto& other) {
    return other.first != key && other.first.first != kNoPod && other.second.staging_path == record.staging_path;
  });
}

Status CsiVolumes::erase_record(const Key& key) {
  TRY(remove_empty(folder_of(key) + "/vol_data.json"));
  (void)remove_empty(folder_of(key));
  const std::lock_guard lock(mutex_);
  records_.erase(key);
  return {};
}

Status CsiVolumes::unstage(const Record& record) {
  TRY_ASSIGN(const auto driver, with_.drivers.find(record.driver));
  TRY(unless_absent(driver->unstage(record.volume_id, record.staging_path)));
  remove_staging_folder(record.staging_path);
  return erase_record(abandoned_key(record));
}

Status CsiVolumes::release(const Key& key, const Record& record) {
  TRY_ASSIGN(const auto driver, with_.drivers.find(record.driver));
  const std::shared_ptr<std::mutex> volume_lock = lock_of(record);
  const std::lock_guard turn(*volume_lock);
  // A driver that refused to stage the volume may refuse to unstage it, too, and the volume would never be detached.
  const bool was_set_up = !record.stage_refused || linux::exists(record.target_path);
  if (was_set_up) TRY(unless_absent(driver->unpublish(record.volume_id, record.target_path)));
  TRY(remove_empty(record.target_path));
  (void)remove_empty(parent_of(record.target_path));  // A block volume's, which other pods may still use.
  {
    const std::lock_guard lock(mutex_);
    records_[key].published = false;
  }
  if (record.staging_path.empty() || is_staged_for_other_pod(key, record)) return erase_record(key);
  if (!was_set_up) {
    remove_staging_folder(record.staging_path);
  } else if (const Status unstaged = unstage(record); !unstaged.ok()) {
    log::warning("Could not unstage a volume; will try again", {{"volume", key.second}, {"error", unstaged}});
    TRY(write_record(abandoned_key(record),
                     {record.driver, record.volume_id, record.staging_path, "", record.attached}));
  }
  return erase_record(key);
}

bool CsiVolumes::has_abandoned() const { return !records_of(kNoPod).empty(); }

void CsiVolumes::retry_unstaging() {
  for (const auto& [key, abandoned] : records_of(kNoPod)) {
    const std::shared_ptr<std::mutex> volume_lock = lock_of(abandoned);
    const std::lock_guard turn(*volume_lock);
    if (!record(key) || is_staged_for_other_pod(key, abandoned)) continue;
    if (const Status unstaged = unstage(abandoned); !unstaged.ok()) {
      log::debug("Could not unstage a volume; will try again", {{"handle", abandoned.volume_id}, {"error", unstaged}});
    } else if (abandoned.attached) {
      with_.on_use_changed();
    }
  }
}

Status CsiVolumes::tear_down(const std::string& pod_uid) {
  Status failure;
  for (const auto& [key, record] : records_of(pod_uid)) {
    const Status released = release(key, record);
    if (failure.ok())
      failure = released.with_context(fmt::format("UnmountVolume failed for volume \"{}\" ", key.second));
    if (released.ok() && record.attached) with_.on_use_changed();
  }
  return failure;
}

std::vector<std::string> CsiVolumes::in_use() const {
  std::set<std::string> names;
  api::corev1::CSIPersistentVolumeSource source;
  const std::lock_guard lock(mutex_);
  for (const auto& [key, record] : records_) {
    source.driver = record.driver;
    source.volume_handle = record.volume_id;
    if (record.attached) names.insert(client::unique_volume_name(source));
  }
  return {names.begin(), names.end()};
}

Result<VolumeUsage> CsiVolumes::usage(const std::string& pod_uid, const std::string& name) const {
  const auto found = record({pod_uid, name});
  if (!found || !found->published || !found->capabilities.reports_usage)
    return Status::not_found("the driver reports no usage");
  TRY_ASSIGN(const auto driver, with_.drivers.find(found->driver));
  return driver->usage({found->volume_id, found->staging_path, found->target_path});
}

}  // namespace trireme::kubelet
