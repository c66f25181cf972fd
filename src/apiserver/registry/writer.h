#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "api/level.h"
#include "api/names.h"
#include "api/object.h"
#include "api/scheme.h"
#include "api/types/metav1.h"
#include "apiserver/admission/admission.h"
#include "apiserver/authn/authn.h"
#include "apiserver/extensions/definitions.h"
#include "apiserver/registry/service_allocator.h"
#include "apiserver/strategy/warning_list.h"
#include "apiserver/watch/storage.h"
#include "base/clock.h"
#include "store/write_note.h"

namespace trireme::apiserver {

namespace extensions {
class Lifecycle;
}

/// What a write is about and who asks for it.
struct WriteRequest {
  const api::ResourceInfo& resource;
  std::string ns;
  std::string name;  ///< From the URL; empty for creates.
  std::string subresource;
  const authn::UserInfo& user;
  bool dry_run = false;
  WarningList* warnings = nullptr;
  extensions::CustomVersionPointer custom = nullptr;  ///< Null for built-in kinds.
  std::string manager = {};                           ///< Who owns what is written; empty: nobody, as before.
  bool applies = false;                               ///< The change has noted its fields itself, and may create.
  // See admission::Attributes.
  std::function<api::Value()> options = nullptr;
  std::map<std::string, std::string>* annotations = nullptr;
  const admission::View* view = nullptr;
  bool patch = false;
  api::Level level = {};       ///< Decides which fields a manager can own.
  bool of_collection = false;  ///< The request deletes a collection, so `name` is not from the URL.
  std::optional<Duration> deadline = std::nullopt;  ///< See admission::Attributes.

  Storage::Oversize oversize() const {
    return applies ? Storage::Oversize::kRefuse : Storage::Oversize::kDropManagedFields;
  }
  store::WriteNote note() const {
    return {user.impersonator ? user.impersonator->name + " as " + user.name : user.name, subresource == "status"};
  }
};

/// What must hold for the stored object; empty members hold always.
struct Preconditions {
  std::string uid;
  std::string resource_version;
};

/// Create, update and delete of every kind: metadata, admission, strategies, validation, optimistic concurrency,
/// finalizers and graceful deletion. Objects passed in may be in any served version. Thread-safe.
///
/// The order is upstream's: plugins change the decoded object as its client sent it, then the strategy prepares it (so
/// that what it computes includes the plugins' changes), names are generated, validation and validating plugins see
/// what will be stored.
class Writer {
 public:
  Writer(std::shared_ptr<Storage> storage, std::shared_ptr<Clock> clock, const admission::Chain& admission,
         std::shared_ptr<ServiceAllocator> services, std::shared_ptr<extensions::Definitions> definitions,
         std::shared_ptr<extensions::Lifecycle> lifecycle, api::RandomSource random, api::Level level);
  /// Called when an object has gone, with what it was, on the thread of who removed it. Set before the first write.
  using Removed = std::function<void(const WriteRequest& request, const api::Object& object)>;
  void on_removed(Removed call) { removed_ = std::move(call); }

  Result<CachedPointer> create(const WriteRequest& request, api::Object object);

  struct Updated {
    CachedPointer object;
    bool created = false;
  };
  /// Makes the new state from the stored one (null when there is none and the kind may be created by an update). Called
  /// again, with the newer state, when somebody else wrote in between.
  using Change = std::function<Result<api::Object>(const CachedObject* stored)>;
  Result<Updated> update(const WriteRequest& request, const Change& change);

  struct Deleted {
    CachedPointer object;  ///< As it was last.
    bool gone = false;     ///< Else it waits for its grace period or its finalizers.
  };
  Result<Deleted> remove(const WriteRequest& request, const api::metav1::DeleteOptions& options);

  /// A change of a stored object that no strategy and no admission sees (allocations, namespace phase, bindings).
  /// `change` edits a copy; when it fails nothing is written.
  Result<CachedPointer> edit(const api::ResourceInfo& resource, std::string_view ns, std::string_view name,
                             bool dry_run, const std::function<Status(api::Object& object)>& change);

  /// Admission of a body that is posted to a subresource and not stored itself (bindings, token requests).
  Status admit_body(const WriteRequest& request, api::Object& body);
  /// Admission of exec, attach, port forwarding or a proxy, whose options are the object.
  Status admit_connection(const WriteRequest& request, api::Object options);

  Storage& storage() { return *storage_; }
  api::Level level() const { return level_; }

 private:
  /// `has_version`: the client gave the object a resourceVersion.
  Result<CachedPointer> create_once(const WriteRequest& request, admission::Attributes& attributes, api::Object& object,
                                    bool has_version);
  Result<Updated> update_once(const WriteRequest& request, const Change& change, const CachedPointer& stored,
                              bool& may_retry);
  /// Validates an object that is ready to be stored; `old` is null for a new one. Invalid lists what is wrong.
  Status validate(const WriteRequest& request, const api::Object& object, const api::Object* old);
  Status check_namespace(const WriteRequest& request, std::string_view name);
  Result<Deleted> remove_once(const WriteRequest& request, const api::metav1::DeleteOptions& options,
                              const CachedPointer& stored);
  Status finish_removal(const WriteRequest& request, const CachedObject& stored);
  /// What a removal of `stored` frees.
  void release(const WriteRequest& request, const api::Object& removed);
  admission::Attributes attributes_of(const WriteRequest& request, admission::Operation operation);

  std::shared_ptr<Storage> storage_;
  std::shared_ptr<Clock> clock_;
  const admission::Chain& admission_;
  std::shared_ptr<ServiceAllocator> services_;
  std::shared_ptr<extensions::Definitions> definitions_;
  std::shared_ptr<extensions::Lifecycle> lifecycle_;
  Removed removed_;
  const api::RandomSource random_;
  const api::Level level_;
};

/// The group that refusals name: events of both APIs are of the core's kind.
std::string_view stored_group(const api::ResourceInfo& resource);

/// Makes `object` the version that admission, strategies and validation work on: the storage version of a built-in
/// kind, the request's version of a custom one.
Status to_working_version(const WriteRequest& request, api::Object& object);
/// From there to the version that is stored.
Status to_storage_version(const WriteRequest& request, api::Object& object);

// What holds for the metadata of every object that is written, whatever its kind.

/// Fills in the namespace of the request. BadRequest when the object names another one.
Status settle_namespace(const api::ResourceInfo& resource, std::string_view ns, api::metav1::ObjectMeta& metadata);

/// Clears the fields that only the server writes: what a client gives there is ignored when it creates an object.
void clear_system_fields(api::metav1::ObjectMeta& metadata);

/// BadRequest when the object has another name than the URL, or none.
Status check_name(std::string_view name_in_url, const api::metav1::ObjectMeta& metadata);

/// The version of the stored object that a write is meant for; 0 for any.
Result<int64_t> expected_version(const api::metav1::ObjectMeta& metadata);

/// Removes owner references that are there more than once, with a warning. `admitted`: admission plugins may have added
/// them.
void remove_duplicate_owners(api::metav1::ObjectMeta& metadata, bool admitted, WarningList* warnings);

/// Conflict, in the words for deletions, unless the stored object is the one that is meant.
Status check_deletion(const api::ResourceInfo& resource, const api::metav1::ObjectMeta& stored,
                      const api::metav1::Preconditions& wanted);

/// Conflict in upstream's words, which name the object's key in the store, when `stored` does not meet them.
Status check_preconditions(const api::ResourceInfo& resource, std::string_view key,
                           const api::metav1::ObjectMeta& stored, const Preconditions& preconditions);

}  // namespace trireme::apiserver
