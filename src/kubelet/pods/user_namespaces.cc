#include "kubelet/pods/user_namespaces.h"

#include <algorithm>
#include <cstdlib>

#include "base/text.h"

namespace trireme::kubelet {
namespace {

constexpr uint32_t kIdsOfAPod = 65'536;

}  // namespace

UserNamespaces::UserNamespaces(const std::string& root_dir, std::string_view subordinate_ids)
    : files_(root_dir, "userns"), first_(kIdsOfAPod), end_(UINT32_MAX) {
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
      first_ids_[uid] = static_cast<uint32_t>(integer_of(mapping, "hostId"));
  }
}

Status UserNamespaces::assign(const std::string& pod_uid) {
  const std::lock_guard lock(mutex_);
  if (first_ids_.contains(pod_uid)) return {};
  for (uint64_t first = first_; first + kIdsOfAPod <= end_; first += kIdsOfAPod) {
    const auto overlaps = [&](const auto& other) {
      return other.second < first + kIdsOfAPod && first < uint64_t{other.second} + kIdsOfAPod;
    };
    if (std::ranges::any_of(first_ids_, overlaps)) continue;
    const api::Value::Array mappings{
        api::Value::Map{{"hostId", static_cast<int64_t>(first)}, {"containerId", 0}, {"length", int64_t{kIdsOfAPod}}}};
    TRY(files_.write(pod_uid, api::Value::Map{{"uidMappings", mappings}, {"gidMappings", mappings}}));
    first_ids_[pod_uid] = static_cast<uint32_t>(first);
    return {};
  }
  return Status::unavailable("all ids of the user kubelet in /etc/subuid are taken by other pods");
}

std::optional<cri::IdMapping> UserNamespaces::find(const std::string& pod_uid) const {
  const std::lock_guard lock(mutex_);
  const auto found = first_ids_.find(pod_uid);
  return found == first_ids_.end() ? std::nullopt : std::optional(cri::IdMapping{found->second, kIdsOfAPod});
}

void UserNamespaces::release(const std::string& pod_uid) {
  const std::lock_guard lock(mutex_);
  first_ids_.erase(pod_uid);
}

}  // namespace trireme::kubelet
