#include "apiserver/audit/auditor.h"

#include <algorithm>

#include "api/codec.h"
#include "api/decode_budget.h"
#include "api/object.h"
#include "api/scheme.h"
#include "api/time.h"
#include "api/yaml.h"
#include "apiserver/authn/user_info.h"
#include "base/ip_address.h"
#include "base/text.h"

namespace trireme::apiserver::audit {
namespace {

/// For the messages and annotations of an authenticated user's authorized request.
constexpr size_t kMaxTrustedField = 16 * 1024;
constexpr size_t kMaxSourceAddresses = 16;
constexpr std::string_view kTruncated = "...TRUNCATED";

/// Cuts the texts and lists of `value` so that about `left` bytes remain, and subtracts what it keeps.
void clip(api::Value& value, size_t& left) {
  constexpr size_t kAlwaysKept = 253;  // a whole name
  constexpr size_t kPunctuation = 8;
  left -= std::min(left, kPunctuation);
  if (value.is_object()) {
    for (auto& [key, member] : value.as_object()) clip(member, left);
  } else if (value.is_array()) {
    size_t kept = 0;
    while (kept < value.as_array().size() && left > 0) clip(value.as_array()[kept++], left);
    value.as_array().resize(kept);
  } else if (value.is_string()) {
    const size_t most = std::max(left, kAlwaysKept);
    if (value.as_string().size() > most) value = value.as_string().substr(0, most).append(kTruncated);
    left -= std::min(left, value.as_string().size());
  }
}

api::Value clipped(api::Value value, size_t bytes) {
  clip(value, bytes);
  return value;
}

api::Value user_value(const authn::UserInfo& user) {
  return api::to_value(api::Object::of(authn::to_api(user))).value_or(api::Value());
}

Result<api::Value> decode_any(std::string_view content_type, std::string_view body, api::DecodeBudget budget = {}) {
  if (content_type.contains("yaml")) return api::parse_yaml(body);
  if (!content_type.contains("protobuf")) return api::parse_value(body);
  TRY_ASSIGN(const api::UnwrappedProto envelope, api::unwrap_proto(body));
  const api::TypeInfo* type = api::find_type(envelope.api_version, envelope.kind);
  if (type == nullptr) return Status::bad_request("unknown kind");
  api::Object object(*type);
  TRY(api::parse_proto(*type, envelope.raw, object.data(), budget));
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
  for (const std::string_view each : split_list(request.headers.get("X-Forwarded-For"))) {
    if (IpAddress::parse(each) && addresses.as_array().size() < kMaxSourceAddresses) addresses.push_back(each);
  }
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

Result<std::shared_ptr<Record>> Auditor::begin(const net::Request& request, const authz::Attributes& attributes,
                                               const std::string& id) {
  // The policy is about the authenticated user, not the impersonated one.
  authz::Attributes authenticated = attributes;
  if (attributes.user.impersonator) authenticated.user = *attributes.user.impersonator;
  const auto rule = std::ranges::find_if(policy_, [&](const Rule& each) { return each.matches(authenticated); });
  if (rule == policy_.end() || rule->level == Level::kNone) return std::shared_ptr<Record>();
  api::Value event = api::Value::Map{{"kind", "Event"},
                                     {"apiVersion", "audit.k8s.io/v1"},
                                     {"level", kLevelNames.at(static_cast<size_t>(rule->level))},
                                     {"auditID", id},
                                     {"user", user_value(authenticated.user)},
                                     {"sourceIPs", source_addresses(request)},
                                     {"requestReceivedTimestamp", api::MicroTime(clock_->now()).to_string()}};
  if (attributes.user.impersonator) event["impersonatedUser"] = user_value(attributes.user);
  if (const std::string_view constraint = attributes.user.impersonation_constraint; !constraint.empty()) {
    event["authenticationMetadata"]["impersonationConstraint"] = std::string(constraint);
  }
  const auto record = std::make_shared<Record>(shared_from_this(), *rule, std::move(event));
  const auto add = [&](const char* member, api::Value value) {
    record->event_[member] = clipped(std::move(value), record->max_field_bytes_);
  };
  add("requestURI", request.target);
  add("verb", attributes.verb);
  if (const std::string_view agent = request.headers.get("User-Agent"); !agent.empty()) add("userAgent", agent);
  if (attributes.is_resource) add("objectRef", object_reference(attributes));
  if (!record->write("RequestReceived")) return Status::internal("failed to store audit event");
  return record;
}

void Record::note_authorized(const net::Request& request, const authz::Attributes& attributes) {
  if (attributes.user.in_group(authn::kUnauthenticatedGroup)) return;
  // Padding must not hide the command of an exec.
  event_["requestURI"] = request.target;
  max_field_bytes_ = kMaxTrustedField;
}

void Record::note_body(const net::Request& request, size_t max_values) {
  api::Value* reference = event_.find("objectRef");
  if (reference == nullptr || request.body.empty()) return;
  // The name of a new object is only in the body.
  const bool unnamed = request.method == "POST" && reference->find("name") == nullptr;
  if (rule_.level < Level::kRequest && !unnamed) return;
  auto object = decode_any(request.headers.get("Content-Type"), request.body,
                           api::DecodeBudget(max_values * api::DecodeBudget::kBytesPerValue));
  if (!object.ok()) return;
  if (const api::Value* name = object->at_path({"metadata", "name"}); unnamed && name != nullptr && name->is_string())
    (*reference)["name"] = clipped(*name, 0);
  if (rule_.level >= Level::kRequest) add_object("requestObject", std::move(*object), request.body.size());
}

void Record::add_object(const char* member, api::Value object, size_t bytes) {
  if (bytes > auditor_->max_object_bytes_) {
    event_["annotations"]["audit.k8s.io/truncated"] = "true";
    return;
  }
  if (rule_.omits_managed_fields) drop_managed_fields(object);
  event_[member] = std::move(object);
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
  size_t bytes = 0;
  for (const SharedBytes& piece : body) bytes += piece->size();
  std::string text;
  if ((with_object || code >= 400) && bytes <= auditor_->max_object_bytes_) {
    for (const SharedBytes& piece : body) text += *piece;
  }
  api::Value object = decode_any(content_type, text).value_or(api::Value());
  if (code >= 400 && object.is_object()) {
    object = clipped(std::move(object), max_field_bytes_ * 2);
    for (const char* name : {"status", "message", "reason", "details"}) {
      if (const api::Value* member = object.find(name)) event_["responseStatus"][name] = *member;
    }
  }
  if (with_object && (object.is_object() || bytes > auditor_->max_object_bytes_)) {
    add_object("responseObject", std::move(object), bytes);
  }
  completed_ = true;
  write("ResponseComplete");
}

void Record::note_answer(int code, const Annotations& annotations) {
  event_["responseStatus"] = api::Value::Map{{"metadata", api::Value::object()}, {"code", code}};
  for (const auto& [key, value] : annotations) {
    // A webhook's patch is a part of the object, which may be a secret.
    if (rule_.level < Level::kRequest && key.starts_with("patch.webhook.admission.k8s.io/")) continue;
    event_["annotations"][key] = clipped(value, max_field_bytes_);
  }
}

bool Record::write(std::string_view stage) {
  if (std::ranges::count(rule_.omitted_stages, stage) > 0) return true;
  event_["stage"] = stage;
  event_["stageTimestamp"] = api::MicroTime(auditor_->clock_->now()).to_string();
  bool written = true;
  for (const auto& sink : auditor_->sinks_) written = sink->write(event_, stage == "RequestReceived") && written;
  return written;
}

}  // namespace trireme::apiserver::audit
