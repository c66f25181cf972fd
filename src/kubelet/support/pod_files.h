#pragma once

#include <map>
#include <string>

#include "api/value.h"
#include "base/result.h"

namespace trireme::kubelet {

/// One JSON file in the folder of each pod that has something to remember across restarts of the kubelet. The file
/// goes with the folder. Thread-safe for different pods.
class PodFiles {
 public:
  PodFiles(const std::string& root_dir, std::string name) : pods_dir_(root_dir + "/pods"), name_(std::move(name)) {}

  /// By pod uid. A file that cannot be parsed is logged and left out.
  std::map<std::string, api::Value> read_all() const;
  Status write(const std::string& pod_uid, const api::Value& content) const;

 private:
  const std::string pods_dir_;
  const std::string name_;
};

/// The elements of the array `name` in `object`; none when it is absent or of another type.
const api::Value::Array& elements_of(const api::Value& object, std::string_view name);
/// The strings among them.
std::vector<std::string> strings_of(const api::Value& object, std::string_view name);
/// The integer `name` in `object`, or 0.
int64_t integer_of(const api::Value& object, std::string_view name);

}  // namespace trireme::kubelet
