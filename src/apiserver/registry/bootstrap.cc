#include "api/types/apiextensionsv1.h"
#include "apiserver/registry/flow_objects.h"
#include "apiserver/registry/registry.h"
#include "base/log.h"

namespace trireme::apiserver {

namespace {

constexpr Duration kRestoreRetry = std::chrono::seconds(10);

}  // namespace

Status Registry::bootstrap() {
  TRY(services_status_);
  if (Status ensured = cluster_objects_->ensure(); !ensured.ok()) {
    // In a cluster that has run, admission may have refused an object. The API is needed to remove that rule.
    if (!options_.caches->get<api::corev1::Namespace>("", "kube-system").ok()) return ensured;
    restore_cluster_objects();
  }
  // What the last run of the server left unfinished, or an older one did not know.
  TRY_ASSIGN(const auto definitions, options_.caches->list(extensions::definition_resource()));
  for (const auto& definition : definitions) {
    if (definition->metadata().deletion_timestamp) clean_up_definition(definition->metadata().name);
  }
  lifecycle_->settle_others(*writer_);
  TRY(remote_groups_.snapshot().status());
  if (options_.sole_writer) return {};
  return tasks_.start([this](const std::stop_token& stop) { cluster_objects_->keep_endpoints(stop); });
}

void Registry::restore_cluster_objects() {
  // At once, so that whoever deleted them finds them there again; a quota, say, may allow it only later.
  Status status = cluster_objects_->ensure();
  if (status.ok()) return;
  log::warning("An object that the cluster needs cannot be written; will try again", {{"error", status}});
  Status started = tasks_.start([this](std::stop_token stop) {
    while (clock_->sleep_for(kRestoreRetry, stop) && !cluster_objects_->ensure().ok()) {
    }
  });
  if (!started.ok()) log::error("The cluster's objects stay incomplete until the next start", {{"error", started}});
}

Status Registry::keep_flow_objects() {
  TRY(keep_default_flow_objects(*writer_));
  return options_.seats > 0 ? mark_dangling_schemas(*writer_, clock_->now()) : Status();
}

void Registry::follow_change(const api::Object& object) {
  if (concerns_flow_control(object) && options_.seats > 0) {
    const Status started = tasks_.start([this](const std::stop_token&) {
      const Status marked = mark_dangling_schemas(*writer_, clock_->now());
      if (!marked.ok()) log::warning("Cannot write the status of flow schemas", {{"error", marked}});
    });
    if (!started.ok()) log::warning("Cannot write the status of flow schemas", {{"error", started}});
  }
  if (object.as<api::apiregistrationv1::APIService>() != nullptr) (void)remote_groups_.snapshot();  // starts its checks
  if (!api_services_->outdated_by(object)) return;
  Status status = tasks_.start([this](std::stop_token) {
    if (Status refreshed = api_services_->refresh(); !refreshed.ok()) {
      log::warning("APIServices stay out of date until the next CustomResourceDefinition change",
                   {{"error", refreshed}});
    }
  });
  if (!status.ok()) log::warning("Cannot update APIServices", {{"error", status}});
}

}  // namespace trireme::apiserver
