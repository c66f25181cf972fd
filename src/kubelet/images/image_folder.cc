#include "kubelet/images/image_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <set>
#include <sstream>
#include <utility>

#include "base/cut_off.h"
#include "base/log.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "kubelet/images/archive_name.h"
#include "linux/file.h"
#include "linux/open_writers.h"
#include "linux/process.h"

namespace trireme::kubelet {
namespace {

constexpr std::string_view kRecord = "/.imported";
constexpr std::string_view kFailures = "/.failed";  // A line for each archive: its name, a slash, the error.
constexpr std::string_view kUnpacked = "/.unpacked.tar";
constexpr auto kRuntimePatience = std::chrono::seconds(10);

bool is_compressed(std::string_view name) {
  return std::ranges::any_of(std::initializer_list<std::string_view>{".tar.gz", ".tgz", ".tar.zst", ".tar.xz"},
                             [&](std::string_view end) { return name.ends_with(end); });
}

bool is_archive(std::string_view name) {
  return !name.starts_with('.') && (name.ends_with(".tar") || is_compressed(name));
}

/// Waits until the runtime is as it will soon be.
void eventually(const std::function<bool()>& condition) {
  wait_until([&] { return condition() || is_cut_off(); }, kRuntimePatience);
}

/// containerd names the folder of its images after the snapshotter.
std::optional<std::string> snapshotter_of(const std::string& endpoint) {
  constexpr std::string_view kPrefix = "/io.containerd.snapshotter.v1.";
  for (const cri::FilesystemUsage& each : cri::grpc_runtime(endpoint)->image_filesystems().value_or({})) {
    if (const size_t at = each.mountpoint.rfind(kPrefix); at != std::string::npos)
      return each.mountpoint.substr(at + kPrefix.size());
  }
  return std::nullopt;
}

std::set<std::string> words_of(const std::string& text) {
  std::istringstream stream(text);
  std::set<std::string> words;
  for (std::string word; stream >> word;) words.insert(std::move(word));
  return words;
}

}  // namespace

Result<std::string> run_ctr(std::string_view endpoint, const char* command, std::vector<std::string> words) {
  if (endpoint.starts_with("unix://")) endpoint.remove_prefix(std::string_view("unix://").size());
  words.insert(words.begin(), {"ctr", "--address", std::string(endpoint), "--namespace", "k8s.io", command});
  return linux::run_program(words);
}

ImageFolder::ImageFolder(std::string folder, std::shared_ptr<cri::Runtime> runtime, Import import, Unpin unpin)
    : folder_(std::move(folder)), runtime_(std::move(runtime)), import_(std::move(import)), unpin_(std::move(unpin)) {}

Result<std::vector<std::string>> ImageFolder::outcome(const std::string& folder, const std::string& name) {
  if (auto record = read_record(folder); record.contains(name)) return std::move(record[name].images);
  const std::string failures = linux::read_file(folder + std::string(kFailures)).value_or("");
  for (const std::string_view line : split_list(failures, '\n')) {
    if (line.starts_with(name + "/")) return Status::bad_request(std::string(line.substr(name.size() + 1)));
  }
  return Status::not_found(name + " has not been imported yet");
}

void ImageFolder::start() {
  Status made = linux::make_dirs(folder_);
  if (made.ok()) {
    {
      const std::lock_guard lock(mutex_);
      archives_ = read_record(folder_);
    }
    auto additions = linux::FinishedFiles::watch(folder_, [this](const std::string& name) { import_archive(name); });
    made = additions.status();
    if (made.ok()) additions_ = std::move(*additions);
  }
  if (!made.ok()) log::error("Images that are added to the folder are not imported", {{"error", made}});
  // A runtime that has just started does not know its images yet.
  eventually([&] { return runtime_->list_images().ok(); });
  {
    const std::lock_guard importing(importing_);
    unpin_dropped({});
  }
  for (const std::string& name : linux::list_dir(folder_)) import_archive(name);
}

void ImageFolder::import_new_archives() {
  for (const std::string& name : linux::list_dir(folder_)) {
    if (!is_archive(name)) continue;
    const auto now = look_at(name);
    if (!now.ok()) continue;
    const auto is_in = [&](const std::map<std::string, Archive>& known) {
      const std::lock_guard lock(mutex_);
      return known.contains(name) && known.at(name).same_file(*now);
    };
    if (is_in(archives_) || is_in(failed_)) continue;
    if (linux::open_for_writing(folder_ + "/" + name) != linux::OpenForWriting::kYes) import_archive(name);
  }
}

/// Unpins `images` and those of removed archives, unless another archive has them.
void ImageFolder::unpin_dropped(std::vector<std::string> images) {
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(archives_, [&](const auto& each) {
      if (linux::exists(folder_ + "/" + each.first)) return false;
      images.insert(images.end(), each.second.images.begin(), each.second.images.end());
      return true;
    });
    if (images.empty()) return;
    for (const auto& [name, archive] : archives_) {
      for (const std::string& image : archive.images) std::erase(images, image);
    }
    write_record_locked();
  }
  for (const std::string& image : images) {
    if (const Status done = unpin_ && runtime_has({image}) ? unpin_(image) : Status(); !done.ok())
      log::warning("Cannot unpin an image that no archive has", {{"image", image}, {"error", done}});
  }
}

bool ImageFolder::provides(const std::string& image) {
  import_new_archives();
  std::string name;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [file, archive] : archives_) {
      const bool is_later = name.empty() || archive.modified > archives_[name].modified;
      if (is_later && std::ranges::count(archive.images, image) > 0 && linux::exists(folder_ + "/" + file)) name = file;
    }
  }
  if (name.empty()) return false;
  if (!is_imported(name)) import_archive(name);
  return true;
}

bool ImageFolder::is_imported(const std::string& name) {
  const auto now = look_at(name);
  std::vector<std::string> images;
  {
    const std::lock_guard lock(mutex_);
    const auto before = archives_.find(name);
    if (!now.ok() || before == archives_.end() || !before->second.same_file(*now)) return false;
    images = before->second.images;
  }
  return runtime_has(images);
}

void ImageFolder::import_archive(const std::string& name) {
  if (!is_archive(name)) return;
  const std::lock_guard importing(importing_);
  auto archive = look_at(name);
  if (!archive.ok() || is_imported(name)) return;  // or it was removed meanwhile
  const std::string path = folder_ + "/" + name;
  log::info("Importing images", {{"archive", path}});
  auto images = import_(path);
  if (!images.ok()) {
    log::error("The archive's images were not imported", {{"archive", path}, {"error", images.status()}});
    archive->error = replace_all(images.status().message(), "\n", " ");
    const std::lock_guard lock(mutex_);
    failed_[name] = std::move(*archive);
    write_record_locked();
    return;
  }
  archive->images = std::move(*images);
  // containerd's CRI part learns of an import by an event.
  eventually([&] { return runtime_has(archive->images); });
  log::info("Images imported", {{"archive", path}, {"images", join_texts(archive->images, ", ")}});
  {
    const std::lock_guard lock(mutex_);
    std::swap(archives_[name], *archive);
    failed_.erase(name);
    write_record_locked();
  }
  unpin_dropped(std::move(archive->images));
}

bool ImageFolder::runtime_has(const std::vector<std::string>& images) const {
  return std::ranges::all_of(images, [&](const std::string& image) { return runtime_->image_status(image).ok(); });
}

Result<ImageFolder::Archive> ImageFolder::look_at(const std::string& name) const {
  struct stat info {};
  const std::string path = folder_ + "/" + name;
  if (::stat(path.c_str(), &info) != 0) return linux::errno_status("look at", path, errno);
  constexpr int64_t kNanoseconds = 1'000'000'000;
  return Archive{static_cast<uint64_t>(info.st_size), info.st_mtim.tv_sec * kNanoseconds + info.st_mtim.tv_nsec, {}};
}

// A line for each archive: size, time of the last change, images with commas between them, name of the file.
std::map<std::string, ImageFolder::Archive> ImageFolder::read_record(const std::string& folder) {
  const std::string text = linux::read_file(folder + std::string(kRecord)).value_or("");
  std::map<std::string, Archive> archives;
  for (const std::string_view line : split_list(text, '\n')) {
    std::istringstream fields{std::string(line)};
    Archive archive;
    std::string images;
    std::string name;
    if (!(fields >> archive.size >> archive.modified >> images) || !std::getline(fields >> std::ws, name)) continue;
    for (const std::string_view image : split_list(images)) archive.images.emplace_back(image);
    archives[name] = std::move(archive);
  }
  return archives;
}

void ImageFolder::write_record_locked() const {
  std::string text;
  for (const auto& [name, archive] : archives_) {
    if (archive.images.empty() || !linux::exists(folder_ + "/" + name)) continue;
    text += fmt::format("{} {} {} {}\n", archive.size, archive.modified, join_texts(archive.images, ","), name);
  }
  const Status written = linux::replace_file(folder_ + std::string(kRecord), text, 0644);
  if (!written.ok()) log::warning("Archives will be imported again at the next start", {{"error", written}});
  std::string failures;
  for (const auto& [name, archive] : failed_) failures += fmt::format("{}/{}\n", name, archive.error);
  const std::string file = folder_ + std::string(kFailures);
  static_cast<void>(failures.empty() ? linux::remove_tree(file) : linux::update_file(file, failures, 0644));
}

ImageFolder::Import containerd_import(const std::string& endpoint, Decompress decompress) {
  return [endpoint, decompress](const std::string& archive) -> Result<std::vector<std::string>> {
    const auto ctr = [&](std::vector<std::string> words) { return run_ctr(endpoint, "images", std::move(words)); };
    std::string tar = archive;
    if (is_compressed(archive) && decompress != nullptr) {
      tar = archive.substr(0, archive.rfind('/')) + std::string(kUnpacked);
      if (const Status unpacked = decompress(archive, tar); !unpacked.ok()) {
        ::unlink(tar.c_str());
        return unpacked.with_context("cannot decompress it");
      }
    }
    std::vector<std::string> command = {"import"};
    // Without --local, containerd 2 prints a progress display that shortens names and drops their hyphens.
    static const bool kHasLocal = ctr({"import", "--help"}).value_or("").contains("--local");
    if (kHasLocal) command.emplace_back("--local");
    // ctr's own default is overlayfs, whichever snapshotter the runtime uses for pods.
    if (const auto snapshotter = snapshotter_of(endpoint)) command.push_back("--snapshotter=" + *snapshotter);
    std::string name(1024, '\0');
    if (const ssize_t size = ::getxattr(archive.c_str(), kArchiveNameAttribute, name.data(), name.size()); size > 0)
      command.push_back("--index-name=" + name.substr(0, static_cast<size_t>(size)));
    command.push_back(tar);
    const auto report = ctr(std::move(command));
    if (tar != archive) ::unlink(tar.c_str());
    TRY(report.status());
    // Releases of ctr report differently, but all name the images.
    TRY_ASSIGN(const std::string known, ctr({"list", "--quiet"}));
    const std::set<std::string> reported = words_of(*report);
    std::vector<std::string> images;
    for (const std::string& image : words_of(known)) {
      if (!reported.contains(image)) continue;
      images.push_back(image);
      // Newer releases' collections of unused images leave it then.
      TRY(ctr({"label", image, "io.cri-containerd.pinned=pinned"}).status());
    }
    if (images.empty()) return Status::bad_request("no image in it has a name; `docker save NAME` writes one");
    return images;
  };
}

Status unpin_containerd_image(const std::string& endpoint, const std::string& image) {
  return run_ctr(endpoint, "images", {"label", image, "io.cri-containerd.pinned="}).status();
}

Status release_containerd_leases(const std::string& endpoint) {
  TRY_ASSIGN(const std::string leases,
             run_ctr(endpoint, "leases", {"list", "--quiet", R"(labels."containerd.io/gc.expire")"}));
  for (const std::string& lease : words_of(leases)) {
    TRY(run_ctr(endpoint, "leases", {"delete", "--sync", "--", lease}).status());
  }
  return {};
}

}  // namespace trireme::kubelet
