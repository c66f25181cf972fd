#include "kubelet/csi/driver_registry.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/types/storagev1.h"
#include "api/value.h"
#include "base/log.h"
#include "base/text.h"

namespace trireme::kubelet {
namespace {

constexpr std::string_view kNodeIdAnnotation = "csi.volume.kubernetes.io/nodeid";

}  // namespace

Status CsiDriverRegistry::add(const Plugin& plugin) {
  const auto is_v1 = [](const std::string& version) { return version.starts_with("1.") || version.starts_with("v1."); };
  if (std::ranges::none_of(plugin.versions, is_v1)) {
    return Status::bad_request(fmt::format("none of the CSI versions {} is supported; the kubelet speaks 1.x",
                                           join_texts(plugin.versions, ", ")));
  }
  auto driver = std::make_shared<const CsiDriver>(plugin.socket);
  TRY_ASSIGN(const CsiDriver::Info info, driver->info());
  if (info.node_id.empty()) return Status::bad_request("NodeGetInfo returned no node id");
  TRY(announce(plugin.name, info));
  {
    const std::lock_guard lock(mutex_);
    drivers_[plugin.name] = std::move(driver);
  }
  on_added_();
  return {};
}

void CsiDriverRegistry::remove(const Plugin& plugin) {
  {
    const std::lock_guard lock(mutex_);
    const auto found = drivers_.find(plugin.name);
    if (found == drivers_.end() || found->second->socket() != plugin.socket) return;
    drivers_.erase(found);
  }
  if (const Status removed = announce(plugin.name, std::nullopt); !removed.ok()) {
    log::warning("Could not remove a CSI driver from the CSINode", {{"driver", plugin.name}, {"error", removed}});
  }
}

Result<std::shared_ptr<const CsiDriver>> CsiDriverRegistry::find(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  const auto found = drivers_.find(name);
  if (found == drivers_.end()) {
    return Status::not_found(fmt::format("driver name {} not found in the list of registered CSI drivers", name));
  }
  return found->second;
}

Status CsiDriverRegistry::create_csi_node() { return announce("", std::nullopt); }

bool CsiDriverRegistry::empty() const {
  const std::lock_guard lock(mutex_);
  return drivers_.empty();
}

void CsiDriverRegistry::refresh_limits(Duration now) {
  constexpr Seconds kLookForPeriod{60};
  std::unique_lock lock(mutex_);
  const auto drivers = drivers_;
  lock.unlock();
  for (const auto& [name, driver] : drivers) {
    if (now < next_refresh_[name]) continue;
    const auto object = client_.get<api::storagev1::CSIDriver>("", name);
    const auto period = object.ok() ? object->spec.node_allocatable_update_period_seconds : std::nullopt;
    next_refresh_[name] = now + (period ? Seconds(*period) : kLookForPeriod);
    if (period) refresh_limit(name, *driver);
  }
}

void CsiDriverRegistry::refresh_limit(const std::string& name, const CsiDriver& driver) {
  const Result<CsiDriver::Info> info = driver.info();
  const Status updated = info.ok() && find(name).ok() ? announce(name, *info) : info.status();
  if (!updated.ok())
    log::warning("Could not update the volume limit of a CSI driver", {{"driver", name}, {"error", updated}});
}

Status CsiDriverRegistry::announce(const std::string& name, const std::optional<CsiDriver::Info>& info) {
  const std::lock_guard turn(announcing_);
  TRY_ASSIGN(const auto node, client_.get<api::corev1::Node>("", node_name_));
  if (!name.empty()) TRY(update_node(node, name, info));
  return update_csi_node(node, name, info);
}

Status CsiDriverRegistry::update_node(const api::corev1::Node& node, const std::string& name,
                                      const std::optional<CsiDriver::Info>& info) {
  api::Value ids = api::parse_value(node.metadata.annotations.get(kNodeIdAnnotation)).value_or({});
  if (!ids.is_object()) ids = api::Value::object();
  ids.erase(name);
  api::Value patch;
  if (info) {
    ids[name] = info->node_id;
    for (const auto& [key, value] : info->topology) {
      if (const std::string present = node.metadata.labels.get(key, value); present != value) {
        return Status(Reason::kConflict, fmt::format("detected topology value collision: driver reported "
                                                     "\"{0}\":\"{1}\" but existing label is \"{0}\":\"{2}\"",
                                                     key, value, present));
      }
      patch["metadata"]["labels"][key] = value;
    }
  }
  patch["metadata"]["annotations"][kNodeIdAnnotation] =
      ids.as_object().empty() ? api::Value() : api::Value(api::to_json(ids));
  return client_.patch<api::corev1::Node>("", node_name_, client::PatchType::kMerge, api::to_json(patch)).status();
}

Status CsiDriverRegistry::update_csi_node(const api::corev1::Node& node, const std::string& name,
                                          const std::optional<CsiDriver::Info>& info) {
  using api::storagev1::CSINode;
  Result<CSINode> present = client_.get<CSINode>("", node_name_);
  if (!present.ok() && !present.status().is(Reason::kNotFound)) return present.status();
  CSINode object = present.ok() ? std::move(*present) : CSINode();
  const bool is_owned =
      std::ranges::count(object.metadata.owner_references, node.metadata.uid, &api::metav1::OwnerReference::uid) > 0;
  if (is_owned && name.empty()) return {};
  object.metadata.name = node_name_;
  auto& owner = (object.metadata.owner_references = {{}}).front();
  owner.api_version = "v1";
  owner.kind = "Node";
  owner.name = node_name_;
  owner.uid = node.metadata.uid;
  const bool was_listed =
      std::erase_if(object.spec.drivers, [&](const auto& driver) { return driver.name == name; }) > 0;
  CSINode wanted = object;
  if (info) {
    auto& driver = wanted.spec.drivers.emplace_back();
    driver.name = name;
    driver.node_id = info->node_id;
    for (const auto& [key, value] : info->topology) driver.topology_keys.push_back(key);
    if (info->max_volumes > 0)
      driver.allocatable.emplace().count = static_cast<int32_t>(std::min<int64_t>(info->max_volumes, INT32_MAX));
  }
  const Status written = (present.ok() ? client_.update(wanted) : client_.create(wanted)).status();
  if (!written.is(Reason::kInvalid) || !was_listed) return written;
  // An entry is immutable: one with other values is removed first.
  TRY_ASSIGN(object, client_.update(object));
  wanted.metadata = object.metadata;
  return client_.update(wanted).status();
}

}  // namespace trireme::kubelet
