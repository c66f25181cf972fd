#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "api/object.h"
#include "api/types/apiregistrationv1.h"
#include "apiserver/extensions/definitions.h"
#include "apiserver/registry/writer.h"
#include "base/result.h"

namespace trireme::apiserver::extensions {

/// The APIService objects of the API groups that this server answers itself: those of built-in kinds always, those of
/// custom kinds while a definition serves them. What users write into one stays. Thread-safe.
class ApiServices {
 public:
  /// `writer` must outlive it.
  ApiServices(std::shared_ptr<Caches> caches, std::shared_ptr<Definitions> definitions, Writer& writer);

  /// Creates what is missing and deletes what is served no more. Blocks.
  Status refresh();
  /// Whether the change of `object` (a definition, or an APIService) makes a `refresh` due. Only the
  /// first such change after each `refresh` returns true; before the first `refresh` none does.
  bool outdated_by(const api::Object& object);
  /// Replaces the condition of its type.
  Status write_condition(const std::string& name, const api::apiregistrationv1::APIServiceCondition& condition);

 private:
  std::shared_ptr<Caches> caches_;
  std::shared_ptr<Definitions> definitions_;
  Writer& writer_;
  std::atomic<bool> started_ = false;
  std::atomic<bool> due_ = false;  ///< `outdated_by` was true, and no `refresh` followed yet.
  std::mutex mutex_;               ///< Held while refreshing.
};

}  // namespace trireme::apiserver::extensions
