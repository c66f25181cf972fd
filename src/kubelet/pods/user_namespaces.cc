#include "kubelet/pods/user_namespaces.h"

#include <algorithm>
#include <cstdlib>

#include "base/text.h"

namespace trireme::kubelet {

UserNamespaces::UserNamespaces(const std::string& root_dir, std::string_view subordinate_ids, uint32_t ids_per_pod)
    : files_(root_dir, "userns"), ids_per_pod_(ids_per_pod), first_(ids_per_pod), end_(UINT32_MAX) {
  for (const std::string_view line : split_list(subordinate_ids, '\n')) {
    const auto fields = split(line, ':');
    if (fields.size() != 3 || fields[0] != "kubelet") continue;
    const uint64_t first = std::strtoull(std::string(fields[1]).c_str(), nullptr, 10);
    first_ = std::max(first_, first);
    end_ = std::min<uint64_t>(end_, first + std::strtoull(std::string(fields[2]).c_str(), nullptr, 10));
    break;
  }
  for (const auto& [uid, record] : files_.read_all()) {
    for (const api::Value& mapping : elements_of(record, "uidMappings"))
      ranges_[uid] = {static_cast<uint32_t>(integer_of(mapping, "hostId")),
                      static_cast<uint32_t>(integer_of(mapping, "length"))};
  }
}

Status UserNamespaces::assign(const std::string& pod_uid) {
  const std::lock_guard lock(mutex_);
  if (ranges_.contains(pod_uid)) return {};
  for (uint64_t first = first_; first + ids_per_pod_ <= end_; first += ids_per_pod_) {
    const auto overlaps = [&](const auto& other) {
      return other.second.host_id < first + ids_per_pod_ &&
             first < uint64_t{other.second.host_id} + other.second.length;
    };
    if (std::ranges::any_of(ranges_, overlaps)) continue;
    const api::Value::Array mappings{api::Value::Map{
        {"hostId", static_cast<int64_t>(first)}, {"containerId", 0}, {"length", int64_t{ids_per_pod_}}}};
    TRY(files_.write(pod_uid, api::Value::Map{{"uidMappings", mappings}, {"gidMappings", mappings}}));
    ranges_[pod_uid] = {static_cast<uint32_t>(first), ids_per_pod_};
    return {};
  }
  return Status::unavailable("all ids of the user kubelet in /etc/subuid are taken by other pods");
}

std::optional<cri::IdMapping> UserNamespaces::find(const std::string& pod_uid) const {
  const std::lock_guard lock(mutex_);
  const auto found = ranges_.find(pod_uid);
  return found == ranges_.end() ? std::nullopt : std::optional(found->second);
}

void UserNamespaces::release(const std::string& pod_uid) {
  const std::lock_guard lock(mutex_);
  ranges_.erase(pod_uid);
}

}  // namespace trireme::kubelet
