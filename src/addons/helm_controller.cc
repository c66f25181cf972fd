#include "addons/helm_controller.h"

#include <fmt/format.h>

#include <algorithm>

#include "addons/manifest_files.h"
#include "addons/manifests.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/task_pool.h"
#include "base/text.h"
#include "base/thread_name.h"
#include "client/discovery.h"
#include "linux/file.h"
#include "linux/process.h"
#include "net/digest.h"

namespace trireme::embedded {
std::string_view helm_definitions();
}

namespace trireme::addons {
namespace {

/// k3s's, so that a HelmChart that was exported from there can be deleted.
constexpr const char* kReleaseFinalizer = "wrangler.cattle.io/on-helm-chart-remove";
constexpr size_t kMostHelmRuns = 32;
constexpr Duration kFirstHelmRetry = std::chrono::seconds(5);
constexpr Duration kLongestHelmRetry = std::chrono::minutes(5);
/// How often the secrets and config maps of a chart are read again.
constexpr Duration kReferenceRefresh = std::chrono::minutes(1);

const api::ResourceInfo& helm_resource(const char* kind, const char* singular) {
  return client::custom_resource({.group = "helm.cattle.io",
                                  .version = "v1",
                                  .resource = singular + std::string("s"),
                                  .singular = singular,
                                  .kind = kind,
                                  .namespaced = true});
}
const api::ResourceInfo& charts() { return helm_resource("HelmChart", "helmchart"); }
const api::ResourceInfo& chart_configs() { return helm_resource("HelmChartConfig", "helmchartconfig"); }

/// NotFound when there is no definition.
Result<bool> is_own_definition(client::RawClient& client) {
  const api::ResourceInfo* definitions = api::find_kind("apiextensions.k8s.io/v1", "CustomResourceDefinition");
  TRY_ASSIGN(const auto definition, client.get_metadata(*definitions, "", "helmcharts.helm.cattle.io"));
  return definition.metadata.labels.contains("trireme.dev/helm-controller");
}

std::string key_of_chart(const api::Value& chart) {
  return fmt::format("{}/{}", chart.text_at({"metadata", "namespace"}), chart.text_at({"metadata", "name"}));
}

api::corev1::ObjectReference reference_of(const api::Value& chart) {
  api::corev1::ObjectReference reference;
  reference.api_version = "helm.cattle.io/v1";
  reference.kind = "HelmChart";
  reference.namespace_ = chart.text_at({"metadata", "namespace"});
  reference.name = chart.text_at({"metadata", "name"});
  reference.uid = chart.text_at({"metadata", "uid"});
  return reference;
}

/// The patch that adds or removes the finalizer; null if the chart is as wanted.
api::Value finalizer_patch(const api::Value& chart, bool wanted) {
  const api::Value* present = chart.at_path({"metadata", "finalizers"});
  api::Value::Array finalizers = present != nullptr && present->is_array() ? present->as_array() : api::Value::Array();
  if ((std::erase(finalizers, api::Value(kReleaseFinalizer)) > 0) == wanted) return {};
  if (wanted) finalizers.emplace_back(kReleaseFinalizer);
  return api::Value::Map{
      {"metadata", api::Value::Map{{"finalizers", std::move(finalizers)},
                                   {"resourceVersion", chart.text_at({"metadata", "resourceVersion"})}}}};
}

/// As in k3s, the annotation counts whatever its value is.
bool is_unmanaged(const api::Value& chart) {
  return chart.at_path({"metadata", "annotations", "helmcharts.helm.cattle.io/unmanaged"}) != nullptr;
}

template <typename T>
Result<std::map<std::string, std::string>> data_of(const Result<T>& object) {
  TRY(object.status());
  std::map<std::string, std::string> data;
  for (const auto& [key, value] : object->data) data[key] = value;
  return data;
}

}  // namespace

std::optional<std::string> find_helm() {
  return linux::find_program("helm", {"/usr/local/bin", "/opt/kubernetes/bin", "/snap/bin"});
}

Result<std::vector<api::Value>> helm_kinds() { return parse_manifest(embedded::helm_definitions()); }

Result<bool> has_own_helm_kinds(client::RawClient& client) {
  Result<bool> is_own = is_own_definition(client);
  if (is_own.status().is(Reason::kNotFound)) return false;
  return is_own;
}

Status define_helm_kinds(client::RawClient& client) {
  const Result<bool> is_own = is_own_definition(client);
  if (!is_own.status().is(Reason::kNotFound)) TRY(is_own.status());
  if (is_own.ok() && !*is_own) return {Reason::kConflict, "another controller has defined HelmChart"};
  TRY_ASSIGN(const auto definitions, helm_kinds());
  for (const api::Value& definition : definitions) TRY(apply_object(client, definition).status());
  return {};
}

HelmController::HelmController(std::string folder, std::string static_folder, std::string kubeconfig,
                               const std::shared_ptr<client::RawClient>& client, client::EventRecorder events,
                               const std::shared_ptr<Clock>& clock)
    : folder_(std::move(folder)),
      static_folder_(std::move(static_folder)),
      kubeconfig_(std::move(kubeconfig)),
      client_(client),
      events_(std::move(events)),
      clock_(clock),
      queue_(clock, {.base = std::chrono::milliseconds(200), .maximum = kLongestHelmRetry}),
      informers_(client, clock) {
  for (const api::ResourceInfo* resource : {&charts(), &chart_configs()}) {
    client::Reflector* informer = informers_.metadata(*resource).get();
    informer->add_handler([this, informer](const client::AnyPointer& before, const client::AnyPointer& after) {
      queue_.add(client::key_of(informer->metadata(after ? after : before)));
    });
  }
  informers_.start();
  thread_ = named_thread("helm", [this](const std::stop_token& stop) { run(stop); });
}

HelmController::~HelmController() {
  thread_ = {};
  informers_.stop();
}

void HelmController::run(const std::stop_token& stop) {
  static_cast<void>(linux::remove_tree(folder_));
  TaskPool runs(kMostHelmRuns, "helm-run");
  while (const auto key = queue_.get(stop)) runs.post([this, key = *key, stop] { process(key, stop); });
}

void HelmController::process(const std::string& key, const std::stop_token& stop) {
  const Status status = stop.stop_requested() ? Status() : reconcile(key, stop);
  static_cast<void>(linux::remove_tree(folder_of(key)));
  if (status.ok()) {
    queue_.forget(key);
  } else if (!stop.stop_requested()) {
    if (!status.is(Reason::kConflict))
      log::warning("A HelmChart is not up to date", {{"chart", key}, {"error", status}});
    queue_.add_rate_limited(key);
  }
  queue_.done(key);
}

std::string HelmController::folder_of(std::string_view key) const {
  return fmt::format("{}/{:.32}", folder_, net::sha256_hex(key));
}

HelmController::Failure& HelmController::failure_of(const std::string& key) {
  const std::lock_guard lock(mutex_);
  return failures_[key];
}

void HelmController::forget_failure(const std::string& key) {
  const std::lock_guard lock(mutex_);
  failures_.erase(key);
}

Result<std::string> HelmController::helm(const api::Value& chart, std::vector<std::string> arguments,
                                         const std::stop_token& stop, const HelmPlan& plan) const {
  const auto program = find_helm();
  if (!program)
    return Status::unavailable("the program helm is not installed on the server: https://helm.sh/docs/intro/install/");
  const std::string folder = folder_of(key_of_chart(chart));
  TRY(linux::make_dirs(folder, 0700));
  arguments.insert(arguments.begin(), *program);
  const std::string_view driver = chart.text_at({"spec", "driver"});
  linux::Environment environment = {{"KUBECONFIG", kubeconfig_},
                                    {"HOME", folder},
                                    {"HELM_DRIVER", std::string(driver.empty() ? "secret" : driver)},
                                    {"HELM_REGISTRY_CONFIG", folder + "/registries.json"}};
  for (const char* name : {"HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME"})
    environment.emplace_back(name, folder + "/.helm");
  // helm's own timeout holds for each hook, and not for downloads.
  return linux::run_program(arguments, {.input = plan.repository_password,
                                        .environment = std::move(environment),
                                        .timeout = 3 * plan.timeout + std::chrono::minutes(5),
                                        .stop = stop,
                                        .folder = folder,
                                        .quote_arguments = false});
}

Status HelmController::patch(const api::Value& chart, const api::Value& body, std::string_view subresource) {
  if (body.is_null()) return {};
  return client_.raw()
      .patch(charts(), chart.text_at({"metadata", "namespace"}), chart.text_at({"metadata", "name"}),
             client::PatchType::kMerge, api::to_json(body), subresource)
      .status();
}

Result<HelmPlan> HelmController::plan_for(const api::Value& chart) {
  const std::string_view ns = chart.text_at({"metadata", "namespace"});
  auto config = client_.raw().get(chart_configs(), ns, chart.text_at({"metadata", "name"}));
  if (!config.status().is(Reason::kNotFound)) TRY(config.status());
  TRY_ASSIGN(const api::Value overrides, api::parse_value(std::move(config).value_or("null")));
  return plan_helm(chart, overrides, [&](std::string_view kind, std::string_view name) {
    if (kind == kStaticFile) return read_static_file(static_folder_, name);
    return kind == "Secret" ? data_of(client_.get<api::corev1::Secret>(ns, name))
                            : data_of(client_.get<api::corev1::ConfigMap>(ns, name));
  });
}

/// helm does not upgrade a release that an interrupted run has left pending. It would upgrade an interrupted first
/// install, but without running the hooks of an install. So only helm's record of that revision is deleted, and the
/// next run adopts its objects. `helm uninstall` and `helm rollback` would delete them, claims included.
Status HelmController::reset_interrupted(const api::Value& chart, const std::stop_token& stop) {
  const std::string name(chart.text_at({"metadata", "name"}));
  const std::string_view phase = chart.text_at({"status", "phase"});
  if (phase != "Installing" && phase != "Failed") return {};
  const api::Value release =
      api::parse_value(
          helm(chart, {"status", namespace_argument(chart), "--output=json", "--", name}, stop).value_or(""))
          .value_or({});
  const std::string_view state = release.text_at({"info", "status"});
  const api::Value* version = release.find("version");
  if (version == nullptr || !version->is_int()) return {};
  const bool is_first = version->as_int() == 1;
  const bool was_interrupted = phase == "Installing" && !failure_of(key_of_chart(chart)).is_unreported;
  if (!state.starts_with("pending") && !(was_interrupted && state == "failed" && is_first)) return {};
  const std::string_view ns = release.text_at({"namespace"});
  const std::string record = fmt::format("sh.helm.release.v1.{}.v{}", name, version->as_int());
  return chart.text_at({"spec", "driver"}) == "configmap" ? client_.remove<api::corev1::ConfigMap>(ns, record)
                                                          : client_.remove<api::corev1::Secret>(ns, record);
}

Status HelmController::install(const api::Value& chart, const HelmPlan& plan, const std::stop_token& stop) {
  TRY(reset_interrupted(chart, stop));
  TRY(patch(chart, api::Value::Map{{"status", api::Value::Map{{"phase", "Installing"}}}}, "status"));
  if (!plan.unused_fields.empty()) {
    events_.warning(reference_of(chart), "FieldIgnored",
                    fmt::format("helm runs on the server and not in a Job, so these have no effect: {}",
                                join_texts(plan.unused_fields, ", ")));
  }
  const std::string folder = folder_of(key_of_chart(chart));
  TRY(linux::make_dirs(folder, 0700));
  for (const auto& [file, content] : plan.files) TRY(linux::write_file(fmt::format("{}/{}", folder, file), content));
  if (!plan.add_repository.empty()) TRY(helm(chart, plan.add_repository, stop, plan).status());
  return helm(chart, plan.upgrade, stop, plan).status();
}

Status HelmController::uninstall(const api::Value& chart, const std::stop_token& stop) {
  const api::Value without_finalizer = finalizer_patch(chart, false);
  if (without_finalizer.is_null()) return {};
  const Status removed = helm(chart,
                              {"uninstall", namespace_argument(chart), "--ignore-not-found", "--",
                               std::string(chart.text_at({"metadata", "name"}))},
                              stop)
                             .status();
  if (!removed.ok()) events_.warning(reference_of(chart), "UninstallFailed", removed.message());
  TRY(removed);
  return patch(chart, without_finalizer);
}

Status HelmController::report(const api::Value& chart, const std::string& digest, const Status& result) {
  constexpr size_t kLongestMessage = 1000;
  const std::string message =
      result.ok() ? "helm has installed the chart" : result.message().substr(0, kLongestMessage);
  if (result.ok()) events_.normal(reference_of(chart), "Installed", message);
  if (!result.ok()) events_.warning(reference_of(chart), "InstallFailed", message);
  const api::Value condition =
      api::Value::Map{{"type", "Failed"}, {"status", result.ok() ? "False" : "True"}, {"message", message}};
  const api::Value status = api::Value::Map{
      {"phase", result.ok() ? "Deployed" : "Failed"}, {"digest", digest}, {"conditions", api::Value::Array{condition}}};
  return patch(chart, api::Value::Map{{"status", status}}, "status");
}

Status HelmController::reconcile(const std::string& key, const std::stop_token& stop) {
  const client::ObjectKey parts = client::split_key(key);
  const auto stored = client_.raw().get(charts(), parts.ns, parts.name);
  if (stored.status().is(Reason::kNotFound)) {
    forget_failure(key);
    return {};
  }
  TRY(stored.status());
  TRY_ASSIGN(const api::Value chart, api::parse_value(*stored));
  const bool is_deleted = !chart.text_at({"metadata", "deletionTimestamp"}).empty();
  if (is_unmanaged(chart)) return is_deleted ? patch(chart, finalizer_patch(chart, false)) : Status();
  if (is_deleted) return uninstall(chart, stop);
  const Result<HelmPlan> plan = plan_for(chart);
  const std::string digest = plan.ok() ? plan->digest : plan.status().message();
  if (plan.ok() && plan->reads_objects) queue_.add_after(key, kReferenceRefresh);
  const std::string_view phase = chart.text_at({"status", "phase"});
  // A read without an answer says nothing about the release. After `Failed`, helm would upgrade it and run its hooks.
  if (phase == "Deployed" && (plan.status().code() >= 500 || plan.status().is(Reason::kTooManyRequests)))
    return plan.status();
  if (plan.ok() && chart.text_at({"status", "digest"}) == digest &&
      (phase == "Deployed" || (phase == "Failed" && !plan->retries)))
    return {};
  // The write of the status brings the chart back at once, so the pause after a failure is kept here.
  Failure& failure = failure_of(key);
  if (failure.digest != digest) failure = {digest, kFirstHelmRetry, {}, failure.is_unreported};
  if (const Duration left = failure.next_try - clock_->monotonic(); left > Duration::zero()) {
    queue_.add_after(key, left);
    return {};
  }
  if (plan.ok()) TRY(patch(chart, finalizer_patch(chart, true)));
  const Status result = plan.ok() ? install(chart, *plan, stop) : plan.status();
  if (stop.stop_requested()) return result;
  if (result.ok()) {
    forget_failure(key);
  } else {
    failure.next_try = clock_->monotonic() + failure.pause;
    queue_.add_after(key, std::exchange(failure.pause, doubled(failure.pause, kLongestHelmRetry)));
  }
  Status reported = report(chart, plan.ok() ? digest : "", result);
  if (!result.ok()) failure.is_unreported = !reported.ok();
  return reported;
}

}  // namespace trireme::addons
