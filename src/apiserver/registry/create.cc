#include <fmt/format.h>

#include <unordered_set>

#include "api/codec.h"
#include "api/defaults/defaults.h"
#include "api/names.h"
#include "api/status_convert.h"
#include "api/types/apiextensionsv1.h"
#include "api/types/corev1.h"
#include "api/types/networkingv1.h"
#include "api/validation/validation.h"
#include "apiserver/admission/dynamic/expression_checks.h"
#include "apiserver/authn/server_itself.h"
#include "apiserver/extensions/custom_objects.h"
#include "apiserver/extensions/rule_checks.h"
#include "apiserver/registry/certificate_fields.h"
#include "apiserver/registry/definition_lifecycle.h"
#include "apiserver/registry/device_checks.h"
#include "apiserver/registry/field_managers.h"
#include "apiserver/registry/writer.h"
#include "apiserver/strategy/strategy.h"

namespace trireme::apiserver {

namespace {

/// Tries to find a free generated name before giving up, as upstream does.
constexpr int kGenerateNameTries = 8;

/// Removes a new object again, also when it has been changed since. Returns it as it was last; null when somebody else
/// was quicker.
CachedPointer take_back(Storage& storage, const api::ResourceInfo& resource, CachedPointer object) {
  for (;;) {
    const api::metav1::ObjectMeta& metadata = object->metadata();
    Status removed = storage.remove(resource, *object, /*dry_run=*/false);
    if (removed.ok()) return object;
    if (!removed.is(Reason::kConflict)) return nullptr;
    auto newer = storage.get(resource, metadata.namespace_, metadata.name);
    if (!newer.ok() || (*newer)->metadata().uid != metadata.uid) return nullptr;
    object = std::move(*newer);
  }
}

/// Refuses a new custom object if the deletion of its definition has begun, or has ended since the request arrived.
Status check_definition_stays(extensions::Definitions& definitions, const WriteRequest& request,
                              std::string_view name) {
  if (!request.custom) return {};
  TRY_ASSIGN(const auto served, definitions.served());
  const extensions::DefinitionPointer definition = served->find(request.resource.group, request.resource.resource);
  if (definition && !definition->terminating) return {};
  return api::forbidden(request.resource, name, "create not allowed while custom resource definition is terminating");
}

}  // namespace

void clear_system_fields(api::metav1::ObjectMeta& metadata) {
  metadata.uid.clear();
  metadata.self_link.clear();
  metadata.creation_timestamp = api::Time();
  metadata.deletion_timestamp.reset();
  metadata.deletion_grace_period_seconds.reset();
}

void remove_duplicate_owners(api::metav1::ObjectMeta& metadata, bool admitted, WarningList* warnings) {
  auto& owners = metadata.owner_references;
  if (owners.size() < 2) return;
  std::unordered_set<std::string> seen;
  std::string duplicates;
  std::erase_if(owners, [&](const api::metav1::OwnerReference& owner) {
    if (seen.insert(api::encode_json(owner)).second) return false;
    duplicates += (duplicates.empty() ? "" : ", ") + owner.uid;
    return true;
  });
  if (duplicates.empty() || warnings == nullptr) return;
  warnings->add(fmt::format(
      ".metadata.ownerReferences contains duplicate entries{}; API server dedups owner references in 1.20+, and may "
      "reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: {}",
      admitted ? " after mutating admission happens" : "", duplicates));
}

Writer::Writer(std::shared_ptr<Storage> storage, std::shared_ptr<Clock> clock, const admission::Chain& admission,
               std::shared_ptr<ServiceAllocator> services, std::shared_ptr<extensions::Definitions> definitions,
               std::shared_ptr<extensions::Lifecycle> lifecycle, api::RandomSource random, api::Level level)
    : storage_(std::move(storage)),
      clock_(std::move(clock)),
      admission_(admission),
      services_(std::move(services)),
      definitions_(std::move(definitions)),
      lifecycle_(std::move(lifecycle)),
      random_(std::move(random)),
      level_(level) {}

admission::Attributes Writer::attributes_of(const WriteRequest& request, admission::Operation operation) {
  admission::Attributes attributes;
  attributes.operation = operation;
  attributes.resource = &request.resource;
  attributes.subresource = request.subresource;
  attributes.ns = request.ns;
  attributes.name = request.name;
  attributes.named_in_url = !request.name.empty() && !request.of_collection;
  attributes.user = &request.user;
  attributes.dry_run = request.dry_run;
  attributes.patch = request.patch;
  attributes.warnings = request.warnings;
  attributes.annotations = request.annotations;
  attributes.options = request.options;
  attributes.deadline = request.deadline;
  attributes.view = request.view;
  attributes.custom = request.custom.get();
  attributes.definitions = definitions_.get();
  return attributes;
}

Status Writer::admit_body(const WriteRequest& request, api::Object& body) {
  if (body.metadata().namespace_.empty()) body.metadata().namespace_ = request.ns;
  admission::Attributes attributes = attributes_of(request, admission::Operation::kCreate);
  attributes.object = &body;
  TRY(check_namespace(request, request.name));
  TRY(admission_.admit(attributes));
  return admission_.validate(attributes);
}

Status Writer::admit_connection(const WriteRequest& request, api::Object options) {
  admission::Attributes attributes = attributes_of(request, admission::Operation::kConnect);
  attributes.object = &options;
  attributes.dry_run = false;  // whatever the query says
  TRY(admission_.admit(attributes));
  return admission_.validate(attributes);
}

Status Writer::validate(const WriteRequest& request, const api::Object& object, const api::Object* old) {
  api::validation::ErrorList errors(level_);
  if (request.custom) {
    errors.append(extensions::validate(*request.custom, object, old, request.subresource, level_));
  } else if (old == nullptr) {
    errors.append(api::validation::validate_create(object, request.resource.type, level_));
  } else if (request.subresource.empty()) {
    errors.append(api::validation::validate_update(object, *old, request.resource.type, level_));
  } else {
    errors.append(api::validation::validate_subresource_update(object, *old, request.subresource, level_));
  }
  check_certificate_texts(object, old, errors);
  check_device_requests(object, old, storage_->caches(), errors);
  extensions::check_rules(object, old, errors);
  admission::check_expressions(object, old, errors);
  if (errors.empty()) return {};
  const std::string& name = old != nullptr ? request.name : object.metadata().name;
  return api::invalid(stored_group(request.resource), request.resource.kind, name, errors.take());
}

Status Writer::check_namespace(const WriteRequest& request, std::string_view name) {
  if (!request.resource.namespaced) return {};
  auto ns = storage_->caches().get<api::corev1::Namespace>("", request.ns);
  if (ns.status().is(Reason::kNotFound) && admission_.provisions_namespaces) {
    api::corev1::Namespace missing;
    missing.metadata.name = request.ns;
    api::Object object = api::Object::of(std::move(missing));
    api::apply_defaults(object);
    const WriteRequest provision{.resource = api::resource_of<api::corev1::Namespace>(),
                                 .user = authn::server_itself(),
                                 .dry_run = request.dry_run};
    const Status created = create(provision, std::move(object)).status();
    return created.is(Reason::kAlreadyExists) ? Status() : created;
  }
  if (!ns.ok()) return ns.status();
  if ((*ns)->status.phase != api::corev1::kNamespaceTerminating && !(*ns)->metadata.deletion_timestamp) return {};
  Status refused = api::forbidden(
      request.resource, name,
      fmt::format("unable to create new content in namespace {} because it is being terminated", request.ns));
  StatusDetails details = refused.details();
  details.causes.push_back({std::string(api::corev1::kNamespaceTerminatingCause),
                            fmt::format("namespace {} is being terminated", request.ns), "metadata.namespace"});
  return refused.with_details(std::move(details));
}

Result<CachedPointer> Writer::create(const WriteRequest& request, api::Object object) {
  clear_system_fields(object.metadata());  // nobody manages what nobody can set
  if (!request.applies) note_manager(request, nullptr, object, clock_->now());
  TRY(to_working_version(request, object));
  api::metav1::ObjectMeta& metadata = object.metadata();
  TRY(settle_namespace(request.resource, request.ns, metadata));
  // What is no number is not looked at.
  const bool has_version = expected_version(metadata).value_or(0) != 0;
  remove_duplicate_owners(metadata, /*admitted=*/false, request.warnings);
  admission::Attributes attributes = attributes_of(request, admission::Operation::kCreate);
  attributes.name = metadata.name;
  attributes.object = &object;
  TRY(check_definition_stays(*definitions_, request, metadata.name));
  TRY(check_namespace(request, admission::shown_name(attributes)));
  TRY(admission_.admit(attributes));
  TRY(settle_namespace(request.resource, request.ns, metadata));  // a webhook may have changed these
  clear_system_fields(metadata);
  remove_duplicate_owners(metadata, /*admitted=*/true, request.warnings);
  if (request.warnings != nullptr) request.warnings->add_all(strategy::warnings_before_create(object));

  metadata.uid = api::new_uuid(random_);
  metadata.creation_timestamp = api::Time(clock_->now());
  if (metadata.generate_name.empty()) return create_once(request, attributes, object, has_version);
  const bool named = !metadata.name.empty();
  const WarningList noted = request.warnings != nullptr ? *request.warnings : WarningList();
  for (int attempt = 1;; ++attempt) {
    if (request.warnings != nullptr) *request.warnings = noted;  // What an earlier try noticed does not count.
    api::Object candidate = object.clone();
    if (!named) {
      // A suffix would spoil an IPAddress, whose name is the address.
      const bool is_address = object.as<api::networkingv1::IPAddress>() != nullptr;
      candidate.metadata().name =
          is_address ? metadata.generate_name : api::generate_name(metadata.generate_name, random_);
    }
    auto created = create_once(request, attributes, candidate, has_version);
    if (!created.status().is(Reason::kAlreadyExists)) return created;
    if (named || attempt == kGenerateNameTries) {
      return api::generate_name_conflict(request.resource, created.status().details().name);
    }
  }
}

Result<CachedPointer> Writer::create_once(const WriteRequest& request, admission::Attributes& attributes,
                                          api::Object& object, bool has_version) {
  strategy::prepare_for_create(object, clock_->now(), level_);
  const std::string name = object.metadata().name;
  attributes.name = name;
  attributes.object = &object;
  if (request.custom) extensions::prepare_for_create(*request.custom, object);
  strategy::record_requester(object, request.user);
  ServiceAllocator::Claim claim;
  if (auto* service = object.as<api::corev1::Service>()) {
    TRY_ASSIGN(claim, services_->claim(nullptr, *service, request.dry_run));
  }
  std::unique_lock<std::mutex> names;
  if (auto* definition = object.as<api::apiextensionsv1::CustomResourceDefinition>()) {
    names = lifecycle_->lock();
    TRY(lifecycle_->settle(*definition));
  }
  TRY(validate(request, object, nullptr));
  TRY(claim.refusal());
  if (request.warnings != nullptr) {
    request.warnings->add_all(strategy::warnings_on_create(object, level_));
  }
  strategy::complete_created(object);
  TRY(admission_.validate(attributes));
  // As upstream: a dry run does not look at it.
  if (has_version && !request.dry_run) {
    return Status::bad_request("resourceVersion should not be set on objects to be created");
  }

  TRY(to_storage_version(request, object));
  TRY(check_definition_stays(*definitions_, request, name));  // Webhooks may have taken seconds.
  const store::NotedWrites noted(request.note());
  auto stored = storage_->put(request.resource, std::move(object), 0, request.dry_run, request.oversize());
  if (!stored.ok()) {
    if (!stored.status().is(Reason::kConflict)) return stored.status();
    Status exists = api::already_exists(request.resource, name);
    auto existing = storage_->get(request.resource, request.ns, name);
    const bool ending = existing.ok() && (*existing)->metadata().deletion_timestamp;
    return ending ? Status(exists.reason(), "object is being deleted: " + exists.message(), exists.details()) : exists;
  }
  if (request.dry_run) return stored;
  claim.commit();
  // If the deletion of the namespace or the definition has begun meanwhile, its clean-up may have listed this kind too
  // early. If it has not begun yet, that list will have the object.
  Status refused = check_namespace(request, name);
  if (refused.ok()) refused = check_definition_stays(*definitions_, request, name);
  if (!refused.is(Reason::kForbidden) && !refused.is(Reason::kNotFound)) return stored;
  if (CachedPointer removed = take_back(*storage_, request.resource, *stored)) release(request, removed->object());
  return refused;
}

}  // namespace trireme::apiserver
