#include "diagnosis/pod_explanation.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "api/conditions.h"
#include "api/selectors.h"
#include "base/text.h"
#include "kubelet/spec/environment.h"

namespace trireme::diagnosis {
namespace {

namespace corev1 = api::corev1;

/// What to do when a message contains `sign`. "{}" is the pod's namespace.
struct Hint {
  std::string_view sign;
  std::string_view remedy;
};

constexpr Hint kSchedulingHints[] = {
    {"Insufficient",
     "Lower the pod's requests, end other pods, or add a node; `kubectl describe nodes` shows what is taken."},
    {"affinity/selector", "Label a node to match, or correct the pod's nodeSelector or node affinity."},
    {"free ports", "Another pod has this hostPort on each node: choose another port, or use a Service."},
    {"anti-affinity", "Add a node, or make the pod's anti-affinity a preferred one."},
    {"topology spread", "Add a node in another domain, or relax the pod's topologySpreadConstraints."},
    {"persistentvolumeclaim", "Create the claim, or correct its name in the pod's volumes."},
    {"olume node affinity", "The pod's volume is on a node that cannot take the pod: make room there."},
    {"resourceclaim",
     "Check the ResourceClaim, and that a DRA driver publishes matching devices: `kubectl get resourceslices`."},
    {"unschedulable", "Let a node take pods again with `kubectl uncordon`."},
    {"taint",
     "Give the pod a toleration, or remove the taint with `kubectl taint`; a taint of node.kubernetes.io goes with its "
     "cause."},
    {"Too many pods", "Add a node, or raise --max-pods."},
    {"no nodes", "Start a node with `trireme up` or `trireme join`."},
};

constexpr Hint kImageHints[] = {
    {"not found", "Check the image's name and tag."},
    {"authoriz",
     "Check the name; for a private image create a secret with `kubectl create secret docker-registry` and list it in "
     "imagePullSecrets."},
    {"denied",
     "Check the name; for a private image create a secret with `kubectl create secret docker-registry` and list it in "
     "imagePullSecrets."},
    {"Too Many Requests", "The registry limits pulls: log in to it with imagePullSecrets, or set --registry-mirror."},
    {"x509", "Add the registry's certificate authority to the node's trusted ones."},
    {"no match for platform", "The image is not built for this node's architecture: use one that is."},
    {"policy of Never", "Put the image's archive into the node's folder of images, or change imagePullPolicy."},
    {"dial tcp", "The node cannot reach the registry: check its network and DNS, or set --registry-mirror."},
    {"", "Check the image's name and tag, and that the node can reach the registry."},
};

constexpr Hint kSetupHints[] = {
    {"couldn't find key", "Add the key, correct its name in the pod, or mark the reference as optional."},
    {"non-existent", "Add the key, correct its name in the pod, or mark the volume as optional."},
    {"registered CSI drivers", "Install the driver's node plugin, or find out why its pod on this node does not run."},
    {"not attached", "`kubectl get volumeattachments` shows where the volume is, and the driver's errors."},
    {"Multi-Attach", "End the pod that uses the volume on the other node."},
    {"DRA driver", "Find out why the driver's pod on this node does not work."},
    {"device", "Check the device plugin's pod on this node."},
    {"runAsNonRoot", "Set runAsUser to a number other than 0, or use an image with such a user."},
    {"hostPath", "Create the path on the node, or correct the volume's type."},
    {"executable file not found", "Correct the container's command; the image has no such program."},
    {"no such file", "Correct the container's command or paths."},
    {"network", "Run `trireme doctor` on the node."},
    {"not found", "Create it in namespace {}, or correct its name in the pod; the pod then starts by itself."},
};

constexpr Hint kFailureHints[] = {
    {"OutOf", "Leave spec.nodeName to the scheduler, or lower the pod's requests."},
    {"Evicted", "Give its containers requests and limits that match their use, or free the resource on the node."},
    {"Sysctl", "Allow the sysctl on the node: --kubelet-arg allowed-unsafe-sysctls=NAME."},
    {"NodePorts", "Choose another hostPort, or use a Service."},
    {"DeadlineExceeded", "Raise activeDeadlineSeconds, or find out what took so long."},
    {"", "A failed pod never starts again: delete it, and create it again unless a controller does."},
};

constexpr Hint kRefusalHints[] = {
    {"must specify", "Give every container these requests and limits, or add a LimitRange with defaults."},
    {"quota", "Lower the pods' requests, or raise the quota; `kubectl describe quota` shows what is used."},
    {"PodSecurity",
     "Change the pod template as the message says, or the namespace's label pod-security.kubernetes.io/enforce."},
    {"serviceaccount", "Create the service account, or correct serviceAccountName."},
    {"failed calling webhook", "Repair the webhook's server, or delete its configuration."},
    {"", "Change the pod template, or the policy that the message names."},
};

std::string remedy_for(std::span<const Hint> hints, std::string_view message, std::string_view ns = {}) {
  for (const Hint& hint : hints) {
    if (message.find(hint.sign) != std::string_view::npos) return fmt::format(fmt::runtime(hint.remedy), ns);
  }
  return {};
}

/// A message as the end of a sentence. Pods write some of it, so control characters must not reach the terminal.
std::string clause(std::string_view message) {
  std::string text(trimmed(message));
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
  while (text.ends_with('.') || text.ends_with(':')) text.pop_back();
  return text + ".";
}

class PodExplainer {
 public:
  explicit PodExplainer(const PodFacts& facts) : facts_(facts), pod_(facts.pod) {}

  Explanation explain() const {
    if (pod_.metadata.deletion_timestamp) return terminating();
    if (pod_.status.phase == corev1::kPodSucceeded) return {true, said("has completed successfully."), {}};
    if (pod_.status.phase == corev1::kPodFailed && !pod_.status.reason.empty()) {
      return {false, said("has failed ({}): {}", pod_.status.reason, clause(pod_.status.message)),
              remedy_for(kFailureHints, pod_.status.reason)};
    }
    if (pod_.spec.node_name.empty()) return unscheduled();
    if (auto trouble = node_trouble()) return *trouble;
    for (const auto* list : {&pod_.status.init_container_statuses, &pod_.status.container_statuses}) {
      for (const corev1::ContainerStatus& container : *list) {
        if (auto trouble = container_trouble(container, list == &pod_.status.init_container_statuses)) return *trouble;
      }
    }
    const auto* ready = api::find_condition(pod_.status.conditions, corev1::kPodReady);
    if (ready == nullptr) {
      return {false, said("is bound to node {}, which has not reported on it.", pod_.spec.node_name),
              "Check that the node exists and runs: `kubectl get nodes`."};
    }
    if (ready->status != "True") return {false, said("is not ready: {}", clause(ready->message)), {}};
    return {true, said("is running and ready on node {}.", pod_.spec.node_name) + restarts(), isolation()};
  }

 private:
  template <typename... Arguments>
  std::string said(fmt::format_string<Arguments...> format, Arguments&&... arguments) const {
    return fmt::format("Pod {} {}", pod_.metadata.name, fmt::format(format, std::forward<Arguments>(arguments)...));
  }

  /// The newest event that `fits`; null when there is none.
  template <typename Fits>
  const corev1::Event* newest(Fits fits) const {
    const auto found = std::find_if(facts_.events.rbegin(), facts_.events.rend(), fits);
    return found == facts_.events.rend() ? nullptr : &*found;
  }

  const corev1::Event* failed_probe(const std::string& container, bool readiness) const {
    return newest([&](const corev1::Event& event) {
      return event.reason == "Unhealthy" && event.involved_object.field_path.ends_with("{" + container + "}") &&
             event.message.starts_with("Readiness") == readiness;
    });
  }

  std::string logs(const std::string& container, bool previous) const {
    return fmt::format("`kubectl logs -n {} {} -c {}{}`", pod_.metadata.namespace_, pod_.metadata.name, container,
                       previous ? " --previous" : "");
  }

  Explanation terminating() const {
    if (!pod_.metadata.finalizers.empty()) {
      return {false,
              said("is being deleted and waits for the finalizers {}.", fmt::join(pod_.metadata.finalizers, ", ")),
              "Check the controller that owns them; remove one by hand only if that controller is gone."};
    }
    if (auto trouble = node_trouble()) return *trouble;
    if (const auto* event = newest([](const corev1::Event& each) { return each.reason == "FailedUnmount"; })) {
      return {false, said("is being deleted, but: {}", clause(event->message)),
              remedy_for(kSetupHints, event->message, pod_.metadata.namespace_)};
    }
    return {false,
            said("is being deleted; its containers have {} seconds to end.",
                 pod_.metadata.deletion_grace_period_seconds.value_or(0)),
            "A program that always takes this long does not handle SIGTERM."};
  }

  Explanation unscheduled() const {
    if (!pod_.spec.scheduling_gates.empty()) {
      return {false, said("waits for the scheduling gate {}.", pod_.spec.scheduling_gates.front().name),
              "Check the controller that removes it."};
    }
    for (const auto& claim : facts_.claims) {
      const auto* event =
          newest([&](const corev1::Event& each) { return each.involved_object.uid == claim.metadata.uid; });
      if (claim.status.phase == corev1::kClaimBound || event == nullptr || event->reason.starts_with("WaitFor"))
        continue;
      return {false, said("waits for the volume of claim {}: {}", claim.metadata.name, clause(event->message)),
              "Check the claim's storageClassName against `kubectl get storageclasses`, and that the class's "
              "provisioner runs."};
    }
    const auto* scheduled = api::find_condition(pod_.status.conditions, corev1::kPodScheduled);
    if (scheduled == nullptr) {
      return {false, said("has not been looked at by its scheduler, {}.", pod_.spec.scheduler_name),
              "Check that this scheduler runs."};
    }
    const std::string message = scheduled->message.substr(0, scheduled->message.find(" preemption:"));
    return {false, said("fits on no node: {}", clause(message)), remedy_for(kSchedulingHints, message)};
  }

  std::optional<Explanation> node_trouble() const {
    const auto* ready = facts_.node ? api::find_condition(facts_.node->status.conditions, corev1::kNodeReady) : nullptr;
    if (ready == nullptr || ready->status == "True") return std::nullopt;
    return Explanation{false,
                       said("is on node {}, which is not ready: {}", pod_.spec.node_name, clause(ready->message)),
                       "Run `trireme doctor` on that machine; if it is gone for good, delete its Node object."};
  }

  /// Times of events are whole seconds, so the order of the list does not tell whether a short pull has ended.
  bool is_running_pull(const corev1::Event& pull) const {
    return pull.reason == "Pulling" && newest([&](const corev1::Event& each) {
                                         return each.reason == "Pulled" &&
                                                each.involved_object.field_path == pull.involved_object.field_path &&
                                                each.last_timestamp.wall() >= pull.last_timestamp.wall();
                                       }) == nullptr;
  }

  /// A container that has not been created: what the pod as a whole still lacks.
  Explanation preparing() const {
    // Images are pulled while volumes and network are set up, so a pull is what the pod waits for only after those.
    const auto* sandbox = api::find_condition(pod_.status.conditions, "PodReadyToStartContainers");
    const bool has_sandbox = sandbox != nullptr && sandbox->status == "True";
    const auto* event = newest([&](const corev1::Event& each) {
      const bool is_trouble = each.type == corev1::kEventTypeWarning && each.reason != "FailedScheduling" &&
                              each.reason != "DNSConfigForming";
      return each.involved_object.kind == "Pod" && (is_trouble || (has_sandbox && is_running_pull(each)));
    });
    if (event == nullptr)
      return {false, said("is being started on node {}; nothing has failed so far.", pod_.spec.node_name), {}};
    if (event->reason == "Pulling") return {false, said("waits for an image: {}", clause(event->message)), {}};
    return {false, said("cannot start: {}", clause(event->message)),
            remedy_for(kSetupHints, event->message, pod_.metadata.namespace_)};
  }

  Explanation ended(const corev1::ContainerStatus& container, const corev1::ContainerStateTerminated& end) const {
    const std::string subject =
        said("{}: container {}", container.restart_count > 0 ? "keeps restarting" : "has trouble", container.name);
    if (end.reason == "OOMKilled") {
      const corev1::Container* spec = kubelet::find_container(pod_, container.name);
      const Quantity limit = spec == nullptr ? Quantity() : spec->resources.limits.get("memory");
      if (limit.is_zero())
        return {false, subject + " was killed because memory ran out.",
                "Give it a memory request that matches its use."};
      return {
          false,
          fmt::format("{} was killed because it needed more memory than its limit of {}.", subject, limit.to_string()),
          "Raise resources.limits.memory, or make the program use less."};
    }
    if (const auto* probe = failed_probe(container.name, false)) {
      return {false, fmt::format("{} was stopped because of a probe. {}", subject, clause(probe->message)),
              "Correct the probe's port, path or command, or give a slow program a startupProbe."};
    }
    if (end.reason == "StartError") {
      return {false, fmt::format("{} could not be started: {}", subject, clause(end.message)),
              remedy_for(kSetupHints, end.message, pod_.metadata.namespace_)};
    }
    if (end.exit_code == 0)
      return {false, subject + " ends at once with exit code 0.", "Run its program in the foreground, or use a Job."};
    return {false,
            fmt::format("{} ended with exit code {}{}", subject, end.exit_code,
                        end.message.empty() ? "." : ": " + clause(end.message)),
            fmt::format("Read its output with {}.", logs(container.name, false))};
  }

  std::optional<Explanation> container_trouble(const corev1::ContainerStatus& container, bool is_init) const {
    if (container.ready) return std::nullopt;
    if (const auto& end = container.state.terminated) {
      const bool is_done = end->exit_code == 0 && (is_init || pod_.spec.restart_policy != corev1::kRestartPolicyAlways);
      return is_done ? std::nullopt : std::optional(ended(container, *end));
    }
    if (const auto& waiting = container.state.waiting) {
      const std::string& reason = waiting->reason;
      if (reason == "CrashLoopBackOff" && container.last_state.terminated)
        return ended(container, *container.last_state.terminated);
      if (reason == "ContainerCreating" || reason == "PodInitializing") return preparing();
      const bool of_image = reason.find("Image") != std::string::npos;
      return Explanation{false,
                         said("cannot {} container {}: {}", of_image ? "get the image of" : "start", container.name,
                              clause(waiting->message)),
                         of_image ? remedy_for(kImageHints, waiting->message)
                                  : remedy_for(kSetupHints, waiting->message, pod_.metadata.namespace_)};
    }
    if (const auto* probe = failed_probe(container.name, container.started.value_or(true))) {
      return Explanation{false,
                         said("runs, but container {} is not ready, so services send it nothing. {}", container.name,
                              clause(probe->message)),
                         fmt::format("Correct the probe, or read {}.", logs(container.name, false))};
    }
    return Explanation{
        false, said("waits for {}container {}, which runs.", is_init ? "init " : "the first probe of ", container.name),
        fmt::format("Read {}.", logs(container.name, false))};
  }

  std::string restarts() const {
    std::string text;
    for (const corev1::ContainerStatus& container : pod_.status.container_statuses) {
      if (!container.last_state.terminated) continue;
      text += fmt::format(" Container {} was restarted {} times, last after {} with exit code {}; see {}.",
                          container.name, container.restart_count, container.last_state.terminated->reason,
                          container.last_state.terminated->exit_code, logs(container.name, true));
    }
    return text;
  }

  std::string isolation() const {
    std::vector<std::string> names;
    for (const auto& policy : facts_.policies) {
      const auto selector = api::LabelSelector::from(policy.spec.pod_selector);
      if (!selector.ok() || !selector->matches(pod_.metadata.labels) || pod_.spec.host_network) continue;
      names.push_back(fmt::format("{} ({})", policy.metadata.name, fmt::join(policy.spec.policy_types, ", ")));
    }
    if (names.empty()) return {};
    return fmt::format(
        "If connections fail: network policies restrict it, {}; `trireme policy` on the node counts what they drop.",
        fmt::join(names, ", "));
  }

  const PodFacts& facts_;
  const corev1::Pod& pod_;
};

}  // namespace

Explanation explain_pod(const PodFacts& facts) { return PodExplainer(facts).explain(); }

Explanation explain_refusal(const std::string& subject, const std::string& message) {
  return {false, fmt::format("{} cannot create pods: {}", subject, clause(message)),
          remedy_for(kRefusalHints, message)};
}

}  // namespace trireme::diagnosis
