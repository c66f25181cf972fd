#include "kubelet/static/static_pods.h"

#include <fmt/format.h>

#include <filesystem>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/thread_name.h"
#include "kubelet/node/node_status.h"
#include "kubelet/static/manifest.h"
#include "linux/file.h"
#include "linux/folder_events.h"
#include "linux/open_writers.h"
#include "linux/read_folder.h"

namespace trireme::kubelet {
namespace {

constexpr size_t kMostManifestBytes = size_t{3} << 20;
constexpr std::chrono::seconds kMirrorRetry{2};
/// An editor removes a file for a moment, and a script may append to it in several steps.
constexpr std::chrono::seconds kManifestSettleTime{2};
constexpr std::chrono::milliseconds kUnsettledCheck{500};

/// A path that does not exist has no manifests. Any other error leaves them unknown, and so does a link
/// whose target is away.
Result<std::set<std::string>> manifest_files(const std::string& path) {
  if (std::error_code error; std::filesystem::is_regular_file(path, error)) return std::set{path};
  auto names = linux::read_folder(path);
  if (!names.status().is(Reason::kNotFound) || linux::exists(path)) TRY(names.status());
  std::set<std::string> files;
  for (const std::string& name : std::move(names).value_or({})) {
    const std::string file = fmt::format("{}/{}", path, name);
    if (!name.starts_with('.') && !name.ends_with('~') && !linux::is_directory(file)) files.insert(file);
  }
  return files;
}

std::string mirrored_uid(const api::corev1::Pod& pod) {
  return pod.metadata.annotations.get(api::corev1::kMirrorPodAnnotationKey);
}

}  // namespace

StaticPods::StaticPods(NodeServices& node, PodManager& manager)
    : node_(node), manager_(manager), saved_(node.options.root_dir, "static-manifest.json") {
  read_saved_manifests();
  read_manifests();
  thread_ = named_thread("static-pods", [this](const std::stop_token& stop) { run(stop); });
}

void StaticPods::mirror_to(client::Informer<api::corev1::Pod>& pods) {
  pods.add_handler([this](const PodPointer& before, const PodPointer& after) {
    const bool comes_or_goes =
        !before || !after || after->metadata.deletion_timestamp || before->metadata.uid != after->metadata.uid;
    if (comes_or_goes && !mirrored_uid(after ? *after : *before).empty()) wake();
  });
  {
    const std::lock_guard lock(mutex_);
    informer_ = &pods;
  }
  wake();
}

void StaticPods::wake() {
  const std::lock_guard lock(mutex_);
  nap_.request_stop();
}

void StaticPods::run(const std::stop_token& stop) {
  const std::stop_callback on_stop(stop, [this] { wake(); });
  const std::string& path = node_.options.static_pod_path;
  while (true) {
    std::unique_lock lock(mutex_);
    nap_ = std::stop_source();
    const std::stop_token awake = nap_.get_token();
    auto* const informer = informer_;
    lock.unlock();
    if (stop.stop_requested()) return;
    // Watched again in each round, because the folder may be created or replaced.
    const auto events =
        linux::FolderEvents::watch({linux::is_directory(path) ? path : path.substr(0, path.rfind('/') + 1)});
    read_manifests();
    Duration wait = informer == nullptr || sync_mirrors(*informer) ? node_.options.file_check_frequency : kMirrorRetry;
    if (has_writers_ || !changes_.empty()) wait = kUnsettledCheck;
    if (events.ok()) {
      (*events)->wait(wait, awake);
    } else {
      node_.clock->sleep_for(wait, awake);
    }
  }
}

void StaticPods::complain(const std::string& subject, const Status& problem) {
  if (problem.ok()) {
    problems_.erase(subject);
  } else if (std::exchange(problems_[subject], problem.message()) != problem.message()) {
    log::warning("Problem with a static pod", {{"subject", subject}, {"error", problem}});
    node_.events->warning(node_reference(node_.options.node_name), "InvalidStaticPod",
                          fmt::format("{}: {}", subject, problem.message()));
  }
}

StaticPods::PodPointer StaticPods::settled(const std::string& file, const PodPointer& found) {
  const Change seen{found ? found->metadata.uid : "", node_.clock->monotonic()};
  if (const PodPointer& running = by_file_[file]; running && running->metadata.uid != seen.uid) {
    Change& change = changes_.try_emplace(file, seen).first->second;
    if (change.uid != seen.uid) change = seen;
    if (seen.since - change.since < kManifestSettleTime) return running;
  }
  changes_.erase(file);
  return found;
}

void StaticPods::read_saved_manifests() {
  std::map<std::string, int64_t> newest;  // By file, because a replaced pod may still have been ending.
  for (const auto& [uid, saved] : saved_.read_all()) {
    const std::string file(saved.text_at({"file"}));
    auto pod = parse_static_pod(saved.text_at({"text"}), file, node_.options.node_name);
    if (!pod.ok() || integer_of(saved, "time") < newest[file]) continue;
    newest[file] = integer_of(saved, "time");
    earlier_[file] = std::make_shared<const api::corev1::Pod>(std::move(*pod));
  }
}

void StaticPods::save_manifest(const api::corev1::Pod& pod, const std::string& file, const std::string& text) {
  const int64_t now = api::Time(node_.clock->now()).unix_seconds();
  if (const Status saved =
          saved_.write(pod.metadata.uid, api::Value::Map{{"file", file}, {"text", text}, {"time", now}});
      !saved.ok())
    log::warning("Cannot save a copy of a static pod's manifest", {{"file", file}, {"error", saved}});
}

void StaticPods::read_manifests() {
  const auto listed = manifest_files(node_.options.static_pod_path);
  complain("staticPodPath", listed.status());
  if (!listed.ok()) return manager_.set_knows_static_pods(false);
  is_listed_ = true;
  std::map<std::string, PodPointer> earlier = std::exchange(earlier_, {});
  std::map<std::string, std::pair<std::string, std::string>> sources;  // By uid: the file and its text.
  std::set<std::string> files = *listed;
  for (const auto& [file, pod] : by_file_) files.insert(file);
  std::map<std::string, PodPointer> by_file, wanted;
  bool knows_all = true;
  has_writers_ = false;
  for (const std::string& file : files) {
    PodPointer pod = by_file_[file] ? by_file_[file] : earlier[file];
    Status problem;
    if (!listed->contains(file)) {
      pod = nullptr;
    } else if (linux::open_for_writing(file) == linux::OpenForWriting::kYes) {
      has_writers_ = true;
      knows_all = false;
    } else if (const auto text = linux::read_file(file, kMostManifestBytes); !text.ok()) {
      problem = text.status();
      knows_all = false;
    } else if (auto parsed = parse_static_pod(*text, file, node_.options.node_name); !parsed.ok()) {
      problem = parsed.status();
    } else {
      pod = std::make_shared<const api::corev1::Pod>(std::move(*parsed));
      sources[pod->metadata.uid] = {file, *text};
    }
    pod = settled(file, pod);
    if (pod) by_file[file] = pod;
    if (pod && !wanted.emplace(client::key_of(pod->metadata), pod).second && changes_.empty()) {
      problem = Status::bad_request(fmt::format("ignored, because an earlier file defines pod {}", pod->metadata.name));
    }
    complain(file, problem);
  }
  for (const auto& [key, pod] : running_) {
    if (!wanted.contains(key)) manager_.on_pod(pod, nullptr);
  }
  for (auto entry = wanted.begin(); entry != wanted.end();) {
    const PodPointer before = running_[entry->first];
    const bool is_new = !before || before->metadata.uid != entry->second->metadata.uid;
    // A manifest that was taken away and put back has the uid of a pod that is still ending.
    if (is_new && manager_.find_uid(entry->second->metadata.uid)) {
      if (before) manager_.on_pod(before, nullptr);
      entry = wanted.erase(entry);
      node_.clock->sleep_for(std::chrono::milliseconds(200), {});
      wake();
      continue;
    }
    if (is_new) manager_.on_pod(before, entry->second);
    // After the pod has its worker, because its folder would count as a leftover before.
    if (const auto source = sources.find(entry->second->metadata.uid); is_new && source != sources.end())
      save_manifest(*entry->second, source->second.first, source->second.second);
    ++entry;
  }
  by_file_ = std::move(by_file);
  running_ = std::move(wanted);
  manager_.set_knows_static_pods(knows_all);
}

bool StaticPods::sync_mirrors(client::Informer<api::corev1::Pod>& pods) {
  if (!is_listed_) return false;
  bool complete = true;
  for (const PodPointer& mirror : pods.list()) {
    if (mirrored_uid(*mirror).empty()) continue;
    const auto pod = running_.find(client::key_of(mirror->metadata));
    const bool is_current = pod != running_.end() && pod->second->metadata.uid == mirrored_uid(*mirror);
    if (is_current && !mirror->metadata.deletion_timestamp) continue;
    // The mirror of a pod that is being stopped stays as terminating, which takes it out of its Services.
    const auto worker = is_current ? nullptr : manager_.find_uid(mirrored_uid(*mirror));
    const bool is_stopping = worker && !worker->has_ended();
    complete = complete && !is_stopping;
    if (is_stopping && mirror->metadata.deletion_timestamp) continue;
    const Status removed = node_.client->remove<api::corev1::Pod>(
        mirror->metadata.namespace_, mirror->metadata.name,
        {.grace_period_seconds = is_stopping ? std::nullopt : std::optional<int64_t>(0), .uid = mirror->metadata.uid});
    complete = complete && removed.ok();
  }
  const auto node = node_.own_node->get("", node_.options.node_name);
  for (const auto& [key, pod] : running_) {
    const PodPointer mirror = pods.get(key);
    const auto worker = manager_.find_uid(pod->metadata.uid);
    if (worker) worker->set_mirror(mirror && mirrored_uid(*mirror) == pod->metadata.uid ? mirror : nullptr);
    if (mirror) continue;
    const Status created = node ? node_.client->create(mirror_of(*pod, *node)).status() : Status();
    if (!created.is(Reason::kAlreadyExists)) complain("mirror pod " + key, created);
    complete = complete && node && created.ok();
  }
  return complete;
}

}  // namespace trireme::kubelet
