#include "kubelet/images/image_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <set>
#include <sstream>
#include <thread>
#include <utility>

#include "base/cut_off.h"
#include "base/log.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::kubelet {
namespace {

constexpr std::string_view kRecord = "/.imported";
constexpr std::string_view kUnpacked = "/.unpacked.tar";
constexpr auto kRuntimePatience = std::chrono::seconds(10);
constexpr auto kRuntimePoll = std::chrono::milliseconds(10);

bool is_compressed(std::string_view name) {
  return std::ranges::any_of(std::initializer_list<std::string_view>{".tar.gz", ".tgz", ".tar.zst", ".tar.xz"},
                             [&](std::string_view end) { return name.ends_with(end); });
}

bool is_archive(std::string_view name) {
  return !name.starts_with('.') && (name.ends_with(".tar") || is_compressed(name));
}

/// Waits until the runtime is as it will soon be.
void eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + kRuntimePatience;
  while (!condition() && !is_cut_off() && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(kRuntimePoll);
}

std::set<std::string> words_of(const std::string& text) {
  std::istringstream stream(text);
  std::set<std::string> words;
  for (std::string word; stream >> word;) words.insert(std::move(word));
  return words;
}

Result<std::string> run_ctr(std::string_view endpoint, const char* command, std::vector<std::string> words) {
  if (endpoint.starts_with("unix://")) endpoint.remove_prefix(std::string_view("unix://").size());
  words.insert(words.begin(), {"ctr", "--address", std::string(endpoint), "--namespace", "k8s.io", command});
  return linux::run_program(words);
}

}  // namespace

ImageFolder::ImageFolder(std::string folder, std::shared_ptr<cri::Runtime> runtime, Import import)
    : folder_(std::move(folder)), runtime_(std::move(runtime)), import_(std::move(import)) {}

void ImageFolder::start() {
  Status made = linux::make_dirs(folder_);
  if (made.ok()) {
    read_record();
    auto additions = linux::FinishedFiles::watch(folder_, [this](const std::string& name) { import_archive(name); });
    made = additions.status();
    if (made.ok()) additions_ = std::move(*additions);
  }
  if (!made.ok()) log::error("Images that are added to the folder are not imported", {{"error", made}});
  // A runtime that has just started does not know its images yet.
  eventually([&] { return runtime_->list_images().ok(); });
  for (const std::string& name : linux::list_dir(folder_)) import_archive(name);
}

bool ImageFolder::provides(const std::string& image) {
  std::string name;
  {
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(
        archives_, [&](const auto& each) { return std::ranges::count(each.second.images, image) > 0; });
    if (found == archives_.end() || !linux::exists(folder_ + "/" + found->first)) return false;
    name = found->first;
  }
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
    return;
  }
  archive->images = std::move(*images);
  // containerd's CRI part learns of an import by an event.
  eventually([&] { return runtime_has(archive->images); });
  log::info("Images imported", {{"archive", path}, {"images", join_texts(archive->images, ", ")}});
  const std::lock_guard lock(mutex_);
  archives_[name] = std::move(*archive);
  write_record_locked();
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
void ImageFolder::read_record() {
  const std::string text = linux::read_file(folder_ + std::string(kRecord)).value_or("");
  const std::lock_guard lock(mutex_);
  for (const std::string_view line : split_list(text, '\n')) {
    std::istringstream fields{std::string(line)};
    Archive archive;
    std::string images;
    std::string name;
    if (!(fields >> archive.size >> archive.modified >> images) || !std::getline(fields >> std::ws, name)) continue;
    for (const std::string_view image : split_list(images)) archive.images.emplace_back(image);
    archives_[name] = std::move(archive);
  }
}

void ImageFolder::write_record_locked() const {
  std::string text;
  for (const auto& [name, archive] : archives_) {
    if (archive.images.empty() || !linux::exists(folder_ + "/" + name)) continue;
    text += fmt::format("{} {} {} {}\n", archive.size, archive.modified, join_texts(archive.images, ","), name);
  }
  const Status written = linux::replace_file(folder_ + std::string(kRecord), text, 0644);
  if (!written.ok()) log::warning("Archives will be imported again at the next start", {{"error", written}});
}

ImageFolder::Import containerd_import(const std::string& endpoint) {
  return [endpoint](const std::string& archive) -> Result<std::vector<std::string>> {
    const auto ctr = [&](std::vector<std::string> words) { return run_ctr(endpoint, "images", std::move(words)); };
    std::string tar = archive;
    if (is_compressed(archive)) {
      tar = archive.substr(0, archive.rfind('/')) + std::string(kUnpacked);
      // Every host has gzip, but not zstd.
      const char* program = archive.ends_with("gz") ? "gzip" : "zstd";
      TRY(linux::run_program({"sh", "-c", R"(exec "$0" -dcq <"$1" >"$2")", program, archive, tar}).status());
    }
    // In a container, the containerd that Trireme starts uses the snapshotter that copies.
    const auto report = linux::is_on_overlay(tar) ? ctr({"import", "--snapshotter=native", tar}) : ctr({"import", tar});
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

Status release_containerd_leases(const std::string& endpoint) {
  TRY_ASSIGN(const std::string leases,
             run_ctr(endpoint, "leases", {"list", "--quiet", R"(labels."containerd.io/gc.expire")"}));
  for (const std::string& lease : words_of(leases)) {
    TRY(run_ctr(endpoint, "leases", {"delete", "--sync", "--", lease}).status());
  }
  return {};
}

}  // namespace trireme::kubelet
