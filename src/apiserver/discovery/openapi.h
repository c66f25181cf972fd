#pragma once

#include <memory>
#include <vector>

#include "api/openapi/openapi.h"
#include "apiserver/extensions/definitions.h"
#include "apiserver/http/context.h"

namespace trireme::apiserver {

/// /openapi/v2 and /openapi/v3: documents made at their first request and kept, those of built-in groups once for the
/// whole process. Thread-safe.
class OpenApi {
 public:
  OpenApi(const extensions::Served& served, api::Level level);
  ~OpenApi();

  /// Lists a document of another server in the index of version 3. Before any `serve`.
  void add_remote(const std::string& group, const std::string& version);

  /// Merges paths and definitions of another server into version 2. `swagger` must outlive this. Before any `serve`.
  void add_remote_v2(std::string_view swagger);

  /// False when the path is none of its.
  bool serve(RequestContext& context) const;

 private:
  class Documents;
  Documents& built_in() const;
  /// Where documents are kept that custom kinds appear in, if there are any.
  Documents& all() const;
  std::string index() const;
  api::Value remote_v2() const;
  void serve_v2(RequestContext& context) const;

  const api::Level level_;
  std::vector<api::CustomSchema> custom_;
  std::vector<std::string> remote_;  ///< "apis/GROUP/VERSION"
  std::vector<std::string_view> swaggers_;
  std::unique_ptr<Documents> documents_;
};

}  // namespace trireme::apiserver
