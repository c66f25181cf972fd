#include "addons/manifest_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "api/yaml.h"
#include "linux/file.h"
#include "linux/read_folder.h"

namespace trireme::addons {
namespace {

constexpr int kDeepestFolder = 8;  // Links may form a cycle.

void add_folder(const std::string& root, const std::string& relative, int depth, ManifestFolder& out) {
  const std::string folder = root + "/" + relative;
  out.folders.push_back(folder);
  auto names = linux::read_folder(folder);
  if (!names.ok()) out.incomplete = names.status();
  for (const std::string& name : std::move(names).value_or({})) {
    const std::string path = folder + name;
    if (name.starts_with('.') || linux::exists(path + ".skip")) continue;
    std::error_code error;
    if (std::filesystem::is_directory(path, error)) {
      if (depth < kDeepestFolder) add_folder(root, relative + name + "/", depth + 1, out);
    } else if (name.ends_with(".yaml") || name.ends_with(".yml") || name.ends_with(".json")) {
      out.files.push_back(relative + name);
    } else if (error) {  // A link may lead to a folder whose disk is not mounted.
      out.incomplete = linux::errno_status("list", path, error.value());
    }
  }
}

Status add_objects(api::Value value, std::vector<api::Value>& objects) {
  if (value.is_null()) return {};
  if (api::Value* items = value.find("items");
      items != nullptr && items->is_array() && value.text_at({"kind"}).ends_with("List")) {
    for (api::Value& item : items->as_array()) TRY(add_objects(std::move(item), objects));
    return {};
  }
  if (value.text_at({"apiVersion"}).empty() || value.text_at({"kind"}).empty() ||
      value.text_at({"metadata", "name"}).empty())
    return Status::bad_request("an object needs apiVersion, kind and metadata.name");
  objects.push_back(std::move(value));
  return {};
}

}  // namespace

ManifestFolder list_manifests(const std::string& folder) {
  ManifestFolder out;
  add_folder(folder, "", 0, out);
  return out;
}

Result<std::vector<api::Value>> parse_manifest(std::string_view text) {
  std::vector<api::Value> objects;
  for (const std::string_view document : api::split_yaml_documents(text)) {
    const auto lines_before = [&] { return static_cast<size_t>(std::count(text.data(), document.data(), '\n')); };
    std::vector<std::string> repeated;  // As in k3s, the last one of a repeated key counts.
    auto lenient = api::parse_yaml(document, &repeated);
    TRY_ASSIGN(api::Value value, lenient.ok() ? std::move(lenient) : api::parse_yaml_document(text, document));
    if (const Status added = add_objects(std::move(value), objects); !added.ok())
      return added.with_context(fmt::format("the document at line {}", lines_before() + 1));
  }
  return objects;
}

bool is_helm_object(const api::Value& object) { return object.text_at({"apiVersion"}) == "helm.cattle.io/v1"; }

}  // namespace trireme::addons
