#include "apiserver/discovery/openapi.h"

#include <algorithm>
#include <array>
#include <map>
#include <mutex>

#include "api/types/apiextensionsv1.h"
#include "apiserver/http/compression.h"
#include "apiserver/http/version.h"
#include "apiserver/watch/gzip.h"
#include "base/version.h"
#include "net/own_body.h"

namespace trireme::apiserver {

namespace {

constexpr std::string_view kSwaggerProto = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";
constexpr std::string_view kSwaggerProtoAnswer = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";

/// One of a few megabytes, which is kept packed to a seventh of that.
struct Document {
  std::shared_ptr<std::string> packed;
  size_t size = 0;
  std::string etag;
};

/// `may_pack`: for clients that accept it; upstream does so for version 2 only.
void send(RequestContext& context, std::string_view type, const Document& document, bool may_pack = false) {
  net::Headers headers{{"ETag", document.etag}, {"Accept-Ranges", "bytes"}};
  if (may_pack) headers.add("Vary", "Accept-Encoding");
  headers.add("Vary", "Accept");
  if (context.request().headers.get("If-None-Match") == document.etag) {
    return context.respond(304, type, std::vector<SharedBytes>(), std::move(headers));
  }
  if (may_pack && accepts_gzip(context.request())) {
    headers.add("Content-Encoding", "gzip");
    return context.respond(200, type, {document.packed}, std::move(headers));
  }
  context.respond(200, type, net::own_body(gunzip(*document.packed, document.size)), std::move(headers));
}

}  // namespace

/// Documents under the path and form they are asked for by.
class OpenApi::Documents {
 public:
  template <typename Make>
  Document get(const std::string& key, Make make) {
    std::scoped_lock lock(mutex_);
    Document& document = documents_[key];
    if (!document.packed) {
      std::string text = make();
      document.size = text.size();
      document.etag = "\"" + api::openapi_hash(text) + "\"";
      document.packed = std::make_shared<std::string>(gzip({share(std::move(text))}));
    }
    return document;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, Document> documents_;
};

OpenApi::OpenApi(const extensions::Served& served, api::Level level) : level_(level) {
  for (const extensions::DefinitionPointer& definition : served.definitions) {
    for (const extensions::CustomVersion& version : definition->versions) {
      if (!version.spec->served) continue;
      api::CustomSchema& custom = custom_.emplace_back();
      custom.resource = version.resource;
      for (const auto& [path, ignored] : version.selectable) custom.selectable_fields.push_back(path);
      custom.schema = [object = definition->object, name = version.spec->name] {
        return extensions::published_schema(object, name);
      };
    }
  }
  if (!custom_.empty()) documents_ = std::make_unique<Documents>();
}

OpenApi::~OpenApi() = default;

OpenApi::Documents& OpenApi::built_in() const {
  static std::array<Documents, api::Level::kNewest - api::Level::kOldest + 1> kept;
  return kept.at(static_cast<size_t>(level_.minor - api::Level::kOldest));
}

OpenApi::Documents& OpenApi::all() const { return documents_ ? *documents_ : built_in(); }

void OpenApi::add_remote(const std::string& group, const std::string& version) {
  remote_.push_back("apis/" + group + "/" + version);
  if (!documents_) documents_ = std::make_unique<Documents>();
}

void OpenApi::add_remote_v2(std::string_view swagger) {
  swaggers_.push_back(swagger);
  if (!documents_) documents_ = std::make_unique<Documents>();
}

api::Value OpenApi::remote_v2() const {
  api::Value merged;
  for (const std::string_view swagger : swaggers_) {
    api::Value document = api::parse_value(swagger).value_or(api::Value::object());
    for (auto& [part, members] : document.as_object()) {
      for (auto& [name, member] : members.as_object()) merged[part][name] = std::move(member);
    }
  }
  return merged;
}

std::string OpenApi::index() const {
  std::string own = api::openapi_v3_index(kVersion, custom_, level_);
  if (remote_.empty()) return own;
  api::Value index = api::parse_value(own).value_or(api::Value());
  for (const std::string& path : remote_) index["paths"][path]["serverRelativeURL"] = "/openapi/v3/" + path;
  return api::to_json(index);
}

void OpenApi::serve_v2(RequestContext& context) const {
  for (const AcceptClause& clause : parse_accept(context.request().headers.get("Accept"))) {
    if (clause.type == kSwaggerProto || clause.type == kSwaggerProtoAnswer) {
      return send(context, kSwaggerProtoAnswer,
                  all().get("v2.proto", [&] { return api::openapi_v2_proto(kVersion, custom_, level_, remote_v2()); }),
                  true);
    }
    if (matches(clause, kJsonMedia)) break;
  }
  send(context, kJsonMedia,
       all().get("v2", [&] { return api::openapi_v2_json(kVersion, custom_, level_, remote_v2()); }), true);
}

bool OpenApi::serve(RequestContext& context) const {
  std::string_view path = context.info.path;
  if (path == "/openapi/v2") {
    serve_v2(context);
    return true;
  }
  if (path == "/openapi/v3") {
    send(context, kJsonMedia, all().get("v3", [&] { return index(); }));
    return true;
  }
  constexpr std::string_view prefix = "/openapi/v3/";
  if (!path.starts_with(prefix)) return false;
  path.remove_prefix(prefix.size());
  for (const api::OpenApiGroupVersion& each : api::openapi_v3_group_versions(custom_, level_)) {
    if (each.path != path) continue;
    const bool has_custom = std::ranges::any_of(custom_, [&](const api::CustomSchema& custom) {
      return custom.resource->group == each.group && custom.resource->version == each.version;
    });
    Documents& documents = has_custom ? all() : built_in();
    send(context, kJsonMedia, documents.get(each.path, [&] {
      return api::openapi_v3(each.group, each.version, kVersion, custom_, level_);
    }));
    return true;
  }
  return false;
}

}  // namespace trireme::apiserver
