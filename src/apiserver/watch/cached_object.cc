#include "apiserver/watch/cached_object.h"

#include <array>
#include <cassert>
#include <mutex>
#include <stdexcept>

#include "api/codec.h"
#include "api/conversion.h"
#include "api/custom_resource.h"
#include "api/defaults/defaults.h"
#include "api/types/apiextensionsv1.h"
#include "api/value.h"
#include "apiserver/watch/encoding.h"
#include "apiserver/watch/gzip.h"
#include "apiserver/watch/older_definition.h"
#include "apiserver/watch/older_version.h"
#include "apiserver/watch/read_defaults.h"

namespace trireme::apiserver {

struct CachedObject::Packed {
  explicit Packed(const api::Object& object) {
    std::string message;
    api::append_proto(object.type(), object.data(), message);
    size = message.size();
    compressed = gzip({share(std::move(message))}, /*thorough=*/true);
  }

  static std::unique_ptr<Packed> if_wanted(const api::Object& object) {
    return object.as<api::apiextensionsv1::CustomResourceDefinition>() != nullptr ? std::make_unique<Packed>(object)
                                                                                  : nullptr;
  }

  static api::Object outline_of(const api::Object& object) {
    api::Object outline = object.clone();
    for (auto& version : outline.as<api::apiextensionsv1::CustomResourceDefinition>()->spec.versions)
      version.schema.reset();
    return outline;
  }

  size_t size;
  std::string compressed;
  std::once_flag decoded;
  api::Object whole;
};

CachedObject::CachedObject(std::string key, store::Revision revision, const api::Object& object, bool fresh)
    : key_(std::move(key)),
      revision_(revision),
      packed_(Packed::if_wanted(object)),
      object_(packed_ ? api::CompactObject(Packed::outline_of(object)) : api::CompactObject(object)),
      fresh_(fresh) {
  assert(object);
}

CachedObject::CachedObject(std::string key, store::Revision revision, api::Object object, bool fresh,
                           CachedPointer model)
    : key_(std::move(key)),
      revision_(revision),
      model_(std::move(model)),
      object_(std::move(object), model_->object_),
      fresh_(fresh) {}

CachedObject::CachedObject(const CachedObject& packed, const api::Object& whole)
    : key_(packed.key_), revision_(packed.revision_), object_(whole), fresh_(false) {}

CachedObject::~CachedObject() = default;

size_t CachedObject::size() const { return sizeof *this + object_.size() + (packed_ ? packed_->compressed.size() : 0); }

void CachedObject::Body::set(const SharedBytes& bytes) {
  // Large objects are mostly long strings, which are encoded about as fast as they are copied.
  constexpr size_t kLargeBytes = 32 * 1024;
  small_ = bytes->size() < kLargeBytes ? bytes : nullptr;
  large_ = small_ ? nullptr : bytes;
}

CachedPointer CachedObject::unpacked(CachedPointer cached) {
  if (!cached->packed_) return cached;
  return CachedPointer(new CachedObject(*cached, cached->decode_whole()));  // the constructor is private
}

api::Object CachedObject::decode_whole() const {
  api::Object whole(outline().type());
  const Status parsed = api::parse_proto(whole.type(), gunzip(packed_->compressed, packed_->size), whole.data());
  if (!parsed.ok()) throw std::logic_error("a packed object cannot be decoded: " + parsed.message());
  return whole;
}

const api::Object& CachedObject::kept_whole() const {
  std::call_once(packed_->decoded, [this] { packed_->whole = decode_whole(); });
  return packed_->whole;
}

namespace {

/// One of a few mutexes: a mutex in every object would be a good part of a small one.
std::mutex& mutex_of(const CachedObject* object) {
  static std::array<std::mutex, 64> mutexes;
  return mutexes[std::hash<const void*>{}(object) / 64 % mutexes.size()];
}

SharedBytes encode_body(const api::Object& object, Encoding encoding) {
  if (encoding == Encoding::kJson) return share(json_body(object.type(), object.data()));
  std::string& raw = scratch_text();
  api::append_proto(object.type(), object.data(), raw);
  return share(std::string(raw));
}

}  // namespace

Result<SharedBytes> CachedObject::body(const api::TypeInfo& type, Encoding encoding) const {
  if (packed_) return encode_body(decode_whole(), encoding);  // definitions have one version
  std::scoped_lock lock(mutex_of(this));
  if (&type == &object().type()) {
    uint8_t& uses = encoding == Encoding::kJson ? json_uses_ : proto_uses_;
    if (uses < 2) ++uses;
    if (uses == 1 && !fresh_) return encode_body(object(), encoding);
    if (!encodings_) encodings_ = std::make_unique<Encodings>();
    Body& kept = encoding == Encoding::kJson ? encodings_->json : encodings_->proto;
    SharedBytes body = kept.get();
    if (!body) kept.set(body = encode_body(object(), encoding));
    return body;
  }
  if (encodings_ && encodings_->other_type == &type && encodings_->other_encoding == encoding) {
    if (SharedBytes kept = encodings_->other.get()) return kept;
  }
  TRY_ASSIGN(api::Object converted, api::convert(object(), type));
  SharedBytes body = encode_body(converted, encoding);
  if (!encodings_) encodings_ = std::make_unique<Encodings>();
  encodings_->other_type = &type;
  encodings_->other_encoding = encoding;
  encodings_->other.set(body);
  return body;
}

void CachedObject::drop_encodings() const {
  std::scoped_lock lock(mutex_of(this));
  encodings_.reset();
  json_uses_ = proto_uses_ = 0;
  fresh_ = false;
}

Result<const api::Object*> CachedObject::as_version(const api::TypeInfo& type, api::Object& converted) const {
  if (packed_) return &(converted = decode_whole());
  if (&type == &object().type()) return &object();
  TRY_ASSIGN(converted, api::convert(object(), type));
  return const_cast<const api::Object*>(&converted);
}

const api::TypeInfo& storage_type(const api::ResourceInfo& resource) {
  if (api::is_custom(*resource.type)) return api::custom_type(resource.storage.to_string(), resource.kind);
  if (const api::TypeInfo* type = api::find_type(resource.storage.to_string(), resource.kind)) return *type;
  return *resource.type;
}

std::string encode_stored(api::Object& object) {
  std::string version = std::move(object.metadata().resource_version);
  object.metadata().resource_version.clear();
  const bool custom = api::is_custom(object.type());
  std::string& raw = scratch_text();
  if (custom) {
    api::append_json(object.type(), object.data(), raw);
  } else {
    api::append_proto(object.type(), object.data(), raw);
  }
  object.metadata().resource_version = std::move(version);
  return custom ? raw : api::wrap_proto(object.type().api_version, object.type().kind, raw);
}

namespace {

/// The version that a custom object was written in, which need not be the storage version of today.
const api::TypeInfo& stored_custom_type(const api::TypeInfo& usual, std::string_view bytes) {
  if (bytes.starts_with(*json_head(usual))) return usual;
  const auto value = api::parse_value(bytes);
  const api::Value* version = value.ok() ? value->find("apiVersion") : nullptr;
  return version != nullptr && version->is_string() ? api::custom_type(version->as_string(), usual.kind) : usual;
}

/// Upstream's servers store some kinds as JSON, and any when they are told to.
Result<api::Object> decode_stored_json(const api::TypeInfo& wanted, std::string_view bytes) {
  TRY_ASSIGN(api::Value value, api::parse_value(bytes));
  if (!value.is_object()) return Status::internal("the stored object is no JSON object");
  const auto text = [&](std::string_view name) {
    const api::Value* member = value.find(name);
    return member != nullptr ? member->string_or_empty() : std::string_view();
  };
  if (text("apiVersion") == "apiextensions.k8s.io/v1beta1") {
    upgrade_definition(value);
    bytes = {};
  }
  const api::TypeInfo* type = api::find_type(text("apiVersion"), text("kind"));
  if (type == nullptr && !bytes.empty() && !text("apiVersion").empty() && text("apiVersion") != wanted.api_version)
    return decode_older_json(wanted, text("apiVersion"), bytes);
  if (type == nullptr) type = &wanted;
  api::Object object(*type);
  TRY(api::parse_json(*type, bytes.empty() ? api::to_json(value) : bytes, object.data()));
  return object;
}

}  // namespace

Result<api::Object> decode_stored(const api::ResourceInfo& resource, std::string_view bytes) {
  const api::TypeInfo& wanted = storage_type(resource);
  api::Object object;
  if (api::is_custom(wanted)) {
    object = api::Object(stored_custom_type(wanted, bytes));
    TRY(api::parse_json(object.type(), bytes, object.data()));
    return object;
  }
  if (bytes.starts_with(std::string_view("k8s\0", 4))) {
    TRY_ASSIGN(api::UnwrappedProto unwrapped, api::unwrap_proto(bytes));
    const api::TypeInfo* type = api::find_type(unwrapped.api_version, unwrapped.kind);
    if (type == nullptr) {
      TRY_ASSIGN(object, decode_older_proto(wanted, unwrapped));
    } else {
      object = api::Object(*type);
      TRY(api::parse_proto(*type, unwrapped.raw, object.data()));
    }
  } else {
    TRY_ASSIGN(object, decode_stored_json(wanted, bytes));
  }
  // Upstream leaves them out where it resets a field after it has filled in what clients left out.
  api::apply_defaults(object);
  apply_read_defaults(object);
  if (&object.type() == &wanted) return object;
  return api::convert(object, wanted);
}

Result<api::Object> decode_stored(const api::ResourceInfo& resource, const store::KeyValue& entry) {
  TRY_ASSIGN(api::Object object, decode_stored(resource, *entry.value));
  object.metadata().resource_version = std::to_string(entry.mod_revision);
  return object;
}

}  // namespace trireme::apiserver
