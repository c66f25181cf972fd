#include "cluster/images.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "cluster/contexts.h"
#include "cluster/node_runtime.h"
#include "cluster/old_builds.h"
#include "cluster/preflight.h"
#include "config/folder_marker.h"
#include "kubelet/images/archive_name.h"
#include "kubelet/images/image_folder.h"
#include "kubelet/images/image_name.h"
#include "linux/file.h"
#include "linux/write_all.h"

namespace trireme::cluster {
namespace {

using Names = std::vector<std::string>;

/// The process id of a load follows.
constexpr std::string_view kIncomingPrefix = ".incoming-";

Names archives_in(const std::string& folder) {
  Names names = linux::list_dir(folder);
  std::erase_if(names, [](const std::string& name) { return !name.starts_with(kLoadedArchivePrefix); });
  return names;
}

uint64_t size_of_file(const std::string& file) {
  struct stat info {};
  return ::stat(file.c_str(), &info) == 0 ? static_cast<uint64_t>(info.st_size) : 0;
}

std::string full_image_name(const std::string& image) {
  auto name = kubelet::parse_image_name(image);
  if (!name.ok()) return image;
  if (!name->digest.empty()) name->tag.clear();  // The runtime ignores the tag then.
  return name->to_string();
}

/// Those of `names`, or all that run.
Result<std::vector<NodeSpec>> running_nodes(const Folder& folder, Spec spec, const Names& names = {}) {
  for (const std::string& name : names) {
    TRY_ASSIGN(const NodeSpec* node, spec.find_node(name));
    if (folder.node_pid(*node) == 0) return Status::unavailable(name + " does not run");
  }
  std::erase_if(spec.nodes, [&](const NodeSpec& node) {
    return spec.no_node || folder.node_pid(node) == 0 || (!names.empty() && std::ranges::count(names, node.name) == 0);
  });
  if (spec.nodes.empty()) return Status::unavailable(fmt::format("no node of the cluster \"{}\" runs", folder.name));
  return std::move(spec.nodes);
}

void remove_copies_of_killed_loads(const State& state) {
  for (const std::string& name : linux::list_dir(state.images_folder())) {
    if (name.starts_with(kIncomingPrefix) && !linux::exists("/proc/" + name.substr(kIncomingPrefix.size())))
      static_cast<void>(linux::remove_tree(state.images_folder() + "/" + name));
  }
}

Status receive_archive(const ImageLoad& load, const std::string& copy) {
  const Descriptor file(::open(copy.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!file.valid()) return linux::errno_status("create", copy, errno);
  TRY(linux::read_pieces(load.input, [&](std::string_view piece) {
    TRY(check_disk_space(piece.size()));  // An endless input must not fill the disk of the cluster's store.
    return linux::write_all(file.get(), copy, piece);
  }));
  if (size_of_file(copy) == 0) return Status::bad_request("the archive is empty");
  const std::string name = full_image_name(load.name);
  if (!name.empty() && ::fsetxattr(file.get(), kubelet::kArchiveNameAttribute, name.data(), name.size(), 0) != 0)
    return linux::errno_status("set an extended attribute of", copy, errno);
  return {};
}

Status link_archive(const State& state, const NodeSpec& node, const std::string& file, const std::string& archive) {
  const std::string folder = state.data_folder(node).images_folder();
  const std::string link = fmt::format("{}/{}", folder, archive);
  if (linux::exists(link)) return {};
  TRY(linux::make_dirs(state.node_root(node) + "/var/lib"));
  TRY(config::claim_data_folder(state.data_folder(node).data_dir));
  TRY(linux::make_dirs(folder));
  // The kubelet notices a rename, but no link.
  const std::string hidden = folder + "/.linked";
  ::unlink(hidden.c_str());
  if (::link(file.c_str(), hidden.c_str()) != 0 || ::rename(hidden.c_str(), link.c_str()) != 0)
    return linux::errno_status("link", link, errno);
  return {};
}

/// The kubelet chooses the way to unpack an archive by this.
std::string_view extension_by_content(const std::string& file) {
  std::string head(4, '\0');
  std::ifstream(file, std::ios::binary).read(head.data(), std::ssize(head));
  if (head.starts_with("\x1f\x8b")) return ".tar.gz";
  return head == "\x28\xb5\x2f\xfd" ? ".tar.zst" : head == "\xfd\x37\x7a\x58" ? ".tar.xz" : ".tar";
}

Result<Names> await_archive(const Folder& folder, const NodeSpec& node, const std::string& archive) {
  const auto outcome = [&] {
    return kubelet::ImageFolder::outcome(folder.state().data_folder(node).images_folder(), archive);
  };
  const auto has_ended = [&] { return !outcome().status().is(Reason::kNotFound); };
  // On a full disk the kubelet cannot record its failure.
  wait_until([&] { return has_ended() || folder.node_pid(node) == 0 || free_disk_space() == 0; },
             std::chrono::minutes(30));
  if (has_ended()) return outcome();
  TRY(check_disk_space());
  return Status::unavailable(
      fmt::format("{} has not imported the images; `trireme cluster logs` shows its log", node.name));
}

Status remove_archive(const State& state, const Spec& spec, const std::string& archive) {
  for (const NodeSpec& node : spec.nodes)
    TRY(linux::remove_tree(state.data_folder(node).images_folder() + "/" + archive));
  return linux::remove_tree(state.images_folder() + "/" + archive);
}

/// The archives that a node has imported, in the order of their loading.
std::vector<LoadedArchive> imported_archives(const State& state, const Spec& spec) {
  std::map<std::string, LoadedArchive> by_name;
  for (const NodeSpec& node : spec.nodes) {
    const std::string folder = state.data_folder(node).images_folder();
    for (const std::string& name : archives_in(folder)) {
      const auto images = kubelet::ImageFolder::outcome(folder, name);
      if (!images.ok()) continue;
      by_name.insert(
          {name, {name, size_of_file(fmt::format("{}/{}", folder, name)), {images->begin(), images->end()}}});
      if (!linux::exists(state.images_folder() + "/" + name)) by_name[name].nodes.insert(node.name);
    }
  }
  std::vector<LoadedArchive> archives;
  archives.reserve(by_name.size());
  for (auto& [name, archive] : by_name) archives.push_back(std::move(archive));
  return archives;
}

/// Lists the images that were unloaded while the node was stopped, one on a line.
std::string unloaded_images_file(const State& state, const NodeSpec& node) {
  return state.node_root(node) + "/unloaded-images";
}

/// Returns the images that no archive has.
std::set<std::string> without_loaded(std::set<std::string> images, const State& state, const Spec& spec) {
  for (const LoadedArchive& kept : imported_archives(state, spec))
    std::erase_if(images, [&](const std::string& image) { return kept.images.contains(image); });
  return images;
}

Status remove_from_runtimes(const State& state, const std::vector<NodeSpec>& nodes,
                            const std::set<std::string>& images) {
  // All are open at once, because gRPC would take a reused descriptor's path for the same server.
  std::vector<NodeRuntime> runtimes;
  for (const NodeSpec& node : nodes) {
    if (auto runtime = NodeRuntime::of(state, node); runtime.ok()) runtimes.push_back(*std::move(runtime));
  }
  for (const NodeRuntime& runtime : runtimes) {
    for (const std::string& image : images) TRY(runtime.untag(image));
    TRY(runtime.remove_nameless_images());
  }
  return {};
}

/// Removes the archives, and from the nodes the images that no other archive has. Returns those images.
Result<Names> discard_archives(const Folder& folder, const Spec& spec, const std::vector<LoadedArchive>& archives) {
  const State state = folder.state();
  std::set<std::string> images;
  for (const LoadedArchive& archive : archives) {
    TRY(remove_archive(state, spec, archive.name));
    images.insert(archive.images.begin(), archive.images.end());
  }
  images = without_loaded(std::move(images), state, spec);
  TRY(remove_from_runtimes(state, running_nodes(folder, spec).value_or({}), images));
  for (const NodeSpec& node : spec.nodes) {
    if (folder.node_pid(node) != 0) continue;
    const std::string file = unloaded_images_file(state, node);
    TRY(linux::replace_file(file,
                            fmt::format("{}{}\n", linux::read_file(file).value_or(""), join_texts(images, "\n"))));
  }
  return Names(images.begin(), images.end());
}

/// The images of pods, and of the workloads that may have no pod at the moment.
Result<std::set<std::string>> images_in_use(const State& state, const Spec& spec) {
  TRY_ASSIGN(client::Client admin, admin_client(state, spec));
  std::set<std::string> images;
  const auto add = [&](const api::corev1::PodSpec& pod) {
    for (const auto& container : pod.containers) images.insert(full_image_name(container.image));
    for (const auto& container : pod.init_containers) images.insert(full_image_name(container.image));
  };
  TRY_ASSIGN(const auto pods, (admin.list<api::corev1::Pod, api::corev1::PodList>("")));
  for (const auto& pod : pods.items) add(pod.spec);
  TRY_ASSIGN(const auto deployments, (admin.list<api::appsv1::Deployment, api::appsv1::DeploymentList>("")));
  for (const auto& deployment : deployments.items) add(deployment.spec.template_.spec);
  TRY_ASSIGN(const auto jobs, (admin.list<api::batchv1::CronJob, api::batchv1::CronJobList>("")));
  for (const auto& job : jobs.items) add(job.spec.job_template.spec.template_.spec);
  return images;
}

Status remove_old_builds(const Folder& folder, const Spec& spec) {
  const std::vector<LoadedArchive> archives = imported_archives(folder.state(), spec);
  const uint64_t budget = std::min(uint64_t{2} << 30, free_disk_space() / 20);
  if (choose_old_builds(archives, {}, budget).empty()) return {};
  TRY_ASSIGN(const auto in_use, images_in_use(folder.state(), spec));
  TRY_ASSIGN(const Names removed, discard_archives(folder, spec, choose_old_builds(archives, in_use, budget)));
  for (const std::string& image : removed) fmt::print(stderr, "Removed the old build {}\n", image);
  return {};
}

Result<Names> import_archive(const Folder& folder, const std::vector<NodeSpec>& nodes, const std::string& copy,
                             const std::string& archive) {
  TRY(check_disk_space(size_of_file(copy) * 2 * nodes.size()));  // containerd stores the layers, and unpacks them.
  ::utimensat(AT_FDCWD, copy.c_str(), nullptr, 0);               // The kubelet tells the latest build by this time.
  for (const NodeSpec& node : nodes) TRY(link_archive(folder.state(), node, copy, archive));
  Names images;
  for (const NodeSpec& node : nodes) {
    TRY_ASSIGN(images, await_archive(folder, node, archive));
  }
  return images;
}

/// Loads receive their archives at the same time, and then take turns, so that all nodes have the same latest build.
Result<Names> load_through(const std::string& copy, const Folder& folder, const Spec& spec, const ImageLoad& load) {
  const State state = folder.state();
  TRY_ASSIGN(const std::vector<NodeSpec> nodes, running_nodes(folder, spec, load.nodes));
  TRY(check_disk_space());
  TRY(linux::make_dirs(state.images_folder(), 0700));
  TRY(receive_archive(load, copy).with_context(load.source));
  TRY_ASSIGN(const Descriptor turn, lock_path(state.images_folder(), Sharing::kExclusive, "the nodes' images"));
  // A new node imports in the order of these names, so the latest build comes last.
  const std::string archive = fmt::format("{}{}{}", kLoadedArchivePrefix,
                                          real_clock()->now().time_since_epoch().count(), extension_by_content(copy));
  Result<Names> images = import_archive(folder, nodes, copy, archive);
  if (!images.ok()) {
    TRY(remove_archive(state, spec, archive));
    if (images.status().message().ends_with("might be filtered out"))
      return Status::bad_request(load.source +
                                 " has no image for this machine's architecture; build it without --platform");
    return images.status().with_context(load.source);
  }
  if (load.nodes.empty()) TRY(linux::move_durably(copy, state.images_folder() + "/" + archive));
  if (const Status removed = remove_old_builds(folder, spec); !removed.ok())
    fmt::print(stderr, "Warning: old builds were not removed: {}\n", removed.message());
  return images;
}

}  // namespace

Status remove_unloaded_images(const Folder& folder, const Spec& spec) {
  const State state = folder.state();
  std::vector<NodeSpec> nodes;
  std::set<std::string> images;
  for (const NodeSpec& node : running_nodes(folder, spec).value_or({})) {
    const auto lines = linux::read_file(unloaded_images_file(state, node));
    if (!lines.ok()) continue;
    nodes.push_back(node);
    for (const std::string_view image : split_list(*lines, '\n')) images.emplace(image);
  }
  TRY(remove_from_runtimes(state, nodes, without_loaded(std::move(images), state, spec)));
  for (const NodeSpec& node : nodes) TRY(linux::remove_tree(unloaded_images_file(state, node)));
  return {};
}

Status link_loaded_images(const State& state, const NodeSpec& node) {
  for (const std::string& archive : archives_in(state.images_folder()))
    TRY(link_archive(state, node, state.images_folder() + "/" + archive, archive));
  return {};
}

void await_loaded_images(const Folder& folder, const NodeSpec& node) {
  for (const std::string& archive : archives_in(folder.state().images_folder())) {
    if (const Status imported = await_archive(folder, node, archive).status(); !imported.ok())
      fmt::print(stderr, "Warning: {} lacks the images of {}: {}\n", node.name, archive, imported.message());
  }
}

Result<Names> load_images(const Folder& folder, const Spec& spec, const ImageLoad& load) {
  remove_copies_of_killed_loads(folder.state());
  const std::string copy = fmt::format("{}/{}{}", folder.state().images_folder(), kIncomingPrefix, ::getpid());
  Result<Names> images = load_through(copy, folder, spec, load);
  ::unlink(copy.c_str());
  return images;
}

Result<Names> unload_images(const Folder& folder, const Spec& spec, const Names& images) {
  TRY(running_nodes(folder, spec).status());
  const std::vector<LoadedArchive> archives = imported_archives(folder.state(), spec);
  std::vector<LoadedArchive> chosen;
  for (const std::string& image : images) {
    const auto has_image = [&](const LoadedArchive& archive) {
      return archive.images.contains(full_image_name(image));
    };
    if (std::ranges::none_of(archives, has_image))
      return Status::not_found(fmt::format("the cluster has no loaded image \"{}\"", image));
    std::ranges::copy_if(archives, std::back_inserter(chosen), has_image);
  }
  return discard_archives(folder, spec, chosen);
}

}  // namespace trireme::cluster
