#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/scheme.h"
#include "api/status_convert.h"
#include "api/time.h"
#include "api/value.h"

/// Why an object does not work, and what to do: the engine of `trireme why` and of the console.
namespace trireme::explain {

struct ObjectName {
  std::string resource;  ///< As kubectl takes it: "deployments.apps".
  std::string kind;
  std::string ns;
  std::string name;

  auto operator<=>(const ObjectName&) const = default;
};

template <typename T>
ObjectName name_of(const T& object) {
  const api::ResourceInfo& info = api::resource_of<T>();
  return {api::GroupResource(info).to_string(), info.kind, object.metadata.namespace_, object.metadata.name};
}

/// kUnknown: there is nothing to judge by, or the user may not read it. That does not count against the object.
enum class Health : uint8_t { kHealthy, kUnknown, kProgressing, kTrouble };

/// One step of a request.
struct Hop {
  std::string name;
  Health health = Health::kUnknown;
  std::string text;
  std::optional<ObjectName> object;
};

/// An object whose change or deletion can have caused a trouble.
struct Suspect {
  ObjectName object;
  /// The paths that the failing check reads, separated by blanks. A list's element is chosen by its name, or by "*".
  std::string fields = {};
  /// Whether an earlier version, or null for none, passes the check. If not, the trouble is older. May be empty.
  std::function<bool(const api::Value& earlier)> passes = nullptr;
  api::Time until = {};        ///< Takes the place of the explanation's `since`.
  api::Time cleared = {};      ///< A run has gone well with the changes up to this time, so they are not the cause.
  std::string next_step = {};  ///< What must follow a revert, so that it reaches the pods. Whole sentences.
};

struct Explanation {
  Health health = Health::kTrouble;
  std::string cause;        ///< Whole sentences.
  std::string remedy = {};  ///< Likewise; may be empty.
  /// The other object in which the cause lies: a workload's pod, a pod's node or claim.
  std::optional<ObjectName> culprit = {};
  std::vector<Hop> hops = {};  ///< Of the request that was followed, up to the first that fails.
  /// When the trouble began, if a status tells. A later change is not its cause.
  api::Time since = {};
  std::vector<Suspect> suspects = {};  ///< They may refer to the Reader.
  bool is_note = false;                ///< With kUnknown: something unusual was seen, which may be intended.
  bool is_only_ready = false;          ///< With kHealthy: no call is known to have failed, but none to have succeeded.
  api::Value runs = {};                ///< The history of a pod or workload, newest first; else null.

  bool healthy() const { return health == Health::kHealthy || health == Health::kUnknown; }
  bool is_trouble() const { return health == Health::kTrouble; }
  std::string paragraph() const { return remedy.empty() ? cause : cause + " " + remedy; }
};

Explanation healthy(std::string cause, std::string remedy = {});
Explanation only_ready(std::string cause, std::string remedy = {});
Explanation unchecked(std::string cause);
/// For what would be a trouble if there were evidence that a client has met it.
Explanation as_note(Explanation finding);
Explanation progressing(std::string cause, std::string remedy = {});
Explanation trouble(std::string cause, std::string remedy = {});
/// `inner`, which explains `culprit`, as the explanation of another object. `lead` is a sentence to put first.
Explanation caused_by(ObjectName culprit, Explanation inner, const std::string& lead = {});

/// Of equally bad explanations the first stays. A note is worse than what was merely not checked.
void keep_worse(std::optional<Explanation>& worst, std::optional<Explanation> other);

/// Makes the worse of the two the first, and keeps the words and suspects of the other if it is a trouble or a note.
void combine(std::optional<Explanation>& worst, std::optional<Explanation> other);

/// Adds whole sentences, which may be empty, unless `text` has them.
void append(std::string& text, std::string_view sentences);

/// A message as the end of a sentence. Pods write some messages, so control characters are removed.
std::string clause(std::string_view message);

api::Value as_value(const ObjectName& name);
api::Value as_value(const Explanation& explanation);

}  // namespace trireme::explain
