#include "kubelet/images/image_gc.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/log.h"
#include "base/text.h"
#include "kubelet/cri/labels.h"
#include "kubelet/images/image_name.h"
#include "kubelet/node/machine.h"
#include "kubelet/node/node_status.h"

namespace trireme::kubelet {
namespace {

std::set<std::string> images_in_use(const std::vector<cri::Image>& images,
                                    const std::vector<cri::Container>& containers) {
  std::set<std::string> names;
  for (const cri::Container& container : containers) {
    names.insert(container.image);
    names.insert(container.image_ref);
    const std::string mounted = labels::value(container.annotations, labels::kMountedImages);
    for (const std::string_view id : split_list(mounted)) names.emplace(id);
  }
  std::set<std::string> used;
  for (const cri::Image& image : images) {
    bool named = names.contains(image.id);
    for (const auto* list : {&image.repo_tags, &image.repo_digests}) {
      named |= std::any_of(list->begin(), list->end(), [&](const std::string& name) { return names.contains(name); });
    }
    if (named) used.insert(image.id);
  }
  return used;
}

}  // namespace

std::vector<std::string> choose_images(const std::vector<cri::Image>& images,
                                       const std::vector<cri::Container>& containers, const ImageAges& ages,
                                       uint64_t bytes_to_free, WallTime now, Duration minimum_age) {
  std::set<std::string> used = images_in_use(images, containers);
  std::vector<const cri::Image*> candidates;
  for (const cri::Image& image : images) {
    auto age = ages.by_id.find(image.id);
    bool young = age == ages.by_id.end() || now - age->second.detected < minimum_age;
    if (!image.pinned && !young && !used.contains(image.id)) candidates.push_back(&image);
  }
  std::sort(candidates.begin(), candidates.end(), [&](const cri::Image* a, const cri::Image* b) {
    const ImageAges::Age& x = ages.by_id.at(a->id);
    const ImageAges::Age& y = ages.by_id.at(b->id);
    return x.used != y.used ? x.used < y.used : x.detected < y.detected;
  });
  std::vector<std::string> chosen;
  uint64_t freed = 0;
  for (const cri::Image* image : candidates) {
    if (freed >= bytes_to_free) break;
    chosen.push_back(image->id);
    freed += image->size;
  }
  return chosen;
}

Status ImageCollector::look(WallTime now) {
  TRY_ASSIGN(images_, runtime_.list_images());
  TRY_ASSIGN(containers_, runtime_.list_containers({}));
  // containerd 1.6 does not pin the sandbox image, without which no pod starts.
  if (const auto name = parse_image_name(sandbox_image_); name.ok())
    containers_.emplace_back().image = name->to_string();
  const std::set<std::string> used = images_in_use(images_, containers_);
  ImageAges current;
  for (const cri::Image& image : images_) {
    const auto known = ages_.by_id.find(image.id);
    ImageAges::Age age = known == ages_.by_id.end() ? ImageAges::Age{now, WallTime()} : known->second;
    if (used.contains(image.id)) age.used = now;
    current.by_id[image.id] = age;
  }
  ages_ = std::move(current);
  return {};
}

uint64_t ImageCollector::remove(const std::vector<std::string>& ids) {
  uint64_t freed = 0;
  for (const std::string& id : ids) {
    if (Status status = runtime_.remove_image(id); !status.ok()) {
      log::warning("Could not remove an unused image", {{"image", id}, {"error", status}});
      continue;
    }
    const auto image = std::ranges::find(images_, id, &cri::Image::id);
    freed += image->size;
    images_.erase(image);
  }
  if (freed > 0) log::info("Removed unused images", {{"bytes", freed}});
  return freed;
}

Result<uint64_t> ImageCollector::remove_unused(WallTime now) {
  TRY(look(now));
  return remove(choose_images(images_, containers_, ages_, UINT64_MAX, now, options_.image_minimum_gc_age));
}

void ImageCollector::collect(WallTime now) {
  const auto filesystems = runtime_.image_filesystems();
  if (!look(now).ok() || !filesystems.ok()) return;
  if (const Duration maximum = options_.image_maximum_gc_age; maximum > Duration::zero()) {
    const Duration age = std::max(maximum, options_.image_minimum_gc_age);
    std::vector<std::string> old = choose_images(images_, containers_, ages_, UINT64_MAX, now, age);
    std::erase_if(old, [&](const std::string& id) { return now - ages_.by_id[id].used < maximum; });
    remove(old);
  }
  const FilesystemSpace space =
      filesystems->empty() ? FilesystemSpace() : filesystem_space(filesystems->front().mountpoint);
  if (space.capacity_bytes == 0) return;
  const uint64_t in_use = space.capacity_bytes - std::min(space.available_bytes, space.capacity_bytes);
  if (std::cmp_less(in_use * 100 / space.capacity_bytes, options_.image_gc_high_threshold_percent)) return;
  const uint64_t target = space.capacity_bytes / 100 * static_cast<uint64_t>(options_.image_gc_low_threshold_percent);
  const uint64_t wanted = in_use - std::min(target, in_use);
  const uint64_t freed = remove(choose_images(images_, containers_, ages_, wanted, now, options_.image_minimum_gc_age));
  if (freed >= wanted) return;
  events_.warning(node_reference(options_.node_name), "FreeDiskSpaceFailed",
                  fmt::format("Failed to garbage collect required amount of images. Attempted to free {} bytes, but "
                              "only found {} bytes eligible to free.",
                              wanted, freed));
}

}  // namespace trireme::kubelet
