#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/scheme.h"
#include "api/value.h"
#include "apiserver/authn/authn.h"
#include "apiserver/strategy/warning_list.h"
#include "base/clock.h"

namespace trireme::apiserver::extensions {
struct CustomVersion;
class Definitions;
}  // namespace trireme::apiserver::extensions

/// Checks and changes of objects on their way in, after decoding and defaulting, before validation and storage.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/
namespace trireme::apiserver::admission {

enum class Operation { kCreate, kUpdate, kDelete, kConnect };

/// A subresource whose clients see another kind than the stored one, as a Scale.
struct View {
  std::function<Result<api::Object>(const api::Object& stored)> show;
  std::function<Status(const api::Object& shown, api::Object& stored)> apply;
};

/// The mutating plugins run a second time when a webhook or a policy has changed the object.
struct Reinvocation {
  /// The webhooks or the policies of one request, each known by a key.
  struct Mutators {
    std::set<std::string> invoked;   ///< Those that ask to be called again and have seen the object as it is.
    std::set<std::string> outdated;  ///< Those that have seen an earlier state.
    api::Object output;              ///< What the first run of their plugin left.
  };

  bool wanted = false;
  bool running = false;
  Mutators webhooks;
  Mutators policies;

  /// A plugin calls `begin` and `end` around its run, and `record` after each mutator for which `is_due` was true.
  void begin(Mutators& mutators, const api::Object* object) const;
  bool is_due(const Mutators& mutators, const std::string& key) const {
    return !running || mutators.outdated.contains(key);
  }
  void record(Mutators& mutators, std::string key, bool changed, bool wants_reinvocation);
  void end(Mutators& mutators, const api::Object* object) const;
};

/// One write under way.
struct Attributes {
  Operation operation = Operation::kCreate;
  const api::ResourceInfo* resource = nullptr;  ///< As requested (its version is the object's).
  std::string subresource;
  std::string ns;
  std::string name;          ///< Empty while a name is yet to be generated.
  bool named_in_url = true;  ///< False for a POST: the name comes from the body, and authorizers have not seen it.
  const authn::UserInfo* user = nullptr;
  bool dry_run = false;
  bool patch = false;  ///< Whether the verb of an update is "patch".
  /// The object to be written, or a subresource's body; null for deletes. `admit` sees it as the client sent it, with
  /// defaults; `validate` as it will be stored.
  api::Object* object = nullptr;
  const api::Object* old_object = nullptr;                    ///< What is stored now; null for creates.
  WarningList* warnings = nullptr;                            ///< Sent as Warning headers.
  std::map<std::string, std::string>* annotations = nullptr;  ///< For the audit log; null without one.
  std::function<api::Value()> options;                        ///< The request's CreateOptions and the like.
  const View* view = nullptr;
  const extensions::CustomVersion* custom = nullptr;  ///< Null for built-in kinds.
  extensions::Definitions* definitions = nullptr;
  Reinvocation reinvocation;
  std::optional<Duration> deadline;  ///< From the request's `timeout`, on the monotonic clock.

  void warn(std::string warning) const {
    if (warnings != nullptr) warnings->add(std::move(warning));
  }
  /// The first value of a key stays.
  void annotate(std::string key, std::string value) const {
    if (annotations != nullptr) annotations->emplace(std::move(key), std::move(value));
  }
};

/// The object of a create of the main resource; null for anything else.
template <typename T>
T* created(const Attributes& attributes) {
  const bool create = attributes.operation == Operation::kCreate && attributes.subresource.empty();
  return create && attributes.object != nullptr ? attributes.object->as<T>() : nullptr;
}

/// The object of a create or an update of the main resource; null for anything else.
template <typename T>
T* written(const Attributes& attributes) {
  return attributes.object != nullptr && attributes.subresource.empty() ? attributes.object->as<T>() : nullptr;
}

/// Thread-safe; called concurrently. Failures are normally Forbidden or Invalid.
class Plugin {
 public:
  virtual ~Plugin() = default;
  /// Upstream's plugin name: "ServiceAccount".
  virtual std::string_view name() const = 0;
  /// Whether it is asked about kConnect, too, whose object has no metadata.
  virtual bool sees_connections() const { return false; }
  /// May change `*attributes.object`.
  virtual Status admit(Attributes& /*attributes*/) { return {}; }
  /// Must not change it. Runs after every plugin's `admit` and after validation.
  virtual Status validate(const Attributes& /*attributes*/) { return {}; }
  /// Appends Prometheus text.
  virtual void print_metrics(std::string& /*out*/) const {}
};

/// Plugins in order. Built before serving; constant afterwards.
class Chain {
 public:
  void add(std::shared_ptr<Plugin> plugin) { plugins_.push_back(std::move(plugin)); }
  bool empty() const { return plugins_.empty(); }
  Status admit(Attributes& attributes) const;
  Status validate(const Attributes& attributes) const;
  void print_metrics(std::string& out) const;

  bool provisions_namespaces = false;  ///< NamespaceAutoProvision: a create makes its namespace when that is missing.

 private:
  std::vector<std::shared_ptr<Plugin>> plugins_;
};

/// What messages call the object: its name, the prefix of the name to be generated, or "Unknown".
std::string shown_name(const Attributes& attributes);

/// A Forbidden status in upstream's words: `pods "x" is forbidden: REASON`.
Status forbidden(const Attributes& attributes, std::string_view reason);

}  // namespace trireme::apiserver::admission
