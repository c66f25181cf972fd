#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "api/compact.h"
#include "api/object.h"
#include "api/scheme.h"
#include "base/bytes.h"
#include "base/result.h"
#include "store/store.h"

namespace trireme::apiserver {

/// How objects are written to a client.
enum class Encoding : uint8_t { kJson, kProto };

/// One stored object, decoded once and shared by every reader. An encoding is kept from the second use on, since most
/// objects are read once at most; of an object that was written lately from the first, since its writer's answer is
/// often followed by reads. A large encoding is shared only while it is being sent. Immutable to the outside;
/// thread-safe.
///
/// A CustomResourceDefinition is kept packed: compressed, beside an outline without schemas. Decoded, its schemas are
/// fifty times as large.
class CachedObject {
 public:
  /// `object` is in its storage version and carries `revision` as its resourceVersion. `fresh`: it is being written,
  /// and its cache will call `drop_encodings`.
  CachedObject(std::string key, store::Revision revision, const api::Object& object, bool fresh = false);
  /// The same for an object that is not packed. It shares the members that are the same in `model`, and keeps that.
  CachedObject(std::string key, store::Revision revision, api::Object object, bool fresh,
               std::shared_ptr<const CachedObject> model);
  ~CachedObject();
  CachedObject(const CachedObject&) = delete;
  CachedObject& operator=(const CachedObject&) = delete;

  const std::string& key() const { return key_; }
  store::Revision revision() const { return revision_; }
  /// A packed object stays decoded from then on; `outline`, `as_version` and `unpacked` avoid that.
  const api::Object& object() const { return packed_ ? kept_whole() : outline(); }
  /// The object; of a packed one all but the schemas.
  const api::Object& outline() const { return object_.get(); }
  const api::metav1::ObjectMeta& metadata() const { return outline().metadata(); }
  /// The memory that it takes without its encodings, in bytes.
  size_t size() const;
  /// `cached` itself, or a decoded copy of a packed one.
  static std::shared_ptr<const CachedObject> unpacked(std::shared_ptr<const CachedObject> cached);

  /// The object in version `type`, without what differs between a single object and a list's item:
  /// JSON from its third member on (`"metadata":{…}…}`: neither the brace, kind and apiVersion before it), or the
  /// protobuf message without its envelope. `encoding.h` puts the rest around it. Versions other than the stored one
  /// are converted.
  Result<SharedBytes> body(const api::TypeInfo& type, Encoding encoding) const;

  /// Forgets what `body` kept, when the object has been replaced or is fresh no more. Its writer's answer and the
  /// watch events of its write do not show that it will be read again.
  void drop_encodings() const;

  /// The object in version `type`: a reference to the stored one, or a converted or unpacked copy in `converted`.
  Result<const api::Object*> as_version(const api::TypeInfo& type, api::Object& converted) const;

 private:
  class Body {
   public:
    /// Null when there is none, or no more.
    SharedBytes get() const { return small_ ? small_ : large_.lock(); }
    void set(const SharedBytes& bytes);

   private:
    SharedBytes small_;
    std::weak_ptr<const std::string> large_;
  };
  /// Made with the first body that is kept.
  struct Encodings {
    Body json;
    Body proto;
    const api::TypeInfo* other_type = nullptr;  ///< The last other version asked for.
    Encoding other_encoding{};
    Body other;
  };

  struct Packed;

  CachedObject(const CachedObject& packed, const api::Object& whole);
  api::Object decode_whole() const;
  const api::Object& kept_whole() const;

  const std::string key_;
  const store::Revision revision_;
  const std::unique_ptr<Packed> packed_;
  const std::shared_ptr<const CachedObject> model_;
  const api::CompactObject object_;
  mutable std::unique_ptr<Encodings> encodings_;
  mutable uint8_t json_uses_ = 0;  ///< Counted up to two.
  mutable uint8_t proto_uses_ = 0;
  mutable bool fresh_;
};

using CachedPointer = std::shared_ptr<const CachedObject>;

/// What the store holds for `object`: its protobuf envelope (JSON for custom kinds), with resourceVersion empty as
/// upstream keeps it.
std::string encode_stored(api::Object& object);
/// The reverse for `resource`, converted to `resource`'s storage version when another one was stored. JSON is read,
/// too, and what upstream's servers have written; defaults are filled in as by these. A custom object stays in the
/// version that it was written in.
Result<api::Object> decode_stored(const api::ResourceInfo& resource, std::string_view bytes);
/// The same, with the entry's revision as the resourceVersion.
Result<api::Object> decode_stored(const api::ResourceInfo& resource, const store::KeyValue& entry);

/// The type of `resource`'s storage version.
const api::TypeInfo& storage_type(const api::ResourceInfo& resource);

}  // namespace trireme::apiserver
