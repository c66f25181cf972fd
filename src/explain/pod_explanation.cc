#include "explain/pod_explanation.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/conditions.h"
#include "api/containers.h"
#include "api/restart_rules.h"
#include "api/runs.h"
#include "api/selectors.h"
#include "base/text.h"
#include "explain/deletions.h"
#include "explain/remedies.h"
#include "explain/suspects.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;

/// A start that takes longer counts as trouble.
constexpr Duration kSlowStart = std::chrono::minutes(5);
/// A container with this many restarts is in a loop, unless it has run for kSteadyRun.
constexpr int kRestartsOfLoop = 3;
constexpr Duration kSteadyRun = std::chrono::minutes(1);
/// The container runtime's own process needs more.
constexpr int64_t kLeastUsableMemory = 1 << 20;
constexpr Duration kBriefRun = std::chrono::seconds(10);
constexpr int kNotExecutable = 126;
constexpr int kCommandNotFound = 127;
constexpr int kKilledBySigkill = 137;
constexpr int kKilledBySigterm = 143;

bool is_in_loop(const corev1::ContainerStatus& container, WallTime now) {
  // A worker may end by design after a good run.
  if (const auto& end = container.last_state.terminated;
      end && end->exit_code == 0 && end->started_at && end->finished_at &&
      end->finished_at.unix_seconds() - end->started_at.unix_seconds() >= api::kSteadySeconds)
    return false;
  return container.restart_count >= kRestartsOfLoop && container.last_state.terminated && container.state.running &&
         container.state.running->started_at && now - container.state.running->started_at.wall() < kSteadyRun;
}

std::string output_sentence(const std::string& output) {
  return output.empty() ? "" : " Its last output: " + clause(output);
}

/// The kubelet, the runtime and the resolver each put the image's name before their cause.
std::string without_repeated_image(std::string message) {
  static const RE2 kWrapper(
      R"re((?:Back-off pulling image|failed to pull and unpack image|failed to resolve reference) "[^"]*": )re"
      R"re(|ErrImagePull: |rpc error: code = \w+ desc = )re");
  static const RE2 kImage(R"re((?:image|reference) "([^"]*)": )re");
  std::string image;
  if (!RE2::PartialMatch(message, kImage, &image) || RE2::GlobalReplace(&message, kWrapper, "") == 0) return message;
  return !message.contains(image) ? fmt::format("{}: {}", image, message) : message;
}

std::string failure_remedy(std::string_view reason, std::string_view message) {
  if (message.starts_with("Usage of EmptyDir volume"))
    return "Raise the volume's sizeLimit, or make the program write less there.";
  if (message.contains(" exceeded its local ephemeral storage limit") ||
      message.starts_with("Pod ephemeral local storage usage"))
    return "Raise resources.limits.ephemeral-storage, or make the program write less: its logs and emptyDirs count.";
  if (reason.starts_with("Preempt")) return "Add a node, or give the pod a higher priorityClassName.";
  if (reason.starts_with("OutOf")) return "Leave spec.nodeName to the scheduler, or lower the pod's requests.";
  if (reason == "Evicted")
    return "Give its containers requests and limits that match their use, or free the resource on the node.";
  if (reason == "SysctlForbidden") return "Allow the sysctl on the node: --kubelet-arg allowed-unsafe-sysctls=NAME.";
  if (reason == "NodePorts") return "Choose another hostPort, or use a Service.";
  if (reason == "DeadlineExceeded") return "Raise activeDeadlineSeconds, or find out what took so long.";
  return "A failed pod never starts again: delete it, and create it again unless a controller does.";
}

class PodExplainer {
 public:
  explicit PodExplainer(const PodFacts& facts) : facts_(facts), pod_(facts.pod) {}

  Explanation explain() const {
    if (pod_.metadata.deletion_timestamp) return terminating();
    if (pod_.status.phase == corev1::kPodSucceeded) return healthy(said("has completed successfully."));
    if (pod_.status.phase == corev1::kPodFailed && !pod_.status.reason.empty()) {
      return trouble(said("has failed ({}): {}", pod_.status.reason, clause(pod_.status.message)),
                     failure_remedy(pod_.status.reason, pod_.status.message));
    }
    Explanation explanation = unfinished();
    const api::Time created = pod_.metadata.creation_timestamp;
    if (explanation.health == Health::kProgressing && created && facts_.now - created.wall() > kSlowStart &&
        pod_.status.phase == corev1::kPodPending)
      explanation.health = Health::kTrouble;
    return explanation;
  }

  Explanation death(const api::Run& run) const {
    if (run.end == api::Run::End::kPodFailed)
      return reading("volumes resources containers.*.resources containers.*.image priorityClassName",
                     trouble(fmt::format("Pod {} has failed ({}): {}", run.pod, run.reason, clause(run.message)),
                             failure_remedy(run.reason, run.message)));
    const std::string subject = fmt::format("Container {} of pod {}", run.container, run.pod);
    for (const auto* list : {&pod_.status.init_container_statuses, &pod_.status.container_statuses}) {
      const auto container = std::ranges::find(*list, run.container, &corev1::ContainerStatus::name);
      if (container == list->end()) continue;
      for (const corev1::ContainerState* state : {&container->state, &container->last_state}) {
        if (state->terminated && state->terminated->finished_at == api::Time::from_unix(run.ended))
          return ended(subject, *container, *state->terminated);
      }
    }
    if (run.reason == "OOMKilled") return out_of_memory(subject, run.container);
    return of_program(run.container, "", trouble(fmt::format("{} ended with exit code {}.", subject, run.exit_code)));
  }

 private:
  template <typename... Arguments>
  std::string said(fmt::format_string<Arguments...> format, Arguments&&... arguments) const {
    return fmt::format("Pod {} {}", pod_.metadata.name, fmt::format(format, std::forward<Arguments>(arguments)...));
  }

  /// `fields` of the pod's spec decide the step that fails.
  Explanation reading(std::string_view fields, Explanation explanation) const {
    return suspecting(std::move(explanation), source_of(pod_, fields));
  }

  static std::string of_container(const std::string& name, std::string_view fields) {
    return fields_below("containers." + name, fields) + fields_below("initContainers." + name, fields);
  }

  /// A program that runs also depends on the values of its Secrets and ConfigMaps.
  Explanation of_program(const std::string& container, std::string_view probe, Explanation explanation) const {
    explanation.suspects = facts_.references;
    return reading(of_container(container, "image command args env envFrom workingDir securityContext volumeMounts") +
                       of_container(container, probe) +
                       "volumes securityContext serviceAccountName dnsPolicy dnsConfig",
                   std::move(explanation));
  }

  /// A known cause replaces the general advice.
  Explanation diagnosed(const Symptom& symptom, Explanation explanation) const {
    if (const auto known = facts_.known_cause ? facts_.known_cause(symptom) : std::nullopt) {
      append(explanation.cause, known->cause);
      explanation.remedy = known->remedy;
    }
    return explanation;
  }

  Explanation lacking(std::string_view fields, Explanation explanation) const {
    if (!facts_.missing) return reading(fields, std::move(explanation));
    explanation.suspects = {facts_.references.back()};
    return reading(facts_.missing->referrer, std::move(explanation));
  }

  Explanation unfinished() const {
    if (facts_.claim_trouble)
      return reading("volumes.*.persistentVolumeClaim volumes.*.ephemeral nodeName", *facts_.claim_trouble);
    if (pod_.spec.node_name.empty()) return unscheduled();
    if (facts_.node_trouble && pod_.status.phase != corev1::kPodFailed) return *facts_.node_trouble;
    if (auto found = containers_trouble()) return found->is_trouble() ? unusable_memory().value_or(*found) : *found;
    if (auto held = held_by_sidecar()) return *held;
    const auto* ready = api::find_condition(pod_.status.conditions, corev1::kPodReady);
    if (ready == nullptr) {
      return progressing(said("is bound to node {}, which has not reported on it.", pod_.spec.node_name),
                         "Check that the node runs: `kubectl get nodes`.");
    }
    if (ready->status == "True")
      return only_ready(said("is running and ready on node {}.", pod_.spec.node_name) + restarts(), isolation());
    if (ready->reason == "ReadinessGatesNotReady") {
      return trouble(said("is not ready: {}", clause(ready->message)),
                     "Check the controller that sets the condition of the readiness gate.");
    }
    return progressing(ready->message.empty() ? said("is not ready.")
                                              : said("is not ready: {}", clause(ready->message)));
  }

  const corev1::Event* container_event(const std::string& container, std::string_view reason,
                                       std::string_view opening = {}) const {
    return facts_.events.newest([&](const corev1::Event& event) {
      return event.reason == reason && event.involved_object.field_path.ends_with("{" + container + "}") &&
             event.message.starts_with(opening);
    });
  }

  std::string logs(const std::string& container, bool previous) const {
    return fmt::format("`kubectl logs -n {} {} -c {}{}`", pod_.metadata.namespace_, pod_.metadata.name, container,
                       previous ? " --previous" : "");
  }

  Explanation terminating() const {
    if (facts_.node_trouble) return *facts_.node_trouble;
    if (!pod_.metadata.finalizers.empty()) return explain_deletion("Pod", pod_.metadata, facts_.now);
    if (const auto* event = facts_.events.newest_of({"FailedUnmount", "FailedUnprepareDynamicResources"})) {
      return trouble(said("is being deleted, but: {}", clause(event->message)), "Check the driver's pod on this node.");
    }
    if (const auto* event = facts_.events.newest_of({"FailedKillPod"})) {
      return trouble(said("is being deleted, but: {}", clause(event->message)),
                     fmt::format("Run `trireme doctor` on node {}.", pod_.spec.node_name));
    }
    if (is_overdue(pod_.metadata, facts_.now)) {
      return trouble(said("is being deleted, and its containers should have ended by now."),
                     fmt::format("Run `trireme doctor` on node {}.", pod_.spec.node_name));
    }
    return progressing(said("is being deleted; its containers have {} seconds to end.",
                            pod_.metadata.deletion_grace_period_seconds.value_or(0)),
                       "A program that always takes this long does not handle SIGTERM.");
  }

  Explanation unscheduled() const {
    if (!pod_.spec.scheduling_gates.empty()) {
      return progressing(said("waits for the scheduling gate {}.", pod_.spec.scheduling_gates.front().name),
                         "Check the controller that removes it.");
    }
    const auto* scheduled = api::find_condition(pod_.status.conditions, corev1::kPodScheduled);
    if (scheduled == nullptr) {
      return progressing(said("has not been looked at by its scheduler, {}.", pod_.spec.scheduler_name),
                         "Check that this scheduler runs.");
    }
    if (scheduled->reason == "SchedulerError")
      return progressing(said("is scheduled again after an error: {}", clause(scheduled->message)));
    const std::string message = scheduled->message.substr(0, scheduled->message.find(" preemption:"));
    return reading(scheduling_fields(message),
                   trouble(said("fits on no node: {}", clause(message)), scheduling_remedy(message)));
  }

  /// "512m" is 0.512 bytes, and what fails because of it does not say so.
  std::optional<Explanation> unusable_memory() const {
    for (const auto* list : {&pod_.spec.init_containers, &pod_.spec.containers}) {
      for (const corev1::Container& container : *list) {
        const Quantity limit = container.resources.limits.get("memory");
        if (limit.is_zero() || limit.value() >= kLeastUsableMemory) continue;
        const std::string text = limit.to_string();
        const bool is_milli = text.ends_with('m');
        return reading(
            of_container(container.name, "resources.limits.memory"),
            trouble(said("cannot run container {} within its memory limit of {}, which means {} bytes.", container.name,
                         text, limit.to_double()),
                    fmt::format("For megabytes write {}Mi.", is_milli ? limit.milli_value() : limit.value())));
      }
    }
    return std::nullopt;
  }

  std::string missing_remedy() const {
    if (!facts_.missing) return {};
    const auto& [kind, name, key, referrer] = *facts_.missing;
    if (key.empty()) {
      return fmt::format(
          "Create it in namespace {}, or correct its name in the pod; the pod starts by itself when {} "
          "{} exists.",
          pod_.metadata.namespace_, kind, name);
    }
    return fmt::format("Add the key, correct its name in the pod, or mark the reference to {} {} as optional.", kind,
                       name);
  }

  std::string mount_remedy(const corev1::Event& event) const {
    for (const corev1::Volume& volume : pod_.spec.volumes) {
      if (!event.message.contains(fmt::format("for volume \"{}\"", volume.name))) continue;
      if (volume.volume_source.host_path) return "Create the path on the node, or correct the volume's type.";
      if (volume.volume_source.csi)
        return "Install the driver's node plugin, or find out why its pod on this node does not run.";
    }
    return facts_.missing ? missing_remedy() : "Check that what the volume refers to exists, and that its driver runs.";
  }

  std::string setup_remedy(const corev1::Event& event) const {
    if (event.reason == "FailedMount") return mount_remedy(event);
    if (event.reason == "FailedAttachVolume")
      return "`kubectl get volumeattachments` shows where the volume is attached, and the driver's errors.";
    if (event.reason == "FailedAllocation") return "Check the device plugin's pod on this node.";
    if (event.reason == "FailedPrepareDynamicResources") return "Check the DRA driver's pod on this node.";
    if (event.reason == "FailedCreatePodSandBox" && pod_.spec.runtime_class_name)
      return "Check that the node's container runtime has the handler of the pod's RuntimeClass.";
    return "Run `trireme doctor` on the node.";
  }

  /// Times of events are whole seconds, so the order of the list does not tell whether a short pull has ended.
  bool is_running_pull(const corev1::Event& pull) const {
    const auto ends_it = [&](const corev1::Event& each) {
      return each.reason == "Pulled" && each.involved_object.field_path == pull.involved_object.field_path &&
             last_seen(each) >= last_seen(pull);
    };
    return pull.reason == "Pulling" && facts_.events.newest(ends_it) == nullptr;
  }

  /// A container that has not been created: what the pod as a whole still lacks.
  Explanation preparing() const {
    const auto* sandbox = api::find_condition(pod_.status.conditions, "PodReadyToStartContainers");
    const bool has_sandbox = sandbox != nullptr && sandbox->status == "True";
    const auto* failure = facts_.events.newest_of({"FailedMount", "FailedAttachVolume", "FailedAllocation",
                                                   "FailedPrepareDynamicResources", "FailedCreatePodContainer",
                                                   "FailedCreatePodSandBox", "NetworkNotReady"});
    // Volumes and network are set up before the sandbox is ready, so earlier failures have been overcome.
    if (failure != nullptr && (!has_sandbox || api::Time(last_seen(*failure)) > sandbox->last_transition_time))
      return lacking(failure->reason == "FailedMount" ? "volumes" : "runtimeClassName resourceClaims",
                     trouble(said("cannot start: {}", clause(failure->message)), setup_remedy(*failure)));
    const auto* pull = facts_.events.newest([&](const corev1::Event& each) { return is_running_pull(each); });
    if (has_sandbox && pull != nullptr) return progressing(said("waits for an image: {}", clause(pull->message)));
    return progressing(said("is being started on node {}; nothing has failed so far.", pod_.spec.node_name));
  }

  Explanation out_of_memory(const std::string& subject, const std::string& container) const {
    const corev1::Container* spec = api::find_container(pod_, container);
    const Quantity limit = spec == nullptr ? Quantity() : spec->resources.limits.get("memory");
    const Quantity of_pod = pod_.spec.resources ? pod_.spec.resources->limits.get("memory") : Quantity();
    if (limit.is_zero() && !of_pod.is_zero()) {
      return trouble(fmt::format("{} was killed because the pod needed more memory than its limit of {}.", subject,
                                 of_pod.to_string()),
                     "Raise spec.resources.limits.memory, or make the programs use less.");
    }
    if (limit.is_zero())
      return trouble(subject + " was killed because memory ran out.", "Give it a memory request that matches its use.");
    return trouble(
        fmt::format("{} was killed because it needed more memory than its limit of {}.", subject, limit.to_string()),
        "Raise resources.limits.memory, or make the program use less.");
  }

  Explanation ended(const corev1::ContainerStatus& container, const corev1::ContainerStateTerminated& end) const {
    return ended(
        said("{}: container {}", container.restart_count > 0 ? "keeps restarting" : "has trouble", container.name),
        container, end);
  }

  Explanation ended(const std::string& subject, const corev1::ContainerStatus& container,
                    const corev1::ContainerStateTerminated& end) const {
    const bool has_successor = container.state.running.has_value();
    if (end.reason == "OOMKilled")
      return reading(of_container(container.name, "resources.limits.memory image") + "resources.limits.memory",
                     out_of_memory(subject, container.name));
    if (end.reason == "StartError")
      return reading(
          of_container(container.name, kStartFields) + "volumes",
          diagnosed({container.name, end.message, has_successor, true},
                    trouble(fmt::format("{} could not be started: {}", subject, clause(end.message)), kCheckCommand)));
    // The kubelet records repeated events less and less often, so an older event also explains an end by a signal.
    const auto explains_end = [&](const corev1::Event* event) {
      return event != nullptr && (api::Time(last_seen(*event)) >= end.started_at || end.exit_code == kKilledBySigkill ||
                                  end.exit_code == kKilledBySigterm);
    };
    if (explains_end(container_event(container.name, "FailedPostStartHook")))
      return of_program(container.name, "lifecycle.postStart",
                        trouble(subject + " was stopped because its postStart hook failed.", kCheckHook));
    for (const std::string_view kind : {"Liveness", "Startup"}) {
      const auto* probe = container_event(container.name, "Unhealthy", kind);
      if (!explains_end(probe) || container_event(container.name, "Killing") == nullptr) continue;
      return of_program(
          container.name, "livenessProbe startupProbe",
          diagnosed({container.name, probe->message, has_successor},
                    trouble(fmt::format("{} was stopped because of a probe. {}", subject, clause(probe->message)),
                            "Correct the probe's port, path or command, or give a slow program a startupProbe.")));
    }
    const bool could_not_execute = end.exit_code == kNotExecutable || end.exit_code == kCommandNotFound;
    return of_program(
        container.name, "",
        diagnosed({container.name, end.message, has_successor, could_not_execute}, exited(subject, container, end)));
  }

  Explanation exited(const std::string& subject, const corev1::ContainerStatus& container,
                     const corev1::ContainerStateTerminated& end) const {
    const bool has_successor = container.state.running.has_value();
    const std::string output =
        facts_.last_output && end.message.empty() ? facts_.last_output(container.name, has_successor) : "";
    const std::string quote = output_sentence(output);
    if (end.exit_code == 0) {
      const Duration run =
          end.started_at && end.finished_at ? end.finished_at.wall() - end.started_at.wall() : Duration::zero();
      if (run < kBriefRun)
        return trouble(subject + " ends at once with exit code 0." + quote,
                       "Run its program in the foreground, or use a Job.");
      return trouble(fmt::format("{} ended after {} seconds with exit code 0.{}", subject,
                                 int64_t{run / std::chrono::seconds(1)}, quote),
                     "Keep its program running, or use a Job or CronJob for work that ends.");
    }
    return trouble(fmt::format("{} ended with exit code {}{}{}", subject, end.exit_code,
                               end.message.empty() ? "." : ": " + clause(end.message), quote),
                   fmt::format("{}Read its output with {}.", crash_remedy(output + end.message),
                               logs(container.name, has_successor)));
  }

  /// A pod that is meant to end, of which one container has ended and another still runs. That one may yet end by
  /// itself.
  std::optional<Explanation> held_by_sidecar() const {
    const corev1::ContainerStatus *done = nullptr, *running = nullptr;
    for (const corev1::ContainerStatus& container : pod_.status.container_statuses) {
      const auto& end = container.state.terminated;
      if (end && end->exit_code == 0 && end->finished_at) done = &container;
      if (container.state.running && container.ready) running = &container;
    }
    if (pod_.spec.restart_policy == "Always" || done == nullptr || running == nullptr) return std::nullopt;
    return as_note(trouble(
        said("has not completed: container {} has ended, but container {} still runs.", done->name, running->name),
        fmt::format("If {} is a sidecar, move it to initContainers and give it restartPolicy Always.", running->name)));
  }

  std::string image_remedy(std::string_view reason, const std::string& container) const {
    if (reason == "InvalidImageName")
      return "Correct the image's name: REGISTRY/NAME:TAG, with the name in lower case.";
    if (reason == "ErrImageNeverPull")
      return "Put the image's archive into the node's folder of images, or change imagePullPolicy.";
    if (reason == "ImageInspectError") return "Run `trireme doctor` on the node.";
    if (!facts_.missing_pull_secret.empty()) {
      return fmt::format("Its pull secret {} does not exist: create it with `kubectl create secret docker-registry`.",
                         facts_.missing_pull_secret);
    }
    const corev1::Container* spec = api::find_container(pod_, container);
    return std::string("Check the image's name and tag, and that the node reaches and trusts the registry") +
           (pod_.spec.image_pull_secrets.empty() ? "; a private image needs imagePullSecrets."
                                                 : " and its pull secret is valid.") +
           (spec != nullptr && spec->image_pull_policy == "Always"
                ? " For an image that is only on the node, set imagePullPolicy to IfNotPresent."
                : "");
  }

  std::string configuration_remedy(const std::string& container) const {
    if (facts_.missing) return missing_remedy();
    std::optional<bool> non_root;
    int64_t user = 0;
    const auto apply = [&](const auto& context) {
      if (!context) return;
      if (context->run_as_non_root) non_root = *context->run_as_non_root;
      user = context->run_as_user.value_or(user);
    };
    apply(pod_.spec.security_context);
    if (const corev1::Container* spec = api::find_container(pod_, container)) apply(spec->security_context);
    if (non_root.value_or(false) && user == 0)
      return "Set runAsUser to a number other than 0, or use an image with such a user.";
    return "Create or correct what the message names; the pod then starts by itself.";
  }

  Explanation waiting(const corev1::ContainerStatus& container) const {
    const std::string& reason = container.state.waiting->reason;
    const std::string message = clause(container.state.waiting->message);
    if (reason == "CrashLoopBackOff" && container.last_state.terminated)
      return ended(container, *container.last_state.terminated);
    if (reason == "ContainerCreating" || reason == "PodInitializing") return preparing();
    if (reason == "ErrImagePull" || reason == "ImagePullBackOff" || reason == "InvalidImageName" ||
        reason == "ErrImageNeverPull" || reason == "ImageInspectError")
      return reading(
          of_container(container.name, "image imagePullPolicy") + "imagePullSecrets",
          trouble(said("cannot get the image of container {}: {}", container.name, without_repeated_image(message)),
                  image_remedy(reason, container.name)));
    if (reason == "PostStartHookError")
      return of_program(
          container.name, "lifecycle.postStart",
          trouble(said("cannot start container {}, because its postStart hook failed: {}", container.name, message),
                  kCheckHook));
    const std::string cause = said("cannot start container {}: {}", container.name, message);
    return lacking(of_container(container.name, kStartFields) + "securityContext",
                   reason == "CreateContainerConfigError"
                       ? trouble(cause, configuration_remedy(container.name))
                       : diagnosed({container.name, message, false, true}, trouble(cause, kCheckCommand)));
  }

  std::optional<Explanation> container_trouble(const corev1::ContainerStatus& container, bool is_init) const {
    if (is_in_loop(container, facts_.now)) return ended(container, *container.last_state.terminated);
    if (container.ready) return std::nullopt;
    if (const auto& end = container.state.terminated) {
      const corev1::Container* spec = api::find_container(pod_, container.name);
      const bool restarts =
          spec != nullptr && api::after_exit(*spec, pod_.spec.restart_policy, 0) != api::AfterExit::kNothing;
      const bool is_done = end->exit_code == 0 && (is_init || !restarts);
      return is_done ? std::nullopt : std::optional(ended(container, *end));
    }
    if (container.state.waiting) return waiting(container);
    const bool has_started = container.started.value_or(true);
    if (const auto* probe = container_event(container.name, "Unhealthy", has_started ? "Readiness" : "Startup")) {
      return of_program(container.name, has_started ? "readinessProbe" : "startupProbe",
                        diagnosed({container.name, probe->message},
                                  {has_started ? Health::kTrouble : Health::kProgressing,
                                   said("runs, but container {} is not ready, so services send it nothing. {}",
                                        container.name, clause(probe->message)),
                                   fmt::format("Correct the probe, or read {}.", logs(container.name, false))}));
    }
    return progressing(
        said("waits for {}container {}, which runs.", is_init ? "init " : "the first probe of ", container.name) +
            output_sentence(is_init && facts_.last_output ? facts_.last_output(container.name, false) : ""),
        fmt::format("Read {}.", logs(container.name, false)));
  }

  /// The first container with trouble; else the first that is not ready.
  std::optional<Explanation> containers_trouble() const {
    std::optional<Explanation> first;
    for (const auto* list : {&pod_.status.init_container_statuses, &pod_.status.container_statuses}) {
      for (const corev1::ContainerStatus& container : *list) {
        auto found = container_trouble(container, list == &pod_.status.init_container_statuses);
        if (found && found->is_trouble()) return found;
        if (!first) first = std::move(found);
      }
    }
    return first;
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
      const auto selector = api::LabelSelector::from(policy->spec.pod_selector);
      if (!selector.ok() || !selector->matches(pod_.metadata.labels) || pod_.spec.host_network) continue;
      names.push_back(fmt::format("{} ({})", policy->metadata.name, join_texts(policy->spec.policy_types, ", ")));
    }
    if (names.empty()) return {};
    return fmt::format(
        "If connections fail: network policies restrict it, {}; `trireme why --from POD SERVICE:PORT` checks one.",
        join_texts(names, ", "));
  }

  static constexpr const char* kStartFields = "image command args workingDir volumeMounts securityContext";
  static constexpr const char* kCheckCommand = "Correct the container's command, working directory or mounts.";
  static constexpr const char* kCheckHook = "Correct or remove lifecycle.postStart.";

  const PodFacts& facts_;
  const corev1::Pod& pod_;
};

}  // namespace

bool is_well(const corev1::Pod& pod, WallTime now) {
  if (pod.status.phase == corev1::kPodSucceeded) return true;
  return api::is_condition_true(pod.status.conditions, corev1::kPodReady) &&
         std::ranges::none_of(pod.status.container_statuses, [&](const auto& each) { return is_in_loop(each, now); });
}

Explanation explain_pod(const PodFacts& facts) { return PodExplainer(facts).explain(); }

Explanation explain_death(const PodFacts& facts, const api::Run& run) { return PodExplainer(facts).death(run); }

}  // namespace trireme::explain
