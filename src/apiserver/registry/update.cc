#include <fmt/format.h>

#include "api/codec.h"
#include "api/conversion.h"
#include "api/status_convert.h"
#include "api/types/apiextensionsv1.h"
#include "api/types/corev1.h"
#include "api/validation/equal.h"
#include "api/validation/field.h"
#include "apiserver/extensions/conversion.h"
#include "apiserver/extensions/custom_objects.h"
#include "apiserver/registry/definition_lifecycle.h"
#include "apiserver/registry/field_managers.h"
#include "apiserver/registry/reader.h"
#include "apiserver/registry/writer.h"
#include "apiserver/strategy/strategy.h"

namespace trireme::apiserver {

namespace {

/// Whether both would be stored as the same bytes.
bool same_bytes(const api::Object& a, const api::Object& b) {
  // Nearly all differ, which is found out without writing them down.
  if (!api::validation::semantic_equal(a.type(), a.data(), b.data())) return false;
  std::string left;
  std::string right;
  api::append_proto(a.type(), a.data(), left);
  api::append_proto(b.type(), b.data(), right);
  return left == right;
}

/// Whether nothing has changed but, perhaps, when managers have written last.
bool is_unchanged(api::Object& object, const api::Object& before) {
  if (&object.type() != &before.type()) return false;  // any write migrates an object to the storage version
  api::managed::Entries& noted = object.metadata().managed_fields;
  const api::managed::Entries& old = before.metadata().managed_fields;
  if (!api::managed::same_but_for_times(noted, old)) return false;
  const api::managed::Entries newer = std::exchange(noted, old);
  if (same_bytes(object, before)) return true;
  noted = newer;
  return false;
}

/// The object was being deleted and the last thing that held it back has gone.
bool deletes(const api::Object& updated, const api::metav1::ObjectMeta& stored) {
  if (!stored.deletion_timestamp || !updated.metadata().finalizers.empty()) return false;
  // Namespaces have no grace period but finalizers of their own.
  if (const auto* ns = updated.as<api::corev1::Namespace>()) return ns->spec.finalizers.empty();
  return stored.deletion_grace_period_seconds.value_or(0) == 0;
}

}  // namespace

std::string_view stored_group(const api::ResourceInfo& resource) {
  return api::is_event(resource) ? std::string_view() : std::string_view(resource.group);
}

Status to_working_version(const WriteRequest& request, api::Object& object) {
  const api::TypeInfo& type = request.custom ? *request.resource.type : storage_type(request.resource);
  if (&object.type() == &type) return {};
  TRY_ASSIGN(object, api::convert(object, type));
  return {};
}

Status to_storage_version(const WriteRequest& request, api::Object& object) {
  if (!request.custom || request.custom.get() == request.custom->definition->storage) return {};
  TRY_ASSIGN(object, extensions::convert(*request.custom->definition->storage, object));
  return {};
}

Status settle_namespace(const api::ResourceInfo& resource, std::string_view ns, api::metav1::ObjectMeta& metadata) {
  if (!resource.namespaced) {
    metadata.namespace_.clear();
  } else if (metadata.namespace_.empty()) {
    metadata.namespace_ = ns;
  } else if (metadata.namespace_ != ns) {
    return Status::bad_request("the namespace of the provided object does not match the namespace sent on the request");
  }
  return {};
}

Status check_name(std::string_view name_in_url, const api::metav1::ObjectMeta& metadata) {
  if (metadata.name == name_in_url) return {};
  if (metadata.name.empty()) {
    return Status::bad_request(
        fmt::format("the name of the object ({} based on URL) was undeterminable: name must be provided", name_in_url));
  }
  return Status::bad_request(
      fmt::format("the name of the object ({}) does not match the name on the URL ({})", metadata.name, name_in_url));
}

Result<int64_t> expected_version(const api::metav1::ObjectMeta& metadata) {
  auto version = parse_revision(metadata.resource_version);
  if (version.ok()) return version;
  return Status::bad_request(
      fmt::format("strconv.ParseUint: parsing {}: invalid syntax", api::go_quote(metadata.resource_version)));
}

Status check_preconditions(const api::ResourceInfo& resource, std::string_view key,
                           const api::metav1::ObjectMeta& stored, const Preconditions& preconditions) {
  const auto failed = [&](std::string_view what, std::string_view wanted, std::string_view actual) {
    return api::conflict(resource, stored.name,
                         fmt::format("StorageError: invalid object, Code: 4, Key: {}, ResourceVersion: 0, "
                                     "AdditionalErrorMsg: Precondition failed: {} in precondition: {}, {} in object "
                                     "meta: {}",
                                     key, what, wanted, what, actual));
  };
  if (!preconditions.uid.empty() && preconditions.uid != stored.uid)
    return failed("UID", preconditions.uid, stored.uid);
  if (!preconditions.resource_version.empty() && preconditions.resource_version != stored.resource_version) {
    return failed("ResourceVersion", preconditions.resource_version, stored.resource_version);
  }
  return {};
}

Result<Writer::Updated> Writer::update(const WriteRequest& request, const Change& change) {
  const WarningList noted = request.warnings != nullptr ? *request.warnings : WarningList();
  // Without a limit, as upstream: of those who race somebody always wins.
  for (;;) {
    if (request.warnings != nullptr) *request.warnings = noted;  // What an earlier try noticed does not count.
    CachedPointer stored;
    auto found = storage_->get(request.resource, request.ns, request.name);
    if (found.ok()) {
      stored = *found;
    } else if (!found.status().is(Reason::kNotFound) || !request.subresource.empty() ||
               !(request.applies || strategy::allow_create_on_update(storage_type(request.resource)))) {
      return found.status();
    }
    bool may_retry = false;
    auto updated = update_once(request, change, stored, may_retry);
    if (updated.ok() || !may_retry) return updated;
  }
}

Result<Writer::Updated> Writer::update_once(const WriteRequest& request, const Change& change,
                                            const CachedPointer& stored, bool& may_retry) {
  CachedPointer current = stored;  // in the working version
  if (stored && request.custom) TRY(extensions::convert_stored(*request.custom, {&current, 1}));
  TRY_ASSIGN(api::Object object, change(current.get()));
  if (stored && !request.applies) note_manager(request, current.get(), object, clock_->now());
  TRY(to_working_version(request, object));
  if (!stored) {
    if (request.applies && !object.metadata().uid.empty()) {
      return api::conflict(
          request.resource, request.name,
          fmt::format("uid mismatch: the provided object specified uid {}, and no existing object was found",
                      object.metadata().uid));
    }
    api::metav1::ObjectMeta nothing;
    nothing.name = request.name;
    TRY(check_preconditions(request.resource, storage_->key(request.resource, request.ns, request.name), nothing,
                            {.uid = object.metadata().uid, .resource_version = {}}));
    object.metadata().resource_version.clear();
    auto created = create(request, std::move(object));
    if (created.ok()) return Updated{*created, true};
    // Somebody else created it meanwhile: then this is an update.
    may_retry =
        created.status().is(Reason::kAlreadyExists) && storage_->get(request.resource, request.ns, request.name).ok();
    return created.status();
  }

  const api::Object& before = current->object();
  const api::metav1::ObjectMeta& old = before.metadata();
  api::metav1::ObjectMeta& metadata = object.metadata();
  TRY(settle_namespace(request.resource, old.namespace_, metadata));
  admission::Attributes attributes = attributes_of(request, admission::Operation::kUpdate);
  attributes.object = &object;
  attributes.old_object = &before;
  TRY(admission_.admit(attributes));
  if (attributes.reinvocation.wanted) {  // A webhook has changed the object.
    TRY(check_name(old.name, metadata));
    TRY(settle_namespace(request.resource, old.namespace_, metadata));
  }
  remove_duplicate_owners(metadata, /*admitted=*/true, request.warnings);
  TRY_ASSIGN(const store::Revision version, expected_version(metadata));
  if (version == 0) {
    if (!strategy::allow_unconditional_update(object.type())) {
      api::validation::ErrorList errors;
      errors.invalid(api::validation::Path("metadata.resourceVersion"), 0, "must be specified for an update");
      return api::invalid(request.resource.group, request.resource.resource, request.name, errors.take());
    }
  } else if (version != stored->revision()) {
    return api::conflict(request.resource, request.name);
  }
  metadata.resource_version = old.resource_version;
  if (request.subresource.empty()) {
    strategy::prepare_for_update(object, before, clock_->now(), level_);
  } else {
    strategy::prepare_for_subresource_update(object, before, request.subresource, clock_->now(), level_);
  }
  if (request.custom && request.subresource == "status") {
    extensions::prepare_for_status_update(object, before);
  } else if (request.custom) {
    extensions::prepare_for_update(*request.custom, object, before);
  }

  ServiceAllocator::Claim claim;
  if (auto* service = object.as<api::corev1::Service>(); service != nullptr && request.subresource.empty()) {
    TRY_ASSIGN(claim, services_->claim(before.as<api::corev1::Service>(), *service, request.dry_run));
  }
  std::unique_lock<std::mutex> names;
  if (auto* definition = object.as<api::apiextensionsv1::CustomResourceDefinition>();
      definition != nullptr && request.subresource.empty()) {
    names = lifecycle_->lock();
    TRY(lifecycle_->settle(*definition));
  }
  TRY(validate(request, object, &before));
  TRY(claim.refusal());
  if (request.warnings != nullptr) {
    request.warnings->add_all(request.subresource == "status" ? strategy::warnings_on_status(object)
                                                              : strategy::warnings_on_update(object, before, level_));
  }
  TRY(admission_.validate(attributes));

  if (deletes(object, old)) {
    const store::NotedWrites noted({request.note().author});
    Status removed = storage_->remove(request.resource, *stored, request.dry_run);
    may_retry = removed.is(Reason::kConflict);
    TRY(removed);
    release(request, before);
    return Updated{std::make_shared<const CachedObject>(stored->key(), stored->revision(), std::move(object))};
  }

  TRY(to_storage_version(request, object));
  if (is_unchanged(object, stored->object())) return Updated{stored};
  const store::NotedWrites noted(request.note());
  auto written =
      storage_->put(request.resource, std::move(object), stored->revision(), request.dry_run, request.oversize());
  // Who asked for a certain version finds out on the next round that it is no longer the stored one.
  may_retry = written.status().is(Reason::kConflict);
  TRY(written.status());
  if (!request.dry_run) claim.commit();
  return Updated{*written};
}

Result<CachedPointer> Writer::edit(const api::ResourceInfo& resource, std::string_view ns, std::string_view name,
                                   bool dry_run, const std::function<Status(api::Object& object)>& change) {
  for (;;) {
    TRY_ASSIGN(CachedPointer stored, storage_->get(resource, ns, name));
    api::Object object = stored->object().clone();
    TRY(change(object));
    if (same_bytes(object, stored->object())) return stored;
    auto written = storage_->put(resource, std::move(object), stored->revision(), dry_run);
    if (!written.status().is(Reason::kConflict)) return written;
  }
}

}  // namespace trireme::apiserver
