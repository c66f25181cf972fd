#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "api/scheme.h"
#include "apiserver/aggregation/remote_groups.h"
#include "apiserver/api_server.h"
#include "apiserver/extensions/definitions.h"
#include "apiserver/http/body.h"
#include "apiserver/http/context.h"
#include "apiserver/http/metrics.h"
#include "apiserver/registry/api_services.h"
#include "apiserver/registry/budget_index.h"
#include "apiserver/registry/cluster_objects.h"
#include "apiserver/registry/components.h"
#include "apiserver/registry/definition_lifecycle.h"
#include "apiserver/registry/metrics_api.h"
#include "apiserver/registry/reader.h"
#include "apiserver/registry/service_allocator.h"
#include "apiserver/registry/writer.h"
#include "apiserver/streaming/streaming.h"
#include "apiserver/streaming/streams.h"
#include "apiserver/watch/storage.h"

namespace trireme::apiserver {

/// Every resource, built-in and custom, behind one set of verbs, and the subresources that differ. Thread-safe.
class Registry {
 public:
  /// `options` must outlive the registry and hold its caches.
  Registry(const Options& options, std::shared_ptr<Metrics> metrics);
  ~Registry();

  /// Creates the objects that every cluster has. Run once, before serving.
  Status bootstrap();
  /// From now on the service default/kubernetes leads to `address`.
  Status advertise(std::string address) { return cluster_objects_->advertise(std::move(address)); }
  /// See ApiServer::register_groups.
  Status register_groups() { return api_services_->refresh(); }
  /// See ApiServer::keep_flow_objects.
  Status keep_flow_objects();
  /// Answers an authorized request for a resource.
  void serve(const std::shared_ptr<RequestContext>& context);
  /// Ends running streams and waits for them.
  void stop();
  extensions::Definitions& definitions() { return *definitions_; }
  aggregation::RemoteGroups& remote_groups() { return remote_groups_; }
  Components& components() { return components_; }

 private:
  using Context = std::shared_ptr<RequestContext>;

  // The generic verbs.
  void create(const Context& context, const api::ResourceInfo& resource);
  void update(const Context& context, const api::ResourceInfo& resource);
  void patch(const Context& context, const api::ResourceInfo& resource);
  void remove(const Context& context, const api::ResourceInfo& resource);
  void remove_collection(const Context& context, const api::ResourceInfo& resource);

  // Subresources and kinds that are answered but not stored.
  void serve_subresource(const Context& context, const api::ResourceInfo& resource);
  void scale(const Context& context, const api::ResourceInfo& resource);
  void bind(const Context& context);
  void evict(const Context& context);
  void issue_token(const Context& context);
  void review(const Context& context, const api::ResourceInfo& resource);
  void usage(const Context& context, const api::ResourceInfo& resource);

  /// Makes again what every cluster has and somebody has deleted.
  void restore_cluster_objects();
  /// Updates what depends on `object`, which has been written or removed: APIServices, or the status of flow schemas.
  void follow_change(const api::Object& object);
  /// Deletes a definition's objects and then the definition, on a thread of its own; once for each name at a time.
  void clean_up_definition(const std::string& name);

  Result<WriteRequest> write_request(const Context& context, const api::ResourceInfo& resource);
  void respond_written(const Context& context, const api::ResourceInfo& resource,
                       const Result<Writer::Updated>& updated);
  /// Server-side apply: the patch is what the manager wants to have.
  Result<Writer::Updated> apply(RequestContext& context, WriteRequest request, const std::string& body);
  /// The same for a Scale: its manager comes to own the replicas of the object.
  Result<api::Object> apply_scale(RequestContext& context, const WriteRequest& request, const CachedObject& stored,
                                  const std::string& body);
  Result<api::Object> apply_patch(RequestContext& context, const api::ResourceInfo& resource, const api::TypeInfo& type,
                                  const api::Object& stored, std::string_view content_type, const std::string& body);

  // Evictions.
  struct BudgetVerdict {
    std::string name;           ///< Of the budget; empty when there is none.
    bool only_unready = false;  ///< Allowed because the pod is not ready: only as long as that is so.
  };
  Result<BudgetVerdict> check_disruption(const CachedPointer& pod, bool dry_run);
  Status evict_pod(const WriteRequest& request, const api::metav1::DeleteOptions& asked);
  /// Sets the condition DisruptionTarget, then deletes.
  Status mark_and_remove(WriteRequest request, api::metav1::DeleteOptions options);

  const Options& options_;
  std::shared_ptr<Clock> clock_;
  std::shared_ptr<extensions::Definitions> definitions_;
  std::shared_ptr<extensions::Lifecycle> lifecycle_;
  std::shared_ptr<Storage> storage_;
  std::shared_ptr<ServiceAllocator> services_;
  Status services_status_;
  Reader reader_;
  std::unique_ptr<Writer> writer_;
  std::unique_ptr<ClusterObjects> cluster_objects_;
  std::unique_ptr<extensions::ApiServices> api_services_;
  MetricsApi usage_;
  Components components_;
  BudgetIndex budgets_{options_.caches};
  std::mutex cleaning_mutex_;
  std::map<std::string, bool> cleaning_;  ///< Definitions whose objects are being deleted; whether to look once more.
  Streams streams_;                       ///< Of users, who may open so many that the next ones are refused.
  Streams measurements_;                  ///< Requests that wait for kubelets' usage.
  Streams tasks_;                         ///< The server's own.
  Streaming streaming_;
  aggregation::RemoteGroups remote_groups_;
};

/// An update that creates needs the right to create, too.
Status may_create(authz::Authorizer& authorizer, const RequestContext& context);

/// Whether a status is about nothing being there under this URL at all.
Status no_such_resource();
Status method_not_allowed();

}  // namespace trireme::apiserver
