#include "explain/deletions.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "base/text.h"

namespace trireme::explain {
namespace {

constexpr Duration kTimeForFinalizers = std::chrono::seconds(10);
/// Pods have 30 seconds to end, unless they ask for more.
constexpr Duration kTimeForContent = std::chrono::seconds(45);

constexpr const char* kCheckFinalizer =
    "Check the controller that owns the finalizer; remove it by hand only if that controller is uninstalled.";

}  // namespace

bool is_overdue(const api::metav1::ObjectMeta& metadata, WallTime now) {
  return metadata.deletion_timestamp && now - metadata.deletion_timestamp->wall() > kTimeForFinalizers;
}

Explanation explain_deletion(std::string_view kind, const api::metav1::ObjectMeta& metadata, WallTime now) {
  const std::string subject = fmt::format("{} {} is being deleted", kind, metadata.name);
  if (metadata.finalizers.empty()) return progressing(subject + ".");
  const Health health = is_overdue(metadata, now) ? Health::kTrouble : Health::kProgressing;
  if (metadata.finalizers == std::vector<std::string>{"foregroundDeletion"})
    return {health, subject + " and waits for the objects that it owns.", "Find out why these are not deleted."};
  return {health, fmt::format("{} and waits for the finalizers {}.", subject, join_texts(metadata.finalizers, ", ")),
          kCheckFinalizer};
}

Explanation explain_object(Reader& reader, const api::corev1::Namespace& ns) {
  if (!ns.metadata.deletion_timestamp) return healthy(fmt::format("Namespace {} is active.", ns.metadata.name));
  const auto holds = [&](std::string_view type) { return api::is_condition_true(ns.status.conditions, type); };
  const auto message = [&](std::string_view type) {
    return clause(api::find_condition(ns.status.conditions, type)->message);
  };
  const std::string subject = fmt::format("Namespace {} is being deleted.", ns.metadata.name);
  if (holds("NamespaceDeletionDiscoveryFailure")) {
    return trouble(subject + " " + message("NamespaceDeletionDiscoveryFailure"),
                   "Repair or delete the APIService that is not available: `kubectl get apiservices`.");
  }
  if (holds("NamespaceDeletionContentFailure"))
    return trouble(subject + " " + message("NamespaceDeletionContentFailure"));
  if (!holds("NamespaceContentRemaining")) return explain_deletion("Namespace", ns.metadata, reader.now());
  Explanation waiting = progressing(subject + " " + message("NamespaceContentRemaining"));
  if (holds("NamespaceFinalizersRemaining")) {
    waiting.cause += " " + message("NamespaceFinalizersRemaining");
    waiting.remedy = kCheckFinalizer;
  }
  if (reader.now() - ns.metadata.deletion_timestamp->wall() > kTimeForContent) waiting.health = Health::kTrouble;
  return waiting;
}

}  // namespace trireme::explain
