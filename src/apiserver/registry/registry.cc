#include "apiserver/registry/registry.h"

#include <algorithm>
#include <array>

#include "api/defaults/defaults.h"
#include "api/status_convert.h"
#include "api/types/apiextensionsv1.h"
#include "api/validation/meta.h"
#include "apiserver/authn/server_itself.h"
#include "apiserver/discovery/subresources.h"
#include "apiserver/extensions/conversion.h"
#include "apiserver/http/body.h"
#include "apiserver/registry/field_managers.h"
#include "base/duration.h"
#include "base/log.h"
#include "store/encrypted_marker.h"

namespace trireme::apiserver {

Status no_such_resource() { return {Reason::kNotFound, "the server could not find the requested resource"}; }

Status method_not_allowed() {
  return {Reason::kMethodNotAllowed, "the server does not allow this method on the requested resource"};
}

namespace {

using api::validation::ErrorList;
using api::validation::Path;

/// Kinds whose deletion answers with the object, others with a Status.
bool returns_deleted_object(const api::ResourceInfo& resource) {
  constexpr std::array<std::string_view, 7> kKinds = {
      "pods",           "services", "podtemplates", "resourcequotas", "persistentvolumeclaims", "persistentvolumes",
      "serviceaccounts"};
  constexpr std::array<std::string_view, 5> kStorageKinds = {"storageclasses", "csidrivers", "csinodes",
                                                             "volumeattachments", "volumeattributesclasses"};
  if (resource.group == "resource.k8s.io") return true;
  if (resource.group == "storage.k8s.io")
    return std::ranges::find(kStorageKinds, resource.resource) != kStorageKinds.end();
  return resource.group.empty() && std::find(kKinds.begin(), kKinds.end(), resource.resource) != kKinds.end();
}

/// Whether there is such a path. The authorizer reads the namespace, the name and the subresource off fixed places;
/// what the registry would read in another way must not be served.
bool is_routed(const RequestInfo& info, const api::ResourceInfo& resource) {
  // What follows a proxy's path is the backend's business.
  const auto named = info.parts.begin() + static_cast<std::ptrdiff_t>(std::min<size_t>(info.parts.size(), 3));
  if (std::find(info.parts.begin(), named, "") != named) return false;
  if (info.verb == "watch" && info.parts.size() > 2) return false;
  // Cluster resources have no namespaced URL, only a namespace is in itself.
  const bool itself = info.resource == "namespaces" && info.parts.size() > 1 && info.name == info.ns;
  return resource.namespaced || info.ns.empty() || itself;
}

/// Checks what the URL says about a write.
Status check_write_options(const RequestContext& context) {
  const std::string& verb = context.info.verb;
  const Query& query = context.query;
  ErrorList errors;
  std::string_view kind = "CreateOptions";
  if (verb == "update") kind = "UpdateOptions";
  if (verb == "patch") {
    kind = "PatchOptions";
    if (is_apply(context)) {
      if (query.get("fieldManager").empty()) errors.required(Path("fieldManager"), "is required for apply patch");
    } else if (query.has("force")) {
      errors.forbidden(Path("force"), "may not be specified for non-apply patch");
    }
  }
  check_field_manager(query.get("fieldManager"), Path("fieldManager"), errors);
  check_dry_run(query.all("dryRun"), errors);
  if (!field_validation(query).ok()) {
    errors.not_supported(Path("fieldValidation"), query.get("fieldValidation"), {"", "Ignore", "Strict", "Warn"});
  }
  return errors.empty() ? Status() : api::invalid("meta.k8s.io", kind, "", errors.take());
}

/// When the client stops waiting, if its URL says so.
std::optional<Duration> deadline_of(const Query& query, const Clock& clock) {
  if (!query.has("timeout")) return std::nullopt;
  const Duration timeout = parse_duration(query.get("timeout")).value_or(Duration::zero());
  if (timeout <= Duration::zero()) return std::nullopt;
  return clock.monotonic() + std::min<Duration>(timeout, std::chrono::hours(1));
}

/// The request's options, as admission webhooks receive them.
api::Value write_options(const Query& query) {
  api::Value options = api::Value::object();
  if (query.has("dryRun")) options["dryRun"] = api::Value::Array{api::metav1::kDryRunAll};
  for (const char* name : {"fieldManager", "fieldValidation"}) {
    if (!query.get(name).empty()) options[name] = query.get(name);
  }
  return options;
}

}  // namespace

Status may_create(authz::Authorizer& authorizer, const RequestContext& context) {
  authz::Attributes attributes = attributes_of(context.info, context.user);
  attributes.verb = "create";
  const authz::Decision decision = authorizer.authorize(attributes);
  return decision.allowed() ? Status() : authz::forbidden(attributes, decision.reason);
}

Registry::Registry(const Options& options, std::shared_ptr<Metrics> metrics)
    : options_(options),
      clock_(options.clock),
      definitions_(std::make_shared<extensions::Definitions>(options.caches, options.pod_connectors,
                                                             [metrics](const extensions::Served& left) {
                                                               metrics->drop_undefined([&](std::string_view group,
                                                                                           std::string_view resource) {
                                                                 return left.find(group, resource) != nullptr;
                                                               });
                                                             })),
      lifecycle_(std::make_shared<extensions::Lifecycle>(options.caches, definitions_, options.clock)),
      storage_(std::make_shared<Storage>(options.caches, options.clock, options.event_ttl)),
      reader_(options.caches, options.clock, std::move(metrics), options.random),
      usage_(options),
      components_(options.caches),
      streams_(options.max_streams_per_user),
      streaming_(options, streams_),
      remote_groups_({options.caches, options.clock, options.front_proxy_identity, options.pod_connectors,
                      [this](const auto& name, const auto& condition) {
                        return api_services_->write_condition(name, condition);
                      }}) {
  auto services = ServiceAllocator::create(options.caches, options.service_cidr, options.first_node_port,
                                           options.last_node_port, options.random, options.level);
  if (services.ok()) {
    services_ = *services;
    if (options.level.has(api::Feature::kServiceCidrs))
      services_->use(std::make_unique<IpAddresses>(storage_, clock_, options.random));
  } else {
    services_status_ = services.status();
  }
  writer_ = std::make_unique<Writer>(storage_, clock_, options.admission, services_, definitions_, lifecycle_,
                                     options.random, options.level);
  cluster_objects_ = std::make_unique<ClusterObjects>(options, *writer_, services_);
  api_services_ = std::make_unique<extensions::ApiServices>(options.caches, definitions_, *writer_);
  writer_->on_removed([this](const WriteRequest& request, const api::Object& object) {
    const api::ResourceInfo& resource = request.resource;
    if (request.custom) {
      if (lifecycle_->concerns_removal(resource)) clean_up_definition(resource.resource + "." + resource.group);
    } else if (ClusterObjects::is_vital(object)) {
      restore_cluster_objects();
    } else {
      follow_change(object);
    }
  });
}

Registry::~Registry() { stop(); }

void Registry::stop() {
  remote_groups_.stop();
  streams_.stop();
  measurements_.stop();
  tasks_.stop();
}

void Registry::serve(const Context& context) {
  const RequestInfo& info = context->info;
  const api::ResourceInfo* resource = api::find_resource(info.group, info.version, info.resource);
  if (resource != nullptr && !options_.level.serves(*resource, info.subresource)) {
    // The server keeps its default objects also of the kinds that --runtime-config has switched off.
    const bool kept =
        authn::is_server_itself(context->user) && api::Level{options_.level.minor}.serves(*resource, info.subresource);
    if (!kept) resource = nullptr;
  }
  if (resource == nullptr) {
    auto found = definitions_->find(info.group, info.version, info.resource);
    if (!found.ok()) return context->fail(found.status());
    context->custom = std::move(*found);
    if (context->custom) resource = context->custom->resource;
  }
  std::string_view accept = context->request().headers.get("Accept");
  bool watching = info.verb == "watch";
  Offer offer{.views = true, .yaml = !watching, .local = context->exchange()->local()};
  // What is not stored has no columns.
  if (resource != nullptr && resource->list_type == nullptr) offer.tables = false;
  auto accepted = negotiate(accept, offer);
  if (accepted.ok() && context->custom && accepted->media == Media::kProto && accepted->view == View::kObject) {
    // Custom objects have no protobuf form; their metadata and tables do.
    offer.proto = false;
    accepted = negotiate(accept, offer);
  }
  if (accepted.ok()) {
    accepted->pretty = context->accepted.pretty;
    context->accepted = *accepted;
  }
  if (resource == nullptr || !is_routed(info, *resource)) return context->fail(no_such_resource());
  // Without a namespace in the URL namespaced resources are only listed and watched.
  bool collection = info.parts.size() == 1;
  bool reading_all = collection && (info.verb == "list" || info.verb == "watch");
  if (resource->namespaced && info.ns.empty() && !reading_all) {
    const bool known = collection && resource->list_type != nullptr && !context->custom;
    return context->fail(known ? method_not_allowed() : no_such_resource());
  }
  // What a kubelet or a pod answers has the form that they give it.
  if (!accepted.ok() && !is_answered_elsewhere(info)) {
    // The refusal itself can be given in every format.
    context->accepted.media = negotiate(accept, {.views = true}).value_or(Accepted{}).media;
    return context->fail(accepted.status());
  }
  if (context->request().method == "HEAD" && !is_answered_elsewhere(info)) return context->fail(method_not_allowed());
  if (resource->type == &api::type_info<api::corev1::Endpoints>() &&
      options_.level.has(api::Feature::kEndpointsDeprecation)) {
    context->warnings.add("v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice");
  }
  if (context->custom && !context->custom->warning.empty()) context->warnings.add(context->custom->warning);
  if (!info.subresource.empty()) return serve_subresource(context, *resource);
  if (resource->list_type == nullptr) {
    if (!collection) return context->fail(no_such_resource());
    if (info.verb != "create") return context->fail(method_not_allowed());
    return review(context, *resource);
  }
  bool offered = std::find(resource->verbs.begin(), resource->verbs.end(), info.verb) != resource->verbs.end();
  if (info.verb == "create" && !collection) offered = false;
  if ((info.verb == "update" || info.verb == "patch") && collection) offered = false;
  if (!offered) return context->fail(method_not_allowed());

  if (MetricsApi::serves(*resource)) return usage(context, *resource);
  if (Components::serves(*resource)) return components_.serve(*context, *resource);
  if (info.verb == "get") return reader_.get(*context, *resource);
  if (info.verb == "list") return reader_.list(*context, *resource);
  if (watching) return reader_.watch(context, *resource);
  if (info.verb == "create") return create(context, *resource);
  if (info.verb == "update") return update(context, *resource);
  if (info.verb == "patch") return patch(context, *resource);
  if (info.verb == "delete") return remove(context, *resource);
  if (info.verb == "deletecollection") return remove_collection(context, *resource);
  context->fail(method_not_allowed());
}

void Registry::usage(const Context& context, const api::ResourceInfo& resource) {
  if (!usage_.may_wait()) return usage_.serve(*context, resource, {});
  // It waits for kubelets: not on one of the server's workers.
  Status started = measurements_.start(
      context->user, [this, context, &resource](std::stop_token stop) { usage_.serve(*context, resource, stop); });
  if (!started.ok()) context->fail(started);
}

Result<WriteRequest> Registry::write_request(const Context& context, const api::ResourceInfo& resource) {
  if (!services_status_.ok()) return services_status_;
  const std::string& verb = context->info.verb;
  // Deletions have options of their own.
  const bool writes = verb == "create" || verb == "update" || verb == "patch";
  if (writes && !is_answered_elsewhere(context->info)) TRY(check_write_options(*context));
  return WriteRequest{.resource = resource,
                      .ns = resource.namespaced ? context->info.ns : std::string(),
                      .name = context->info.name,
                      .subresource = context->info.subresource,
                      .user = context->user,
                      .dry_run = context->query.has("dryRun"),
                      .warnings = &context->warnings,
                      .custom = context->custom,
                      .manager = field_manager(*context),
                      .options = [&query = context->query] { return write_options(query); },
                      .annotations = context->audit ? &context->annotations : nullptr,
                      .patch = verb == "patch",
                      .level = options_.level,
                      .deadline = deadline_of(context->query, *clock_)};
}

void Registry::create(const Context& context, const api::ResourceInfo& resource) {
  auto created = [&]() -> Result<CachedPointer> {
    TRY_ASSIGN(WriteRequest request, write_request(context, resource));
    TRY_ASSIGN(api::Object object, decode_body(*context, context->exchange()->take_body(), *resource.type));
    api::apply_defaults(object);
    return writer_->create(request, std::move(object));
  }();
  if (!created.ok()) return context->fail(created.status());
  follow_change((*created)->outline());
  respond_cached(*context, 201, resource, *created, *clock_);
}

void Registry::respond_written(const Context& context, const api::ResourceInfo& resource,
                               const Result<Writer::Updated>& updated) {
  if (!updated.ok()) return context->fail(updated.status());
  follow_change(updated->object->outline());
  respond_cached(*context, updated->created ? 201 : 200, resource, updated->object, *clock_);
}

void Registry::update(const Context& context, const api::ResourceInfo& resource) {
  respond_written(context, resource, [&]() -> Result<Writer::Updated> {
    TRY_ASSIGN(WriteRequest request, write_request(context, resource));
    const std::string body = context->exchange()->take_body();
    const auto read = [&]() -> Result<api::Object> {
      TRY_ASSIGN(api::Object object, decode_body(*context, body, *resource.type));
      TRY(settle_namespace(resource, request.ns, object.metadata()));
      TRY(check_name(request.name, object.metadata()));
      api::apply_defaults(object);
      remove_duplicate_owners(object.metadata(), /*admitted=*/false, request.warnings);
      return object;
    };
    TRY_ASSIGN(api::Object object, read());  // before anything is said about the stored object
    return writer_->update(request, [&](const CachedObject* stored) -> Result<api::Object> {
      if (!object) {  // an earlier try had it
        TRY_ASSIGN(object, read());
      }
      if (stored == nullptr) {
        TRY(may_create(*options_.authorizer, *context));
      } else {
        TRY(check_preconditions(resource, stored->key(), stored->metadata(),
                                {.uid = object.metadata().uid, .resource_version = {}}));
      }
      return std::exchange(object, {});
    });
  }());
}

/// No admission plugin or finalizer can judge an object that cannot be decoded, so only an administrator deletes it.
static Result<bool> remove_if_undecodable(Caches& caches, const api::ResourceInfo& resource,
                                          const RequestContext& context) {
  if (!context.user.in_group(authn::kMastersGroup)) return false;
  const std::string key =
      object_key(key_prefix(caches.options().prefix, resource), resource, context.info.ns, context.info.name);
  const Result<store::KeyValue> entry = caches.store_of(resource).get(key);
  if (!entry.ok() || entry->value->starts_with(store::kEncryptedMarker) || decode_stored(resource, *entry).ok())
    return false;
  // The cache decodes in the storage version, which the request may not name.
  TRY_ASSIGN(const auto cache, caches.of(resource));
  if (!cache->undecodable().contains(key)) return false;
  TRY(caches.store_of(resource).remove(key, entry->mod_revision).status());
  return true;
}

void Registry::remove(const Context& context, const api::ResourceInfo& resource) {
  bool may_be_undecodable = false;
  auto run = [&]() -> Result<std::pair<Writer::Deleted, bool>> {
    TRY_ASSIGN(WriteRequest request, write_request(context, resource));
    std::string body = context->exchange()->take_body();
    const bool by_query = body.empty();
    TRY_ASSIGN(auto options, delete_options(*context, std::move(body)));
    if (by_query && context->query.has("uid")) options.preconditions.ensure().uid = context->query.get("uid");
    request.dry_run = !options.dry_run.empty();
    may_be_undecodable = !request.dry_run && !options.preconditions;
    TRY_ASSIGN(Writer::Deleted deleted, writer_->remove(request, options));
    bool later = !deleted.gone && options.orphan_dependents && !*options.orphan_dependents;
    return std::pair(std::move(deleted), later);
  };
  auto result = run();
  if (!result.ok() && may_be_undecodable &&
      remove_if_undecodable(*options_.caches, resource, *context).value_or(false)) {
    api::metav1::Status status;
    status.status = api::metav1::kStatusSuccess;
    return context->respond_kind(200, status);
  }
  if (!result.ok()) return context->fail(result.status());
  auto& [deleted, later] = *result;
  if (!deleted.gone && deleted.object->outline().as<api::apiextensionsv1::CustomResourceDefinition>() != nullptr) {
    clean_up_definition(context->info.name);
  }
  int code = later ? 202 : 200;
  if (!deleted.gone || returns_deleted_object(resource)) {
    return respond_cached(*context, code, resource, deleted.object, *clock_);
  }
  api::metav1::Status status;
  status.status = api::metav1::kStatusSuccess;
  status.details.emplace();
  status.details->name = context->info.name;
  status.details->group = resource.group;
  status.details->kind = resource.resource;
  status.details->uid = deleted.object->metadata().uid;
  context->respond_kind(code, status);
}

void Registry::clean_up_definition(const std::string& name) {
  {
    const std::scoped_lock lock(cleaning_mutex_);
    const auto [at, first] = cleaning_.try_emplace(name, false);
    if (!first) {
      at->second = true;
      return;
    }
  }
  Status started = tasks_.start([this, name](std::stop_token stop) {
    for (bool again = true; again && !stop.stop_requested();) {
      if (Status status = lifecycle_->clean_up(*writer_, name); !status.ok()) {
        log::warning("A definition's objects could not be deleted", {{"definition", name}, {"error", status}});
      }
      const std::scoped_lock lock(cleaning_mutex_);
      again = std::exchange(cleaning_[name], false);
      if (!again) cleaning_.erase(name);
    }
  });
  if (!started.ok()) {
    log::warning("Deletion of a CustomResourceDefinition's objects is postponed",
                 {{"definition", name}, {"error", started}});
    const std::scoped_lock lock(cleaning_mutex_);
    cleaning_.erase(name);
  }
}

void Registry::remove_collection(const Context& context, const api::ResourceInfo& resource) {
  auto run = [&]() -> Result<ListPage> {
    TRY_ASSIGN(WriteRequest request, write_request(context, resource));
    TRY_ASSIGN(auto options, delete_options(*context, context->exchange()->take_body()));
    request.dry_run = !options.dry_run.empty();
    TRY_ASSIGN(auto cache, options_.caches->of(resource));
    TRY_ASSIGN(Selection selection,
               Selection::parse(resource, request.ns, context->query, cache->prefix(), context->custom));
    TRY_ASSIGN(auto selected, reader_.select(resource, selection));
    request.of_collection = true;
    ListPage page;
    for (const CachedPointer& object : selected) {
      request.ns = object->metadata().namespace_;
      request.name = object->metadata().name;
      auto deleted = writer_->remove(request, options);
      // Somebody else was quicker: that is what was wanted.
      if (!deleted.ok() && deleted.status().is(Reason::kNotFound)) continue;
      TRY(deleted.status());
      page.items.push_back(deleted->object);
      if (!deleted->gone && object->outline().as<api::apiextensionsv1::CustomResourceDefinition>() != nullptr) {
        clean_up_definition(request.name);
      }
    }
    page.resource_version = std::to_string(cache->latest().revision);
    return page;
  };
  auto page = run();
  if (!page.ok()) return context->fail(page.status());
  // The objects are deleted, so the answer is no error when their webhook cannot convert them.
  if (context->custom && !extensions::convert_stored(*context->custom, page->items).ok()) page->items.clear();
  respond_list(*context, resource, std::move(*page), *clock_);
}

}  // namespace trireme::apiserver
