#include "explain/remedies.h"

#include <algorithm>
#include <vector>

#include "base/text.h"

namespace trireme::explain {
namespace {

struct Remedy {
  std::string_view opening;
  std::string_view text;
  std::string_view fields = {};
};

constexpr std::string_view kResourceFields = "resources containers.*.resources initContainers.*.resources";

constexpr std::string_view kRelaxAntiAffinity = "Add a node, or make the anti-affinity a preferred one.";
constexpr std::string_view kCheckDevices =
    "Check the ResourceClaim, and that a DRA driver publishes matching devices: `kubectl get resourceslices`.";

/// Nodes that fail at an earlier entry have passed more of the scheduler's filters, so that entry is the better advice.
constexpr Remedy kSchedulingRemedies[] = {
    {"cannot allocate all claims", kCheckDevices, "resourceClaims"},
    {"resourceclaim", kCheckDevices, "resourceClaims"},
    {"node(s) didn't match pod anti-affinity", kRelaxAntiAffinity, "affinity.podAntiAffinity"},
    {"node(s) didn't satisfy existing pods anti-affinity", kRelaxAntiAffinity, "affinity.podAntiAffinity"},
    {"node(s) didn't match pod affinity", "Start the pod that this one must run beside, or correct its podAffinity.",
     "affinity.podAffinity"},
    {"node(s) didn't match pod topology spread",
     "Add a node in another domain, or relax the pod's topologySpreadConstraints.", "topologySpreadConstraints"},
    {"node(s) had volume node affinity", "The pod's volume is on a node that cannot take the pod: make room there.",
     "nodeSelector affinity.nodeAffinity"},
    {"node(s) didn't find available persistent volumes", "Create a PersistentVolume that fits the claim."},
    {"Insufficient",
     "Lower the pod's requests, end other pods, or add a node; `kubectl describe nodes` shows what is taken.",
     kResourceFields},
    {"Too many pods", "Add a node, or raise --max-pods."},
    {"node(s) didn't have free ports", "Another pod has this hostPort: choose another port, or use a Service.",
     "containers.*.ports.*.hostPort hostNetwork"},
    {"node(s) didn't match Pod's node affinity",
     "Label a node to match, or correct the pod's nodeSelector or node affinity.",
     "nodeSelector affinity.nodeAffinity"},
    {"node(s) had untolerated taint",
     "Give the pod a toleration, or remove the taint with `kubectl taint`; a taint of node.kubernetes.io ends with its "
     "cause.",
     "tolerations"},
    {"node(s) were unschedulable", "Let a node take pods again with `kubectl uncordon`."},
    {"no nodes available", "Start a node with `trireme up` or `trireme join`."},
};

constexpr std::string_view kMeetLimitRange =
    "Keep the containers' requests and limits within the LimitRange: `kubectl describe limitrange`.";

constexpr Remedy kRefusalRemedies[] = {
    {"failed quota: ", "Give every container these requests and limits, or add a LimitRange with defaults.",
     kResourceFields},
    {"exceeded quota: ", "Lower the pods' requests, or raise the quota; `kubectl describe quota` shows what is used.",
     kResourceFields},
    {"violates PodSecurity ",
     "Change the pod template as the message says, or the namespace's label pod-security.kubernetes.io/enforce.",
     "securityContext containers.*.securityContext initContainers.*.securityContext containers.*.ports.*.hostPort "
     "volumes hostNetwork hostPID hostIPC"},
    {"error looking up service account ", "Create the service account, or correct serviceAccountName.",
     "serviceAccountName"},
    {"no PriorityClass ", "Create the PriorityClass, or correct priorityClassName.", "priorityClassName"},
    {"minimum ", kMeetLimitRange, kResourceFields},
    {"maximum ", kMeetLimitRange, kResourceFields},
    {"Internal error occurred: failed calling webhook ", "Repair the webhook's server, or delete its configuration."},
};

/// These are looked for anywhere in a program's output, in lower case.
constexpr Remedy kCrashRemedies[] = {
    {"exec format error", "Use an image for the node's processor architecture. "},
    {"read-only file system", "Mount an emptyDir where the program writes, or switch off readOnlyRootFilesystem. "},
    {"permission denied",
     "Give its user access: set fsGroup for a volume, mount an emptyDir where it writes, or correct runAsUser. "},
    {"address already in use",
     "A pod's containers share their ports, and with hostNetwork the node's: choose another port. "}};

/// What follows `separator`; all of `text` if it has none.
std::string_view after(std::string_view text, std::string_view separator) {
  const size_t at = text.find(separator);
  return at == std::string_view::npos ? text : text.substr(at + separator.size());
}

Remedy for_scheduling(std::string_view message) {
  std::vector<std::string_view> reasons = split_list(after(message, " nodes are available: "));
  for (std::string_view& reason : reasons) {
    if (is_digit(reason.front())) reason = after(reason, " ");
  }
  for (const Remedy& remedy : kSchedulingRemedies) {
    if (std::ranges::any_of(reasons, [&](std::string_view reason) { return reason.starts_with(remedy.opening); }))
      return remedy;
  }
  return {};
}

Remedy for_refusal(std::string_view message) {
  if (message.starts_with("Error creating: ")) message = after(message, ": ");
  std::string_view reason = after(message, "\" is forbidden: ");
  if (reason.starts_with('[')) reason.remove_prefix(1);
  for (const Remedy& remedy : kRefusalRemedies) {
    if (reason.starts_with(remedy.opening)) return remedy;
  }
  return {"", "Change the pod template, or the policy that the message names."};
}

}  // namespace

std::string scheduling_remedy(std::string_view message) { return std::string(for_scheduling(message).text); }

std::string_view scheduling_fields(std::string_view message) { return for_scheduling(message).fields; }

std::string crash_remedy(std::string_view output) {
  const std::string text = lowered(output);
  for (const Remedy& remedy : kCrashRemedies) {
    if (text.contains(remedy.opening)) return std::string(remedy.text);
  }
  return {};
}

std::string refusal_remedy(std::string_view message) { return std::string(for_refusal(message).text); }

std::string_view refusal_fields(std::string_view message) { return for_refusal(message).fields; }

}  // namespace trireme::explain
