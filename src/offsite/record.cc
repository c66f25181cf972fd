#include "offsite/record.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <tuple>
#include <utility>

#include "api/local_path.h"
#include "api/names.h"
#include "api/volumes.h"
#include "config/data_folder.h"

namespace trireme::offsite {
namespace {

using api::corev1::ConfigMap;
using api::corev1::PersistentVolume;
using api::corev1::PersistentVolumeClaim;

constexpr Duration kRetryAfter = std::chrono::minutes(5);
/// In the order of RestoreOrder::Mode.
constexpr std::string_view kModeNames[] = {"if-missing", "moved", "replace"};

api::Time time_at(const api::Value& value, std::initializer_list<std::string_view> path) {
  return api::Time::parse(value.text_at(path)).value_or({});
}

api::Value without_empty(api::Value::Map members) {
  std::erase_if(members,
                [](const auto& member) { return member.second == "" || member.second == api::Value::object(); });
  return members;
}

Attempt attempt_at(const api::Value& value, std::string_view key) {
  return {std::string(value.text_at({key, "id"})), time_at(value, {key, "ended"}),
          std::string(value.text_at({key, "error"})), std::string(value.text_at({key, "note"}))};
}

api::Value value_of(const Attempt& attempt) {
  return without_empty(
      {{"id", attempt.id}, {"ended", attempt.ended.to_string()}, {"error", attempt.error}, {"note", attempt.note}});
}

bool is_retry_due(const Attempt& attempt, WallTime now) {
  return !attempt.error.empty() &&
         (now >= attempt.ended.wall() + kRetryAfter || now + kRetryAfter < attempt.ended.wall());
}

Status annotate(client::Client& admin, const api::ResourceInfo& resource, const std::string& name, std::string_view key,
                api::Value text) {
  api::Value patch;
  patch["metadata"]["annotations"][key] = std::move(text);
  return admin.raw().patch(resource, "", name, client::PatchType::kMerge, api::to_json(patch)).status();
}

}  // namespace

RestoreOrder RestoreOrder::make(Mode mode, std::string source, Choice choice, WallTime now) {
  return {config::name_stamp(now) + "-" + api::random_suffix(4), mode, std::move(source), std::move(choice)};
}

std::optional<RestoreOrder> RestoreOrder::from(const api::Value& value) {
  const auto* mode = std::ranges::find(kModeNames, value.text_at({"mode"}));
  RestoreOrder order{std::string(value.text_at({"id"})),
                     static_cast<Mode>(mode - std::begin(kModeNames)),
                     std::string(value.text_at({"source"})),
                     {std::string(value.text_at({"copy"})), time_at(value, {"before"})}};
  const bool is_valid =
      mode != std::end(kModeNames) && api::is_plain_name(order.id) && api::is_dns1123_subdomain(order.source);
  return is_valid ? std::optional(std::move(order)) : std::nullopt;
}

api::Value RestoreOrder::value() const {
  return without_empty({{"id", id},
                        {"mode", kModeNames[static_cast<size_t>(mode)]},
                        {"source", source},
                        {"copy", choice.id},
                        {"before", choice.before.to_string()}});
}

Entry Entry::parse(std::string_view json) {
  const api::Value value = api::parse_value(json).value_or({});
  const api::Value* turn = value.find("turn");
  return {.backup = attempt_at(value, "backup"),
          .restore = attempt_at(value, "restore"),
          .copied = time_at(value, {"copied"}),
          .verdict = verdict_of(value.text_at({"verdict"})),
          .turn = turn != nullptr && turn->is_int() ? std::max<int64_t>(turn->as_int() % (1 << 30), 0) : 0,
          .claim = std::string(value.text_at({"claim"})),
          .node = std::string(value.text_at({"node"})),
          .held_until = time_at(value, {"heldUntil"}),
          .capacity = std::string(value.text_at({"capacity"})),
          .storage_class = std::string(value.text_at({"class"})),
          .reclaim_policy = std::string(value.text_at({"policy"})),
          .created = time_at(value, {"created"}),
          .deleted = time_at(value, {"deleted"})};
}

std::string Entry::json() const {
  return api::to_json(without_empty({{"backup", value_of(backup)},
                                     {"restore", value_of(restore)},
                                     {"copied", copied.to_string()},
                                     {"verdict", copied ? tag_of(verdict) : ""},
                                     {"turn", turn},
                                     {"claim", claim},
                                     {"node", node},
                                     {"heldUntil", held_until.to_string()},
                                     {"capacity", capacity},
                                     {"class", storage_class},
                                     {"policy", reclaim_policy},
                                     {"created", created.to_string()},
                                     {"deleted", deleted.to_string()}}));
}

std::string Item::name() const {
  if (volume.empty()) return "the state";
  if (entry.claim.empty()) return volume;
  return is_released ? fmt::format("{} (was {})", volume, entry.claim) : entry.claim;
}

std::vector<std::string> View::volumes_of(const std::string& claim) const {
  std::vector<std::tuple<bool, api::Time, std::string>> ranked;
  for (const Item& item : volumes) {
    if (item.entry.claim == claim) ranked.emplace_back(!item.is_released, item.entry.created, item.volume);
  }
  for (const auto& [volume, entry] : deleted) {
    if (entry.claim == claim) ranked.emplace_back(false, entry.created, volume);
  }
  std::ranges::sort(ranked, std::greater());
  std::vector<std::string> names(ranked.size());
  std::ranges::transform(ranked, names.begin(), [](const auto& each) { return std::get<std::string>(each); });
  return names;
}

bool View::awaits(const Item& item) const {
  // The first round creates the record, possibly in the next second, and no item's `since` is earlier than that.
  const api::Time began = std::max(api::Time::parse(round).value_or({}), record.metadata.creation_timestamp);
  // A new volume waits for the next round, because its database may still be setting itself up.
  const bool is_in_round = item.volume.empty() || item.since <= began;
  return !round.empty() && is_in_round && !item.is_excluded && !item.restore && item.entry.backup.id != round;
}

bool View::is_due(const Item& item, WallTime now) const {
  return awaits(item) || (!item.is_excluded && !item.restore && is_retry_due(item.entry.backup, now));
}

bool View::is_restore_due(const Item& item, WallTime now) {
  return item.restore && (item.entry.restore.id != item.restore->id || item.entry.restore.error.empty() ||
                          is_retry_due(item.entry.restore, now));
}

Item item_of(const PersistentVolume& volume, const ConfigMap& record) {
  const auto& annotations = volume.metadata.annotations;
  Item item{.volume = volume.metadata.name,
            .entry = Entry::parse(record.data.get(key_of_volume(volume.metadata.name))),
            .since = std::max(volume.metadata.creation_timestamp, record.metadata.creation_timestamp),
            .path = volume.spec.persistent_volume_source.local->path,
            .restore = RestoreOrder::from(api::parse_value(annotations.get(api::kLocalPathRestore)).value_or({}))};
  if (const auto& claim = volume.spec.claim_ref) item.entry.claim = claim->namespace_ + "/" + claim->name;
  item.is_released = volume.status.phase == api::corev1::kVolumeReleased;
  item.is_awaiting_claim = !item.is_released && volume.status.phase != api::corev1::kVolumeBound;
  item.entry.reclaim_policy = volume.spec.persistent_volume_reclaim_policy;
  if (!item.entry.created) item.entry.created = volume.metadata.creation_timestamp;  // A move recreates the volume.
  item.entry.node = annotations.get(api::kLocalPathNode);
  item.entry.capacity = api::storage_capacity(volume).to_string();
  item.entry.storage_class = volume.spec.storage_class_name;
  item.entry.deleted = {};
  return item;
}

Result<ConfigMap> read_record(client::Client admin) {
  auto record = admin.get<ConfigMap>(kRecordNamespace, kRecordName);
  return record.status().is(Reason::kNotFound) ? ConfigMap() : record;
}

Result<View> read_view(client::Client admin) {
  View view;
  TRY_ASSIGN(view.record, read_record(admin));
  view.round = view.record.data.get(kRoundKey);
  view.state = {"", Entry::parse(view.record.data.get(kStateKey)), view.record.metadata.creation_timestamp};
  const std::string prefix = key_of_volume("");
  for (const auto& [key, json] : view.record.data) {
    if (key.starts_with(prefix)) view.deleted[key.substr(prefix.size())] = Entry::parse(json);
  }
  TRY_ASSIGN(const auto volumes, (admin.list<PersistentVolume, api::corev1::PersistentVolumeList>("")));
  TRY_ASSIGN(const auto claims, (admin.list<PersistentVolumeClaim, api::corev1::PersistentVolumeClaimList>("")));
  std::map<std::string, const api::metav1::ObjectMeta*> claims_by_uid;
  for (const PersistentVolumeClaim& claim : claims.items) claims_by_uid[claim.metadata.uid] = &claim.metadata;
  for (const PersistentVolume& volume : volumes.items) {
    const auto claim = claims_by_uid.find(volume.spec.claim_ref ? volume.spec.claim_ref->uid : "");
    const bool is_local = !api::local_path_directory(volume).empty();
    if (!is_local && claim != claims_by_uid.end())
      view.other_claims.push_back(claim->second->namespace_ + "/" + claim->second->name);
    if (!is_local || api::is_given_up(volume)) continue;
    Item& item = view.volumes.emplace_back(item_of(volume, view.record));
    view.deleted.erase(item.volume);
    if (claim == claims_by_uid.end()) continue;
    item.freeze = claim->second->annotations.get(kFreezeKey);
    item.is_excluded = claim->second->annotations.get(kExcludeKey) == "true" ||
                       claim->second->labels.get("velero.io/exclude-from-backup") == "true";
  }
  std::ranges::stable_sort(view.volumes, {}, &Item::name);
  return view;
}

Status write_key(client::Client admin, std::string_view key, const std::optional<std::string>& text,
                 const std::string& version) {
  api::Value patch;
  patch["data"][key] = text ? api::Value(*text) : api::Value();
  if (!version.empty()) patch["metadata"]["resourceVersion"] = version;
  const Status patched =
      admin.patch<ConfigMap>(kRecordNamespace, kRecordName, client::PatchType::kMerge, api::to_json(patch)).status();
  if (!patched.is(Reason::kNotFound) || !text) return patched.is(Reason::kNotFound) ? Status() : patched;
  ConfigMap record;
  record.metadata.namespace_ = kRecordNamespace;
  record.metadata.name = kRecordName;
  record.data[key] = *text;
  const Status created = admin.create(record).status();
  return created.is(Reason::kAlreadyExists) ? Status(Reason::kConflict, created.message()) : created;
}

Status order_restore(client::Client admin, const std::string& volume, const std::optional<RestoreOrder>& order) {
  return annotate(admin, api::resource_of<PersistentVolume>(), volume, api::kLocalPathRestore,
                  order ? api::Value(api::to_json(order->value())) : api::Value());
}

Status wake_node(client::Client admin, const std::string& node, const std::string& token) {
  const Status woken = annotate(admin, api::resource_of<api::corev1::Node>(), node, kWakeKey, token);
  return woken.is(Reason::kNotFound) ? Status() : woken;
}

}  // namespace trireme::offsite
