#include "apiserver/audit/auditor.h"

#include <algorithm>

#include "api/codec.h"
#include "api/object.h"
#include "api/scheme.h"
#include "api/time.h"
#include "api/yaml.h"
#include "apiserver/authn/user_info.h"
#include "base/text.h"

namespace trireme::apiserver::audit {
namespace {

/// Larger objects, which are lists, are left out of events.
constexpr size_t kMaxRecordedBody = size_t{4} << 20;

api::Value user_value(const authn::UserInfo& user) {
  return api::to_value(api::Object::of(authn::to_api(user))).value_or(api::Value());
}

Result<api::Value> decode_any(std::string_view content_type, std::string_view body) {
  if (content_type.find("yaml") != std::string_view::npos) return api::parse_yaml(body);
  if (content_type.find("protobuf") == std::string_view::npos) return api::parse_value(body);
  TRY_ASSIGN(const api::UnwrappedProto envelope, api::unwrap_proto(body));
  const api::TypeInfo* type = api::find_type(envelope.api_version, envelope.kind);
  if (type == nullptr) return Status::bad_request("unknown kind");
  api::Object object(*type);
  TRY(api::parse_proto(*type, envelope.raw, object.data()));
  return api::to_value(object);
}

void drop_managed_fields(api::Value& object) {
  if (api::Value* metadata = object.find("metadata"); metadata != nullptr && metadata->is_object())
    metadata->erase("managedFields");
  if (api::Value* items = object.find("items"); items != nullptr && items->is_array())
    std::ranges::for_each(items->as_array(), drop_managed_fields);
}

/// Those that proxies have named, then the connection's own.
api::Value source_addresses(const net::Request& request) {
  api::Value addresses = api::Value::array();
  for (const std::string_view each : split_list(request.headers.get("X-Forwarded-For")))
    addresses.push_back(trimmed(each));
  std::string peer = request.peer.address.substr(0, request.peer.address.rfind(':'));
  std::erase_if(peer, [](char c) { return c == '[' || c == ']'; });
  addresses.push_back(peer.empty() ? "127.0.0.1" : peer);
  return addresses;
}

api::Value object_reference(const authz::Attributes& request) {
  api::Value reference = api::Value::Map{{"resource", request.resource},  {"namespace", request.namespace_},
                                         {"name", request.name},          {"apiGroup", request.group},
                                         {"apiVersion", request.version}, {"subresource", request.subresource}};
  std::erase_if(reference.as_object(), [](const auto& member) { return member.second.as_string().empty(); });
  return reference;
}

}  // namespace

std::shared_ptr<Record> Auditor::begin(const net::Request& request, const authz::Attributes& attributes,
                                       const std::string& id, const authn::UserInfo* impersonated) {
  const auto rule = std::ranges::find_if(policy_, [&](const Rule& each) { return each.matches(attributes); });
  if (rule == policy_.end() || rule->level == Level::kNone) return nullptr;
  api::Value event = api::Value::Map{{"kind", "Event"},
                                     {"apiVersion", "audit.k8s.io/v1"},
                                     {"level", kLevelNames.at(static_cast<size_t>(rule->level))},
                                     {"auditID", id},
                                     {"requestURI", request.target},
                                     {"verb", attributes.verb},
                                     {"user", user_value(attributes.user)},
                                     {"sourceIPs", source_addresses(request)},
                                     {"requestReceivedTimestamp", api::MicroTime(clock_->now()).to_string()}};
  if (const std::string_view agent = request.headers.get("User-Agent"); !agent.empty()) event["userAgent"] = agent;
  if (impersonated != nullptr) event["impersonatedUser"] = user_value(*impersonated);
  if (attributes.is_resource) event["objectRef"] = object_reference(attributes);
  const auto record = std::make_shared<Record>(shared_from_this(), *rule, std::move(event));
  record->write("RequestReceived");
  // The name of a new object is only in the body. The body of an unauthenticated request is not decoded.
  const bool unnamed = attributes.verb == "create" && attributes.name.empty();
  if (!attributes.is_resource || attributes.user.name.empty() || request.body.empty() ||
      (rule->level < Level::kRequest && !unnamed))
    return record;
  auto object = decode_any(request.headers.get("Content-Type"), request.body);
  if (!object.ok()) return record;
  if (const api::Value* name = object->at_path({"metadata", "name"}); unnamed && name != nullptr && name->is_string())
    record->event_["objectRef"]["name"] = *name;
  if (rule->omits_managed_fields) drop_managed_fields(*object);
  if (rule->level >= Level::kRequest) record->event_["requestObject"] = std::move(*object);
  return record;
}

Record::~Record() {
  if (!completed_) write("ResponseComplete");
}

void Record::start(int code, const Annotations& annotations) {
  note_answer(code, annotations);
  write("ResponseStarted");
}

void Record::complete(int code, const Annotations& annotations, std::string_view content_type,
                      const std::vector<SharedBytes>& body) {
  note_answer(code, annotations);
  const bool with_object = rule_.level == Level::kRequestResponse && event_.find("objectRef") != nullptr;
  std::string text;
  for (const SharedBytes& piece : body) {
    if ((with_object || code >= 400) && text.size() <= kMaxRecordedBody) text += *piece;
  }
  if (auto object = decode_any(content_type, text.size() <= kMaxRecordedBody ? text : "");
      object.ok() && object->is_object()) {
    for (const char* name : {"status", "message", "reason", "details"}) {
      if (const api::Value* member = object->find(name); code >= 400 && member != nullptr)
        event_["responseStatus"][name] = *member;
    }
    if (rule_.omits_managed_fields) drop_managed_fields(*object);
    if (with_object) event_["responseObject"] = std::move(*object);
  }
  completed_ = true;
  write("ResponseComplete");
}

void Record::note_answer(int code, const Annotations& annotations) {
  event_["responseStatus"] = api::Value::Map{{"metadata", api::Value::object()}, {"code", code}};
  for (const auto& [key, value] : annotations) event_["annotations"][key] = value;
}

void Record::write(std::string_view stage) {
  if (std::ranges::count(rule_.omitted_stages, stage) > 0) return;
  event_["stage"] = stage;
  event_["stageTimestamp"] = api::MicroTime(auditor_->clock_->now()).to_string();
  for (const auto& sink : auditor_->sinks_) sink->write(event_);
}

}  // namespace trireme::apiserver::audit
