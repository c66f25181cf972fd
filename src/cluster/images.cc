#include "cluster/images.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>

#include "base/text.h"
#include "base/wait_until.h"
#include "config/folder_marker.h"
#include "host/account.h"
#include "kubelet/images/image_folder.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::cluster {
namespace {

using Names = std::vector<std::string>;

Names loaded_archives(const State& state) {
  Names names = linux::list_dir(state.images_folder());
  std::erase_if(names, [](const std::string& name) { return !name.starts_with(kLoadedArchivePrefix); });
  return names;
}

Status run_into_file(Names command, const std::string& file, bool has_input = false) {
  command.insert(command.begin(), {"sh", "-c", R"(exec "$@" >"$0")", file});
  return linux::run_program(command, {.interactive = has_input, .quote_arguments = false}).status();
}

Status save_from_engine(const std::string& image, const std::string& file) {
  const host::Account caller = host::Account::of_caller();
  Names failures;
  for (const std::string engine : {"docker", "podman"}) {
    if (!linux::find_program(engine)) continue;
    std::vector<Names> commands = {{engine, "save", "--", image}};
    // A rootless engine has images for each user.
    if (caller.uid != ::geteuid()) {
      commands.insert(commands.begin(),
                      {"runuser", "-u", caller.name, "--", "env", "--chdir=/",
                       fmt::format("XDG_RUNTIME_DIR=/run/user/{}", caller.uid), engine, "save", "--", image});
    }
    Status saved;
    for (const Names& command : commands) {
      if (saved = run_into_file(command, file); saved.ok()) return {};
    }
    failures.push_back(engine + saved.message().substr(saved.message().find(':')));
  }
  if (failures.empty()) failures = {"neither docker nor podman is installed"};
  return Status::not_found(
      fmt::format("\"{}\" is no file, and no local image:\n  {}", image, join_texts(failures, "\n  ")));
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
  wait_until([&] { return has_ended() || folder.node_pid(node) == 0; }, std::chrono::minutes(30));
  if (has_ended()) return outcome();
  return Status::unavailable(
      fmt::format("{} has not imported the images; `trireme cluster logs` shows its log", node.name));
}

Status remove_archive(const State& state, const Spec& spec, const std::string& archive) {
  for (const NodeSpec& node : spec.nodes)
    TRY(linux::remove_tree(state.data_folder(node).images_folder() + "/" + archive));
  return linux::remove_tree(state.images_folder() + "/" + archive);
}

/// Removes the archives of which `images` has later builds.
Status remove_replaced(const State& state, const Spec& spec, const NodeSpec& node, const std::string& archive,
                       const Names& images) {
  for (const std::string& other : loaded_archives(state)) {
    const auto names = kubelet::ImageFolder::outcome(state.data_folder(node).images_folder(), other);
    const auto is_replaced = [&](const std::string& name) { return std::ranges::count(images, name) > 0; };
    if (other != archive && names.ok() && std::ranges::all_of(*names, is_replaced))
      TRY(remove_archive(state, spec, other));
  }
  return {};
}

}  // namespace

Status link_loaded_images(const State& state, const NodeSpec& node) {
  const std::string folder = state.data_folder(node).images_folder();
  for (const std::string& archive : loaded_archives(state)) {
    const std::string link = fmt::format("{}/{}", folder, archive);
    if (linux::exists(link)) continue;
    TRY(linux::make_dirs(state.node_root(node) + "/var/lib"));
    TRY(config::claim_data_folder(state.data_folder(node).data_dir));
    TRY(linux::make_dirs(folder));
    // The kubelet notices a rename, but no link.
    const std::string hidden = folder + "/.linked";
    ::unlink(hidden.c_str());
    if (::link(fmt::format("{}/{}", state.images_folder(), archive).c_str(), hidden.c_str()) != 0 ||
        ::rename(hidden.c_str(), link.c_str()) != 0)
      return linux::errno_status("link", link, errno);
  }
  return {};
}

void await_loaded_images(const Folder& folder, const NodeSpec& node) {
  for (const std::string& archive : loaded_archives(folder.state())) {
    if (const Status imported = await_archive(folder, node, archive).status(); !imported.ok())
      fmt::print(stderr, "Warning: {} lacks the images of {}: {}\n", node.name, archive, imported.message());
  }
}

Result<Names> load_images(const Folder& folder, const Spec& spec, const std::string& source) {
  const State state = folder.state();
  std::vector<const NodeSpec*> running;
  for (const NodeSpec& node : spec.nodes) {
    if (!spec.no_node && folder.node_pid(node) != 0) running.push_back(&node);
  }
  if (running.empty()) return Status::unavailable(fmt::format("no node of the cluster \"{}\" runs", folder.name));
  TRY(linux::make_dirs(state.images_folder(), 0700));
  const std::string copy = state.images_folder() + "/.incoming";
  const Status copied = source == "-" || linux::exists(source)
                            ? run_into_file({"cat", "--", source}, copy, source == "-")
                            : save_from_engine(source, copy);
  if (!copied.ok()) {
    ::unlink(copy.c_str());
    return copied;
  }
  // A new node imports in the order of these names, so the latest build comes last.
  const std::string archive = fmt::format("{}{}{}", kLoadedArchivePrefix,
                                          real_clock()->now().time_since_epoch().count(), extension_by_content(copy));
  TRY(linux::move_durably(copy, state.images_folder() + "/" + archive));
  for (const NodeSpec* node : running) TRY(link_loaded_images(state, *node));
  Result<Names> images = Names();
  for (const NodeSpec* node : running) {
    if (images = await_archive(folder, *node, archive); images.ok()) continue;
    TRY(remove_archive(state, spec, archive));
    return images.status().with_context(source);
  }
  TRY(remove_replaced(state, spec, *running.front(), archive, *images));
  return images;
}

}  // namespace trireme::cluster
