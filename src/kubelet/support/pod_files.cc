#include "kubelet/support/pod_files.h"

#include <fmt/format.h>

#include "base/log.h"
#include "linux/file.h"

namespace trireme::kubelet {

std::map<std::string, api::Value> PodFiles::read_all() const {
  std::map<std::string, api::Value> all;
  for (const std::string& uid : linux::list_dir(pods_dir_)) {
    const std::string path = fmt::format("{}/{}/{}", pods_dir_, uid, name_);
    const auto text = linux::read_file(path);
    if (!text.ok()) continue;
    auto value = api::parse_value(*text);
    if (value.ok()) {
      all.emplace(uid, std::move(*value));
    } else {
      log::warning("Ignoring a damaged file of a pod", {{"path", path}, {"error", value.status()}});
    }
  }
  return all;
}

Status PodFiles::write(const std::string& pod_uid, const api::Value& content) const {
  const std::string folder = fmt::format("{}/{}", pods_dir_, pod_uid);
  TRY(linux::make_dirs(folder, 0750));
  return linux::replace_file(fmt::format("{}/{}", folder, name_), api::to_json(content));
}

const api::Value::Array& elements_of(const api::Value& object, std::string_view name) {
  static const api::Value::Array none;
  const api::Value* member = object.find(name);
  return member != nullptr && member->is_array() ? member->as_array() : none;
}

std::vector<std::string> strings_of(const api::Value& object, std::string_view name) {
  std::vector<std::string> strings;
  for (const api::Value& element : elements_of(object, name)) {
    if (element.is_string()) strings.push_back(element.as_string());
  }
  return strings;
}

int64_t integer_of(const api::Value& object, std::string_view name) {
  const api::Value* member = object.find(name);
  return member != nullptr && member->is_int() ? member->as_int() : 0;
}

}  // namespace trireme::kubelet
