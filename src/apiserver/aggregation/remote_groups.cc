#include "apiserver/aggregation/remote_groups.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/conditions.h"
#include "api/validation/equal.h"
#include "apiserver/extensions/definitions.h"
#include "base/log.h"
#include "base/thread_name.h"

namespace trireme::apiserver::aggregation {
namespace {

namespace apiregistration = api::apiregistrationv1;
using apiregistration::APIService;

constexpr Duration kCheckTick = std::chrono::seconds(1);
constexpr Duration kCheckInterval = std::chrono::seconds(30);
constexpr Duration kRetryInterval = std::chrono::seconds(2);
constexpr Duration kCheckTimeout = std::chrono::seconds(5);

Result<std::vector<ServicePointer>> list_remote(Caches& caches) {
  TRY_ASSIGN(auto services, caches.list<APIService>());
  std::erase_if(services, [](const ServicePointer& each) { return !each->spec.service; });
  std::ranges::sort(services, [](const ServicePointer& a, const ServicePointer& b) {
    const auto rank = [](const auto& spec) {
      return std::tuple(-spec.group_priority_minimum, std::string_view(spec.group), -spec.version_priority);
    };
    return rank(a->spec) != rank(b->spec) ? rank(a->spec) < rank(b->spec)
                                          : extensions::version_before(a->spec.version, b->spec.version);
  });
  return services;
}

webhook::Target target_of(const APIService& service) {
  return {.ns = service.spec.service->namespace_,
          .service = service.spec.service->name,
          .port = service.spec.service->port.value_or(443),
          .ca_bundle = service.spec.ca_bundle,
          .insecure = service.spec.insecure_skip_tls_verify};
}

RemoteGroups::Condition availability(bool available, std::string_view reason, std::string message) {
  RemoteGroups::Condition condition;
  condition.type = apiregistration::kAvailable;
  condition.status = available ? apiregistration::kConditionTrue : apiregistration::kConditionFalse;
  condition.reason = reason;
  condition.message = std::move(message);
  return condition;
}

/// `why`: of webhook::Client::locate.
RemoteGroups::Condition unreachable(const webhook::Target& target, const Status& why) {
  const std::string service = fmt::format("service/{} in \"{}\"", target.service, target.ns);
  if (why.is(Reason::kNotFound)) return availability(false, "ServiceNotFound", service + " is not present");
  if (why.is(Reason::kBadRequest)) {
    return availability(false, "ServicePortError", fmt::format("{} is not listening on port {}", service, target.port));
  }
  return availability(false, "MissingEndpoints", fmt::format("endpointslices for {} have no addresses", service));
}

/// Replaces references to the document's shared parameters in a path item and its operations.
void inline_parameters(api::Value& item, const api::Value& document) {
  constexpr std::string_view kShared = "#/parameters/";
  for (auto& [name, member] : item.as_object()) {
    api::Value* parameters = name == "parameters" ? &member : member.find("parameters");
    if (parameters == nullptr || !parameters->is_array()) continue;
    for (api::Value& parameter : parameters->as_array()) {
      const std::string reference(parameter.text_at({"$ref"}));
      if (!reference.starts_with(kShared)) continue;
      if (const api::Value* shared = document.at_path({"parameters", reference.substr(kShared.size())}))
        parameter = *shared;
    }
  }
}

/// The paths below `prefix`, with the parameters that they share written out, and all definitions.
std::string part_of_swagger(const std::string& text, const std::string& prefix) {
  auto document = api::parse_value(text);
  if (!document.ok() || !document->is_object()) return "";
  if (!(*document)["paths"].is_object() || !(*document)["definitions"].is_object()) return "";
  api::Value part;
  part["definitions"] = (*document)["definitions"];
  part["paths"] = api::Value::object();
  for (const auto& [path, item] : document->find("paths")->as_object()) {
    if (path.starts_with(prefix) && item.is_object()) inline_parameters(part["paths"][path] = item, *document);
  }
  return api::to_json(part);
}

}  // namespace

const Description& Snapshot::description(const ServicePointer& service) const {
  static const Description kUnknown;
  const auto found = descriptions->find(service->metadata.name);
  return found == descriptions->end() ? kUnknown : found->second;
}

RemoteGroups::RemoteGroups(Dependencies dependencies)
    : dependencies_(std::move(dependencies)),
      client_(dependencies_.caches, dependencies_.pod_connectors),
      services_(dependencies_.caches, {&api::resource_of<APIService>()}, list_remote),
      descriptions_(std::make_shared<std::map<std::string, Description>>()) {}

void RemoteGroups::stop() {
  std::jthread ending;  // joined when the lock is released
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  ending.swap(checker_);
}

Result<Snapshot> RemoteGroups::snapshot() {
  TRY_ASSIGN(const auto services, services_.get());
  const std::lock_guard lock(mutex_);
  if (!services->empty() && !stopped_ && !std::exchange(running_, true)) {
    checker_ = named_thread("aggregation", [this](const std::stop_token& stop) { run(stop); });
  }
  // Changes of local APIServices, of which there is one for each definition, make no new snapshot.
  static const auto kNone = std::make_shared<const std::vector<ServicePointer>>();
  return Snapshot{services->empty() ? kNone : services, descriptions_};
}

Result<std::shared_ptr<net::Transport>> RemoteGroups::connect(const APIService& service, Duration timeout) {
  return client_.connect(target_of(service), timeout,
                         dependencies_.identity ? dependencies_.identity() : net::CertifiedKey());
}

void RemoteGroups::run(const std::stop_token& stop) {
  std::map<std::string, Checked> checked;  // by uid
  do {
    const auto services = services_.get();
    if (!services.ok()) continue;
    std::map<std::string, Checked> before = std::exchange(checked, {});
    for (const ServicePointer& service : **services) {
      check(service, checked[service->metadata.uid] = before[service->metadata.uid], stop);
    }
    if (!checked.empty()) continue;
    const std::lock_guard lock(mutex_);
    // Under the lock, so that a `snapshot` after the next write finds either this thread or none.
    if (const auto now = services_.get(); !now.ok() || !(*now)->empty()) continue;
    descriptions_ = std::make_shared<std::map<std::string, Description>>();
    running_ = false;
    return;
  } while (dependencies_.clock->sleep_for(kCheckTick, stop));
}

void RemoteGroups::check(const ServicePointer& service, Checked& last, const std::stop_token& stop) {
  const std::string& name = service->metadata.name;
  const Duration now = dependencies_.clock->monotonic();
  const webhook::Target target = target_of(*service);
  if (const auto located = client_.locate(target); !located.ok()) {
    last = {.condition = unreachable(target, located.status())};
    publish(name, std::nullopt);
  } else if (now >= last.due || !api::validation::semantic_equal(last.spec, service->spec)) {
    const auto description = describe(*service, stop);
    if (stop.stop_requested()) return;
    last = {service->spec, now + kCheckInterval, availability(true, "Passed", "all checks passed")};
    if (!description.ok()) {
      last.due = now + kRetryInterval;
      // Without the endpoint's address, so that the message stays the same from check to check.
      last.condition =
          availability(false, "FailedDiscoveryCheck",
                       fmt::format("failing or missing response from {}/apis/{}/{}: {}", target.shown(),
                                   service->spec.group, service->spec.version, description.status().message()));
    }
    publish(name, description.ok() ? std::optional(*description) : std::nullopt);
  }
  const Condition* stored = api::find_condition(service->status.conditions, apiregistration::kAvailable);
  if (stored != nullptr && stored->reason == last.condition.reason) return;
  if (stored != nullptr && stored->status == "True") outages_.add({name, last.condition.reason});
  last.condition.last_transition_time = api::Time(dependencies_.clock->now());
  if (const Status written = dependencies_.write_condition(name, last.condition);
      !written.ok() && !written.is(Reason::kNotFound)) {
    log::warning("Cannot write the status of an APIService", {{"name", name}, {"error", written}});
  }
}

Result<Description> RemoteGroups::describe(const APIService& service, const std::stop_token& stop) {
  TRY_ASSIGN(const auto transport, connect(service, kCheckTimeout));
  const std::string path = fmt::format("apis/{}/{}", service.spec.group, service.spec.version);
  net::Request request{.target = "/" + path,
                       .headers = {{"Accept", "application/json"},
                                   {"X-Remote-User", "system:kube-aggregator"},
                                   {"X-Remote-Group", "system:masters"}}};
  TRY_ASSIGN(const net::Response list, transport->round_trip(request, stop));
  if (list.status != 200) return Status::unavailable(fmt::format("bad status {}", list.status));
  Description description{.available = true};
  TRY_ASSIGN(description.resources, api::decode_json<api::metav1::APIResourceList>(list.body));
  request.target = "/openapi/v3";
  if (const auto index = transport->round_trip(request, stop); index.ok()) {
    const auto document = api::parse_value(index->body);
    description.has_openapi = document.ok() && document->at_path({"paths", path}) != nullptr;
  }
  request.target = "/openapi/v2";
  if (const auto swagger = transport->round_trip(request, stop); swagger.ok() && swagger->status == 200) {
    description.swagger = part_of_swagger(swagger->body, "/" + path + "/");
  }
  return description;
}

void RemoteGroups::publish(const std::string& name, std::optional<Description> description) {
  const std::lock_guard lock(mutex_);
  const auto known = descriptions_->find(name);
  const bool was_available = known != descriptions_->end();
  if (!description && !was_available) return;
  if (description && was_available && description->has_openapi == known->second.has_openapi &&
      description->swagger == known->second.swagger &&
      api::validation::semantic_equal(description->resources, known->second.resources)) {
    return;
  }
  auto changed = std::make_shared<std::map<std::string, Description>>(*descriptions_);
  changed->erase(name);
  if (description) changed->emplace(name, std::move(*description));
  descriptions_ = std::move(changed);
}

}  // namespace trireme::apiserver::aggregation
