#include "addons/manifests.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "addons/manifest_files.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/text.h"
#include "base/thread_name.h"
#include "client/discovery.h"
#include "linux/file.h"
#include "linux/folder_events.h"
#include "linux/open_writers.h"
#include "net/digest.h"

namespace trireme::addons {
namespace {

using api::Value;
using api::corev1::ConfigMap;

constexpr Duration kFirstManifestRetry = std::chrono::milliseconds(500);
constexpr Duration kLongestManifestRetry = std::chrono::seconds(30);
constexpr const char* kFieldManager = "trireme-manifests";
constexpr size_t kLargestManifest = size_t{64} << 20;

std::string namespace_of(const Value& object) {
  const std::string_view ns = object.text_at({"metadata", "namespace"});
  return std::string(ns.empty() ? "default" : ns);
}

Result<const api::ResourceInfo*> resource_for(client::RawClient& client, const Value& object) {
  return client::resource_of_kind(client, std::string(object.text_at({"apiVersion"})),
                                  std::string(object.text_at({"kind"})));
}

/// The same for all versions of a kind. `ns` is empty for a kind without namespaces.
std::string identity_of(const Value& object, std::string_view ns) {
  const std::string_view version = object.text_at({"apiVersion"});
  return fmt::format("{}{} {}{}{}", version.substr(0, version.find('/') + 1), object.text_at({"kind"}), ns,
                     ns.empty() ? "" : "/", object.text_at({"metadata", "name"}));
}

/// What a record has of a stored object.
Value entry_of(const Value& stored) {
  Value entry = Value::Map{{"apiVersion", stored.text_at({"apiVersion"})}, {"kind", stored.text_at({"kind"})}};
  for (const std::string_view name : {"namespace", "name", "uid"})
    entry["metadata"][name] = stored.text_at({"metadata", name});
  return entry;
}

ConfigMap empty_record(const std::string& file) {
  std::string plain = lowered(file.substr(0, std::min<size_t>(file.rfind('.'), 40)));
  std::ranges::replace_if(
      plain, [](char c) { return !is_digit(c) && (c < 'a' || c > 'z'); }, '-');
  ConfigMap record;
  record.metadata.namespace_ = "kube-system";
  record.metadata.name = fmt::format("manifest-{}-{:.6}", plain, net::sha256_hex(file));
  record.metadata.labels["trireme.dev/manifest"] = "true";
  record.data["file"] = file;
  return record;
}

/// Where the file system cannot tell about writers, only the settle time protects.
Result<std::string> read_closed_file(const std::string& path) {
  const auto is_open = [&] { return linux::open_for_writing(path) == linux::OpenForWriting::kYes; };
  if (!is_open()) {
    auto text = linux::read_file(path, kLargestManifest);
    if (!is_open()) return text;
  }
  return Status::unavailable("a process has the file open for writing");
}

}  // namespace

Result<Value> apply_object(client::RawClient& client, const Value& object) {
  TRY_ASSIGN(const api::ResourceInfo* resource, resource_for(client, object));
  // A manifest that was exported from another cluster has that cluster's identity and history.
  Value body = object;
  for (const char* name : {"uid", "resourceVersion", "managedFields", "creationTimestamp", "generation"})
    body["metadata"].erase(name);
  if (!resource->namespaced) body["metadata"].erase("namespace");
  const std::string ns = resource->namespaced ? namespace_of(object) : "";
  const std::string_view name = object.text_at({"metadata", "name"});
  const std::string json = api::to_json(body);
  auto stored = client.patch(*resource, ns, name, client::PatchType::kApply, json, {}, {kFieldManager, /*force=*/true});
  if (!stored.ok() && stored.status().message().starts_with("failed to create typed patch object")) {
    // k3s accepts unknown fields and repeated list entries, and so do these two requests.
    log::warning("An object of a manifest cannot be applied server-side, so fields that leave the file will stay",
                 {{"object", identity_of(object, ns)}, {"error", stored.status()}});
    stored = client.patch(*resource, ns, name, client::PatchType::kMerge, json, {}, {kFieldManager});
    if (stored.status().is(Reason::kNotFound)) stored = client.create(*resource, ns, json);
  }
  TRY(stored.status());
  return api::parse_value(*stored);
}

Manifests::Manifests(std::string folder, std::shared_ptr<client::RawClient> client, client::EventRecorder events,
                     std::function<Status()> need_helm)
    : folder_(std::move(folder)),
      applier_(folder_, std::move(client), std::move(events), std::move(need_helm)),
      thread_(named_thread("manifests", [this](const std::stop_token& stop) { run(stop); })) {}

Status Manifests::check() const {
  const std::lock_guard lock(mutex_);
  return watch_failure_.with_context("changes of manifests are not noticed");
}

void Manifests::run(const std::stop_token& stop) {
  Duration retry = kFirstManifestRetry;
  std::unique_ptr<linux::FolderEvents> changes;
  while (!stop.stop_requested()) {
    Status watched = linux::make_dirs(folder_, 0700);
    if (watched.ok() && !linux::is_directory(folder_)) watched = Status::bad_request(folder_ + " is not a folder");
    if (watched.ok()) {
      // The folders are watched before their files are listed.
      auto events = linux::FolderEvents::watch(list_manifests(folder_).folders);
      watched = events.status();
      if (events.ok()) changes = std::move(*events);
    }
    if (!watched.ok() && check().ok()) log::error("Changes of manifests are not noticed", {{"error", watched}});
    {
      const std::lock_guard lock(mutex_);
      watch_failure_ = watched;
    }
    if (!changes) {
      real_clock()->sleep_for(kLongestManifestRetry, stop);
      continue;
    }
    const ManifestApplier::Remainder left = applier_.pass(real_clock()->monotonic(), stop);
    const Duration pause = watched.ok() && !left.retries ? Duration(std::chrono::hours(24)) : retry;
    const auto outcome = changes->wait(std::min(pause, left.settles_in.value_or(pause)), stop);
    retry =
        outcome == linux::FolderEvents::Outcome::kChanged ? kFirstManifestRetry : doubled(retry, kLongestManifestRetry);
  }
}

ManifestApplier::ManifestApplier(std::string folder, std::shared_ptr<client::RawClient> client,
                                 client::EventRecorder events, std::function<Status()> need_helm)
    : folder_(std::move(folder)),
      client_(std::move(client)),
      events_(std::move(events)),
      need_helm_(std::move(need_helm)) {}

ManifestApplier::Remainder ManifestApplier::pass(Duration now, const std::stop_token& stop) {
  read_at_ = now;
  read_files();
  remainder_ = {.retries = !unlisted_.ok()};
  for (auto& [name, file] : files_) {
    if (!file.unread.ok()) {
      remainder_.retries = true;
      if (await_settling(file.changed_at)) continue;  // Only a lasting obstacle is reported.
    }
    if ((!file.applied || !file.unread.ok()) && !stop.stop_requested()) sync_file(name, file, stop);
  }
  return remainder_;
}

bool ManifestApplier::await_settling(Duration changed_at) {
  const Duration left = changed_at + kSettleTime - read_at_;
  if (left <= Duration::zero()) return false;
  remainder_.settles_in = std::min(remainder_.settles_in.value_or(left), left);
  return true;
}

void ManifestApplier::read_files() {
  const ManifestFolder listed = list_manifests(folder_);
  unlisted_ = listed.incomplete;
  const auto is_gone = [&](const auto& entry) { return std::ranges::count(listed.files, entry.first) == 0; };
  if (unlisted_.ok() && std::erase_if(files_, is_gone) > 0) changed_at_ = read_at_;
  for (const std::string& name : listed.files) {
    const auto text = read_closed_file(folder_ + "/" + name);
    File& file = files_[name];
    if (std::exchange(file.unread, text.status()).ok() != text.ok()) changed_at_ = file.changed_at = read_at_;
    if (!text.ok()) continue;
    const std::string digest = net::sha256_hex(*text);
    if (file.digest == digest) continue;
    file = {digest, parse_manifest(*text)};
    file.lines = std::ranges::count(*text, '\n');
    changed_at_ = file.changed_at = read_at_;
    if (!file.objects.ok()) continue;
    // Both identities are kept, because a file does not tell whether a kind has namespaces.
    for (const Value& object : *file.objects)
      file.identities.insert({identity_of(object, ""), identity_of(object, namespace_of(object))});
    // Other objects of the file may need these.
    std::stable_partition(file.objects->begin(), file.objects->end(), [](const Value& object) {
      return object.text_at({"kind"}) == "Namespace" || object.text_at({"kind"}) == "CustomResourceDefinition";
    });
  }
}

/// An object that has moved to another file stays; so does every object while some file cannot be read.
Status ManifestApplier::delete_left_out(const std::string& name, const Value& entry) {
  TRY(unlisted_.with_context("no object is deleted"));
  const std::string identity = identity_of(entry, entry.text_at({"metadata", "namespace"}));
  for (const auto& [other, file] : files_) {
    if (!file.unread.ok() || !file.objects.ok())
      return Status::bad_request(fmt::format("no object is deleted while {} cannot be read", other));
    if (other != name && file.identities.contains(identity)) return {};
  }
  const auto resource = client::resource_of_group_kind(client_.raw(), std::string(entry.text_at({"apiVersion"})),
                                                       std::string(entry.text_at({"kind"})));
  const Status deleted =
      !resource.ok()
          ? resource.status()
          : client_.raw().remove(
                **resource, entry.text_at({"metadata", "namespace"}), entry.text_at({"metadata", "name"}),
                {.propagation_policy = "Background", .uid = std::string(entry.text_at({"metadata", "uid"}))});
  if (deleted.ok())
    log::info("Deleted an object that its manifest has no more", {{"file", name}, {"object", identity}});
  return deleted.is(Reason::kNotFound) || deleted.is(Reason::kConflict) ? Status() : deleted;
}

Result<ManifestApplier::Progress> ManifestApplier::apply_file(const std::string& name, File& file, ConfigMap& record,
                                                              const std::stop_token& stop) {
  TRY(file.unread);
  TRY(file.objects.status());
  // An editor empties a file before it writes it, which must not delete the objects.
  if (file.objects->empty()) return Progress::kApplied;
  // A document that is cut short may be valid, and applying it would remove its other fields.
  const std::string recorded = record.data.get("lines");
  int64_t lines_before = 0;
  std::from_chars(recorded.data(), recorded.data() + recorded.size(), lines_before);
  if (file.lines < lines_before && await_settling(file.changed_at)) return Progress::kSettling;
  record.data["lines"] = std::to_string(file.lines);
  Status failure = std::ranges::any_of(*file.objects, is_helm_object) ? need_helm_() : Status();
  Value::Array entries;
  std::set<std::string, std::less<>> uids;
  for (const Value& object : *file.objects) {
    const auto stored =
        stop.stop_requested() ? Status::timeout("the server stops") : apply_object(client_.raw(), object);
    if (!stored.ok() && failure.ok())
      failure = stored.status().with_context(
          fmt::format("{} {}", object.text_at({"kind"}), object.text_at({"metadata", "name"})));
    if (stored.ok() && uids.emplace(stored->text_at({"metadata", "uid"})).second) entries.push_back(entry_of(*stored));
  }
  // An object that was not applied may be one of the record, or the successor of one.
  const bool may_delete = failure.ok();
  Progress progress = Progress::kApplied;
  const Value before = api::parse_value(record.data.get("objects")).value_or({});
  for (const Value& entry : before.is_array() ? before.as_array() : Value::Array()) {
    if (uids.contains(entry.text_at({"metadata", "uid"}))) continue;
    if (await_settling(changed_at_)) {
      progress = Progress::kSettling;
    } else if (may_delete) {
      const Status deleted = delete_left_out(name, entry);
      if (deleted.ok()) continue;
      if (failure.ok()) failure = deleted;
    }
    entries.push_back(entry);
  }
  record.data["objects"] = api::to_json(entries);
  TRY(failure);
  return progress;
}

void ManifestApplier::sync_file(const std::string& name, File& file, const std::stop_token& stop) {
  ConfigMap record = empty_record(name);
  auto stored = client_.get<ConfigMap>(record.metadata.namespace_, record.metadata.name);
  if (stored.status().is(Reason::kNotFound)) stored = client_.create(record);
  if (!stored.ok()) {
    remainder_.retries = true;
    return log::warning("A manifest cannot be applied yet", {{"file", name}, {"error", stored.status()}});
  }
  record = *stored;
  const Result<Progress> progress = apply_file(name, file, record, stop);
  Status status = progress.status();
  if (record.data != stored->data) {
    const Status recorded = client_.update(record).status();
    if (status.ok()) status = recorded;
  }
  if (status.ok()) {
    if (*progress == Progress::kSettling) return;
    events_.normal(record, "AppliedManifest", fmt::format("Applied {} objects of {}", file.objects->size(), name));
    file.applied = true;
    file.objects = std::vector<Value>();
    return;
  }
  if (file.objects.ok()) remainder_.retries = true;
  // A kind or a namespace may come from a later file, or need a moment until it is served.
  const bool may_pass = status.is(Reason::kNotFound) && file.objects.ok() && ++file.failures < 3;
  if (may_pass || stop.stop_requested() || std::exchange(file.reported, status.message()) == status.message()) return;
  log::warning("A manifest was not applied", {{"file", name}, {"error", status}});
  events_.warning(record, "ApplyManifestFailed", fmt::format("{}: {}", name, status.message()));
}

}  // namespace trireme::addons
