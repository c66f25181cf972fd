#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "base/text.h"
#include "base/word_list.h"
#include "config/folder_marker.h"
#include "host/host.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "node/pod_shutdown.h"
#include "node/usual_places.h"
#include "operations/runner.h"
#include "process/instance_lock.h"
#include "recovery/cluster_state.h"
#include "settings/resolve.h"
#include "store/sqlite_snapshot.h"
#include "takeover/convert.h"
#include "takeover/follow.h"
#include "takeover/former_node.h"
#include "takeover/former_service.h"
#include "takeover/objects.h"
#include "takeover/record.h"
#include "takeover/takeover.h"

namespace trireme::takeover {
namespace {

/// Controllers or the server itself write these, so the former cluster has its own.
bool is_derived(const StoredObject& object) {
  constexpr std::string_view kKinds =
      "APIService CertificateSigningRequest CSINode Endpoints EndpointSlice Event FlowSchema IPAddress Lease "
      "PriorityLevelConfiguration RangeAllocation ServiceCIDR";
  const std::string_view kind = object.value.text_at({"kind"});
  const std::string_view name = object.name();
  const bool is_role = kind.ends_with("Role") || kind.ends_with("RoleBinding");
  const bool is_system = object.value.text_at({"metadata", "namespace"}).starts_with("kube-");
  return is_among(kKinds, kind) || object.label("kubernetes.io/bootstrapping") == "rbac-defaults" ||
         (!list_at(object.value, {"metadata", "ownerReferences"}).empty() &&
          (kind == "Pod" || kind == "ReplicaSet" || kind == "ControllerRevision")) ||
         (is_role && (name.starts_with("kubeadm:") || name.contains("trireme"))) ||
         (is_system && (kind == "ServiceAccount" || name.starts_with("trireme-") ||
                        !object.label("trireme.dev/manifest").empty())) ||
         object.value.text_at({"type"}) == "bootstrap.kubernetes.io/token" ||
         !object.label("trireme.dev/helm-controller").empty() || (name == "local-path" && kind == "StorageClass") ||
         name == "kube-root-ca.crt" || name == "cluster-info" || name == "extension-apiserver-authentication";
}

api::Value labels_of_users(const api::Value& node) {
  const api::Value* all = node.at_path({"metadata", "labels"});
  api::Value::Map labels = all != nullptr && all->is_object() ? all->as_object() : api::Value::Map();
  std::erase_if(labels, [](const auto& label) {
    const std::string_view prefix = std::string_view(label.first).substr(0, label.first.find('/'));
    return is_among("kubernetes.io beta.kubernetes.io node.kubernetes.io trireme.io trireme.dev", prefix);
  });
  return labels;
}

/// Without what changes by itself.
api::Value declared_part(api::Value object) {
  if (object.text_at({"kind"}) == "Node") return labels_of_users(object);
  object.erase("status");
  object.erase("apiVersion");
  // Upstream stores a definition in the form of v1beta1.
  if (object.text_at({"kind"}) == "CustomResourceDefinition")
    object["spec"] = api::Value(object["metadata"]["generation"]);
  for (const char* field : {"resourceVersion", "managedFields", "generation", "finalizers"})
    object["metadata"].erase(field);
  return object;
}

Result<Objects> open_snapshot(Result<std::unique_ptr<store::Snapshot>> snapshot, const settings::Settings& settings) {
  TRY(snapshot.status());
  TRY_ASSIGN(StoredState state, read_snapshot(**snapshot));
  return Objects::open(std::move(state), settings.server->api.security.encryption_config);
}

Status list_changes(const settings::Settings& settings, Report& report) {
  TRY_ASSIGN(const Objects before, open_snapshot(store::sqlite_snapshot(baseline_file(settings.machine)), settings));
  TRY_ASSIGN(const recovery::EtcdState etcd,
             recovery::state_in_etcd(settings.machine, recovery::no_etcd(), /*stopped=*/false));
  TRY_ASSIGN(const Objects now, open_snapshot(recovery::state_snapshot(settings.machine, etcd.store.get()), settings));
  for (const StoredObject& node : now.find("/registry/minions/", kAwaitsTakeover)) {
    if (node.label(kAwaitsTakeover).empty()) continue;
    report.loss(node.title(),
                "has not followed, but its programs and pods wait for revisions that the former store has not reached: "
                "reboot it afterwards");
  }
  const auto& former_entries = before.state().entries;
  for (const auto& [key, entry] : now.state().entries) {
    const auto former = former_entries.find(key);
    if (former != former_entries.end() && *former->second.value == *entry.value) continue;
    const StoredObject object = now.get(key);
    if (object.value.is_null() || is_derived(object)) continue;
    if (former == former_entries.end()) {
      report.loss(object.title(), "created since the takeover, and lost");
    } else if (declared_part(object.value) != declared_part(before.get(key).value)) {
      report.loss(object.title(), "changed since the takeover, and set back");
    }
  }
  for (const auto& [key, entry] : former_entries) {
    const StoredObject object = now.state().entries.contains(key) ? StoredObject() : before.get(key);
    if (object.value.is_null() || is_derived(object)) continue;
    report.loss(object.title(), object.value.text_at({"kind"}) == "PersistentVolume"
                                    ? "deleted since the takeover, and returns without its data"
                                    : "deleted since the takeover, and returns");
  }
  return {};
}

/// Moves Trireme's state and settings into a new folder, and returns that. The record moves last, so that an
/// interrupted undo can be repeated. Images are deleted, and volumes stay.
Result<std::string> set_data_aside(const config::DataFolder& data, const Record& record) {
  TRY(linux::remove_tree(data.containerd_folder()));
  const std::string aside = data.stamped_folder("undone", real_clock()->now());
  TRY(linux::make_dirs(aside, 0700));
  for (const std::string& file : record.written) {
    const auto text = linux::read_file(file);
    if (!text.ok()) continue;
    TRY(linux::make_dirs(std::filesystem::path(aside + file).parent_path(), 0700));
    TRY(linux::replace_file(aside + file, *text));
    // The settings file names the data folder.
    if (file != config::kSettingsFile) TRY(linux::remove_tree(file));
  }
  std::error_code error;
  if (std::filesystem::read_symlink("/root/.kube/config", error) == data.kubeconfig_file())
    TRY(linux::remove_tree("/root/.kube/config"));
  TRY_ASSIGN(const std::vector<std::string> foreign, config::foreign_entries(data.data_dir));
  for (const std::string& name : linux::list_dir(data.data_dir)) {
    const std::string path = fmt::format("{}/{}", data.data_dir, name);
    const bool stays = name == config::kFolderMarker || name.starts_with("undone-") || path == data.takeover_folder() ||
                       std::ranges::count(foreign, name) > 0 || linux::is_mount_point(path) ||
                       (path == data.local_path_folder() && !linux::list_dir(path).empty());
    if (!stays) TRY(linux::move_durably(path, fmt::format("{}/{}", aside, name)));
  }
  TRY(linux::remove_tree(std::string(config::kSettingsFile)));
  TRY(linux::move_durably(data.takeover_folder(), aside + "/takeover"));
  return aside;
}

Status end_own_pods(const Options& options, const settings::Settings& settings,
                    const std::vector<api::corev1::Pod>& pods) {
  const config::DataFolder data{options.target.data_dir};
  if (linux::exists(data.node_hold_file())) {
    TRY(node::release_usual_places(data));
    controlplane::EtcdMember::end_leftover(data.etcd_folder());
  } else {
    TRY(stop_own_pods(settings, pods));
    TRY(options.others.reset(settings));
    TRY(linux::replace_file(data.node_hold_file(), ""));
  }
  stop_own_containerd(data);
  return {};
}

/// Returns the folder with Trireme's state.
Result<std::string> return_to_former(const Options& options, const settings::Settings& settings, Record record) {
  const config::DataFolder data{options.target.data_dir};
  std::vector<api::corev1::Pod> pods;
  std::string aside;
  const auto begin = [&]() -> Status {
    // The hold means that Trireme has no pods. A reset would then end those of the former installation.
    if (record.phase < Phase::kStarting) TRY(linux::replace_file(data.node_hold_file(), ""));
    record.phase = Phase::kReturning;
    if (const auto cluster = connect_with_own_keys(data, record.is_server); cluster.ok())
      pods = node::pods_of_node(*cluster, settings.machine.node_name);
    return write_record(data, record);
  };
  const auto stop = [unit = host::unit_name(!record.is_server)] {
    return setup::find_unit_file(unit).empty() ? Status() : systemctl({"disable", "--now", unit});
  };
  const auto set_aside = [&]() -> Status {
    TRY_ASSIGN(aside, set_data_aside(data, record));
    return {};
  };
  const auto verify = [&] {
    return record.service.unit.empty()
               ? Status()
               : systemctl({"is-enabled", record.service.unit}).with_context(record.service.unit);
  };
  TRY(operations::Runner{{data}}.run({.command = "trireme takeover undo",
                                      .steps = {{"", begin},
                                                {"Trireme stopped", stop},
                                                {"", [&] { return end_own_pods(options, settings, pods); }},
                                                {"", [&] { return move_volumes_back(record.volumes, data); }},
                                                {fmt::format("{} started", name_of(record.service.distribution)),
                                                 [&] { return resume_service(record.service); }},
                                                {"", set_aside}},
                                      .verify = verify,
                                      .progress = operations::Progress::kAlwaysTimed}));
  return aside;
}

}  // namespace

Status undo(const Options& options) {
  const config::DataFolder data{options.target.data_dir};
  Result<Record> record = read_record(data);
  if (record.status().is(Reason::kNotFound))
    return Status::not_found(fmt::format("no takeover has begun in {}", data.data_dir));
  TRY(record.status());
  if (record->phase >= Phase::kRemoving)
    return Status::bad_request("`trireme takeover finish` has removed the former installation");
  settings::Input input(settings::Role::kInspect, "");
  TRY(input.read({}).status());
  const settings::Settings settings = settings::resolve_here(input).settings;
  const char* former = name_of(record->service.distribution);
  const bool has_run = record->phase >= Phase::kServing && record->phase != Phase::kReturning;
  Report report;
  if (has_run) report.change("this machine's pods", "restart once; their volumes keep what was written meanwhile");
  if (has_run && linux::exists(baseline_file(data))) {
    if (const Status listed = list_changes(settings, report); !listed.ok())
      report.loss("all changes since the takeover", "they cannot be listed: " + listed.message());
  }
  check_volumes_can_return(record->volumes, data, report);
  TRY(conclude(report, options));
  if (options.dry_run) return {};
  TRY_ASSIGN(const auto lock, process::InstanceLock::take(data.takeover_folder()));
  TRY_ASSIGN(const std::string aside, return_to_former(options, settings, *std::move(record)));
  fmt::print("This machine runs {} again. Trireme's state and settings are in {}.\n", former, aside);
  return {};
}

}  // namespace trireme::takeover
