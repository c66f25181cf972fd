#include "apiserver/extensions/definitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <span>
#include <tuple>

#include "api/conditions.h"
#include "api/custom_resource.h"
#include "api/validation/equal.h"
#include "apiserver/extensions/custom_objects.h"
#include "apiserver/extensions/rules.h"
#include "base/log.h"

namespace trireme::apiserver::extensions {
namespace {

using api::apiextensionsv1::CustomResourceDefinition;
using api::apiextensionsv1::CustomResourceDefinitionVersion;
using api::structural::JsonPath;

/// The versions and names as the registry knows resources.
const api::ResourceInfo& resource_info(const CustomResourceDefinition& definition,
                                       const CustomResourceDefinitionVersion& version,
                                       const std::string& storage_version) {
  const auto& names = definition.status.accepted_names;
  api::ResourceInfo info;
  info.group = definition.spec.group;
  info.version = version.name;
  info.resource = names.plural;
  info.singular = names.singular;
  info.kind = names.kind;
  info.namespaced = definition.spec.scope == api::apiextensionsv1::kNamespaceScoped;
  info.short_names = names.short_names;
  info.categories = names.categories;
  info.verbs = {"delete", "deletecollection", "get", "list", "patch", "create", "update", "watch"};
  if (version.subresources && version.subresources->status) info.subresources.emplace_back("status");
  if (version.subresources && version.subresources->scale) info.subresources.emplace_back("scale");
  info.storage = {info.group, storage_version};
  return api::custom_resource(std::move(info), names.list_kind);
}

/// One that does not parse leads nowhere: of a printed column's path validation looks at the first character only.
std::optional<JsonPath> path_of(std::string_view text) {
  auto path = JsonPath::parse(text);
  if (!path.ok()) return std::nullopt;
  return std::move(*path);
}

/// In the paths of a scale only dots have a meaning: `.spec.a[0]` names the member "a[0]".
std::optional<JsonPath> scale_path_of(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '[' || c == '\\') escaped += '\\';
    escaped += c;
  }
  return path_of(escaped);
}

std::optional<ScalePaths> scale_paths(const CustomResourceDefinitionVersion& version) {
  if (!version.subresources || !version.subresources->scale) return std::nullopt;
  const auto& scale = *version.subresources->scale;
  auto spec = scale_path_of(scale.spec_replicas_path);
  auto status = scale_path_of(scale.status_replicas_path);
  if (!spec || !status) return std::nullopt;
  ScalePaths paths{std::move(*spec), std::move(*status), std::nullopt};
  if (scale.label_selector_path && !scale.label_selector_path->empty())
    paths.selector = scale_path_of(*scale.label_selector_path);
  return paths;
}

/// The warning to clients of a deprecated version whose definition has none of its own: with the newest version to use
/// instead, if there is a newer one.
std::string deprecation(const CustomResourceDefinition& definition, const std::string& version) {
  const std::string& kind = definition.status.accepted_names.kind;
  std::string text = fmt::format("{}/{} {} is deprecated", definition.spec.group, version, kind);
  const CustomResourceDefinitionVersion* newest = nullptr;
  for (const CustomResourceDefinitionVersion& each : definition.spec.versions) {
    if (!each.served || each.deprecated || !version_before(each.name, version)) continue;
    if (newest == nullptr || version_before(each.name, newest->name)) newest = &each;
  }
  if (newest != nullptr) text += fmt::format("; use {}/{} {}", definition.spec.group, newest->name, kind);
  return text;
}

const api::apiextensionsv1::CustomResourceDefinitionSpec& spec_of(const CachedObject& whole) {
  return whole.object().as<CustomResourceDefinition>()->spec;
}

/// Null when the version has none.
const api::apiextensionsv1::JSONSchemaProps* schema_of(const CachedObject& whole, const std::string& version) {
  for (const CustomResourceDefinitionVersion& each : spec_of(whole).versions) {
    if (each.name == version && each.schema && each.schema->open_apiv_3_schema)
      return &*each.schema->open_apiv_3_schema;
  }
  return nullptr;
}

CustomVersion make_version(const Definition& owner, const CachedObject& whole,
                           const CustomResourceDefinitionVersion& spec, const std::string& storage_version,
                           const CustomVersion* before) {
  const CustomResourceDefinition& definition = *owner.definition;
  CustomVersion version;
  version.definition = &owner;
  version.spec = &spec;
  version.resource = &resource_info(definition, spec, storage_version);
  if (before != nullptr) {
    version.schema = before->schema;
    version.rules = before->rules;
  } else if (const auto* props = schema_of(whole, spec.name)) {
    auto schema = api::structural::compile(*props);
    if (schema.ok()) {
      version.schema = std::move(*schema);
      version.rules = Rules::compile(*props, version.schema);
    } else {
      log::error("A definition's schema cannot be used",
                 {{"definition", definition.metadata.name}, {"version", spec.name}, {"error", schema.status()}});
    }
  }
  version.has_status = spec.subresources && spec.subresources->status;
  version.scale = scale_paths(spec);
  for (const auto& column : spec.additional_printer_columns) {
    version.columns.push_back(path_of(column.json_path).value_or(JsonPath()));
  }
  for (const auto& field : spec.selectable_fields) {
    if (auto path = path_of(field.json_path)) version.selectable.emplace(field.json_path.substr(1), std::move(*path));
  }
  if (spec.deprecated) {
    version.warning = spec.deprecation_warning ? *spec.deprecation_warning : deprecation(definition, spec.name);
  }
  return version;
}

DefinitionPointer make_definition(const CachedPointer& object, const CachedObject& whole, const Definition* before,
                                  std::shared_ptr<webhook::Client> webhooks) {
  auto made = std::make_shared<Definition>();
  made->object = object;
  made->definition = object->outline().as<CustomResourceDefinition>();
  const CustomResourceDefinition& definition = *made->definition;
  made->established = api::is_condition_true(definition.status.conditions, api::apiextensionsv1::kEstablished);
  made->terminating = definition.metadata.deletion_timestamp.has_value();
  const auto& conversion = definition.spec.conversion;
  if (conversion && conversion->webhook && conversion->webhook->client_config) made->converter = std::move(webhooks);
  std::vector<const CustomResourceDefinitionVersion*> wanted;
  std::string storage;
  for (const auto& version : definition.spec.versions) {
    if (version.storage) storage = version.name;
    wanted.push_back(&version);  // Managed fields and stored objects may name a version that is no longer served.
  }
  std::ranges::sort(wanted, [](const auto* a, const auto* b) { return version_before(a->name, b->name); });
  made->versions.reserve(wanted.size());
  for (const auto* spec : wanted) {
    const CustomVersion* same = nullptr;
    if (before != nullptr) {
      const auto found =
          std::ranges::find_if(before->versions, [&](const auto& each) { return each.spec->name == spec->name; });
      if (found != before->versions.end()) same = &*found;
    }
    made->versions.push_back(make_version(*made, whole, *spec, storage, same));
    if (spec->storage) made->storage = &made->versions.back();
  }
  return made;
}

bool is_in_use(const CustomVersion& version) { return version.spec->served || version.spec->storage; }

/// Whether a built-in resource has the definition's URL or its place in the store. Serving such a definition would take
/// the built-in objects for its own, and deleting it would delete them.
bool overlaps_built_in(const Definition& definition) {
  const api::ResourceInfo& own = *definition.storage->resource;
  return std::ranges::any_of(api::resources(), [&](const api::ResourceInfo& built_in) {
    if (built_in.group != own.group || built_in.resource != own.resource) return false;
    const auto has_its_version = [&](const CustomVersion& each) {
      return is_in_use(each) && each.spec->name == built_in.version;
    };
    return key_prefix("", built_in) == key_prefix("", own) || std::ranges::any_of(definition.versions, has_its_version);
  });
}

/// "v1beta2" as (stage, major, minor); stages: GA, beta, alpha, anything else.
std::tuple<int, int, int> version_rank(std::string_view version) {
  constexpr std::tuple<int, int, int> kOther{0, 0, 0};
  if (!version.starts_with('v')) return kOther;
  version.remove_prefix(1);
  int major = 0;
  int minor = 0;
  auto number = [&](int& out) {
    const auto [end, error] = std::from_chars(version.data(), version.data() + version.size(), out);
    if (error != std::errc() || out <= 0) return false;
    version.remove_prefix(static_cast<size_t>(end - version.data()));
    return true;
  };
  if (!number(major)) return kOther;
  if (version.empty()) return {3, major, 0};
  const bool beta = version.starts_with("beta");
  if (!beta && !version.starts_with("alpha")) return kOther;
  version.remove_prefix(beta ? 4 : 5);
  if (!number(minor) || !version.empty()) return kOther;
  return {beta ? 2 : 1, major, minor};
}

std::span<const DefinitionPointer> definitions_of_group(const std::vector<DefinitionPointer>& sorted,
                                                        std::string_view group) {
  const auto group_of = [](const DefinitionPointer& each) -> std::string_view { return each->definition->spec.group; };
  return {std::ranges::lower_bound(sorted, group, {}, group_of), std::ranges::upper_bound(sorted, group, {}, group_of)};
}

}  // namespace

bool version_before(std::string_view a, std::string_view b) {
  const auto left = version_rank(a);
  const auto right = version_rank(b);
  if (left != right) return left > right;
  return a < b;
}

api::Value published_schema(const CachedPointer& definition, const std::string& version) {
  const CachedPointer whole = CachedObject::unpacked(definition);
  const auto* props = schema_of(*whole, version);
  if (props == nullptr) return {};
  return api::to_value(api::type_info<api::apiextensionsv1::JSONSchemaProps>(), props).value_or(api::Value());
}

const CustomVersion* Definition::version_of(const api::TypeInfo& type) const {
  const auto found = std::ranges::find(versions, &type, [](const CustomVersion& each) { return each.resource->type; });
  return found == versions.end() ? nullptr : &*found;
}

CustomVersionPointer Served::find(std::string_view group, std::string_view version, std::string_view resource) const {
  const DefinitionPointer definition = find(group, resource);
  if (!definition) return nullptr;
  for (const CustomVersion& candidate : definition->versions) {
    if (candidate.spec->served && candidate.spec->name == version) return {definition, &candidate};
  }
  return nullptr;
}

CustomVersionPointer Served::find_kind(std::string_view api_version, std::string_view kind) const {
  const std::string_view group = api_version.substr(0, api_version.find('/'));
  for (const DefinitionPointer& definition : definitions_of_group(definitions, group)) {
    for (const CustomVersion& version : definition->versions) {
      if (is_in_use(version) && version.resource->kind == kind && version.resource->type->api_version == api_version)
        return {definition, &version};
    }
  }
  return nullptr;
}

DefinitionPointer Served::find(std::string_view group, std::string_view resource) const {
  for (const DefinitionPointer& each : definitions_of_group(definitions, group)) {
    if (each->definition->status.accepted_names.plural == resource) return each;
  }
  return nullptr;
}

DefinitionPointer Served::find(std::string_view name) const {
  // A definition's name is PLURAL.GROUP.
  for (const DefinitionPointer& each : definitions_of_group(definitions, name.substr(name.find('.') + 1))) {
    if (each->definition->metadata.name == name) return each;
  }
  return nullptr;
}

/// Shared with the function that the caches call, which may outlive this server's part of it.
struct Definitions::State {
  std::mutex mutex;
  std::shared_ptr<const Served> served = std::make_shared<Served>();

  std::shared_ptr<const Served> get() {
    const std::scoped_lock lock(mutex);
    return served;
  }
};

Definitions::Definitions(std::shared_ptr<Caches> caches, PodConnectors pod_connectors, OnRemoval on_removal)
    : caches_(std::move(caches)),
      webhooks_(std::make_shared<webhook::Client>(caches_, std::move(pod_connectors))),
      on_removal_(std::move(on_removal)),
      state_(std::make_shared<State>()) {
  // Called while a cache is filled or follows the store: it must not wait for anything, and takes what is known.
  caches_->set_refine([state = state_](const api::ResourceInfo& resource, api::Object& object) {
    if (!api::is_custom(object.type())) return;
    const DefinitionPointer definition = state->get()->find(resource.group, resource.resource);
    if (!definition) return;
    const CustomVersion* version = definition->converter ? definition->version_of(object.type()) : definition->storage;
    if (version != nullptr) refine_stored(*version, *api::as_custom(object));
  });
}

Definitions::~Definitions() { caches_->set_refine(nullptr); }

Result<std::shared_ptr<const Served>> Definitions::served() {
  TRY_ASSIGN(const store::Revision changed, caches_->changed_at(definition_resource()));
  if (auto known = state_->get(); known->revision >= changed) return known;
  const std::scoped_lock lock(mutex_);
  const std::shared_ptr<const Served> old = state_->get();
  TRY_ASSIGN(const store::Revision revision, caches_->changed_at(definition_resource()));
  if (old->revision >= revision) return old;
  TRY_ASSIGN(const auto objects, caches_->list(definition_resource()));
  auto fresh = std::make_shared<Served>();
  fresh->revision = revision;
  std::vector<const api::ResourceInfo*> outdated;
  for (const CachedPointer& object : objects) {
    const DefinitionPointer before = old->find(object->metadata().name);
    if (before && before->object == object) {
      fresh->definitions.push_back(before);
      continue;
    }
    // Whether what is known of the objects stays good. It does when the definition is about to go, which counts as a
    // change of generation: whoever watches its objects sees them go, too.
    const CachedPointer whole = CachedObject::unpacked(object);
    const bool known =
        before && before->definition->metadata.uid == object->metadata().uid &&
        api::validation::semantic_equal(spec_of(*CachedObject::unpacked(before->object)), spec_of(*whole));
    DefinitionPointer made = make_definition(object, *whole, known ? before.get() : nullptr, webhooks_);
    if (!made->established || made->storage == nullptr || overlaps_built_in(*made)) continue;
    if (before && !known) outdated.push_back(before->storage->resource);
    fresh->definitions.push_back(std::move(made));
  }
  std::ranges::sort(fresh->definitions, {}, [](const DefinitionPointer& each) {
    return std::tie(each->definition->spec.group, each->definition->spec.names.plural);
  });
  const size_t changed_count = outdated.size();
  for (const DefinitionPointer& before : old->definitions) {
    if (!fresh->find(before->definition->metadata.name)) outdated.push_back(before->storage->resource);
  }
  {
    const std::scoped_lock state_lock(state_->mutex);
    state_->served = fresh;
  }
  // Read again, with the new schema; watches end, and whoever watched lists anew.
  for (const api::ResourceInfo* resource : outdated) caches_->forget(*resource);
  if (outdated.size() > changed_count) on_removal_(*fresh);
  return std::shared_ptr<const Served>(fresh);
}

Result<CustomVersionPointer> Definitions::find(std::string_view group, std::string_view version,
                                               std::string_view resource) {
  // Core and other groups without a dot are never custom.
  if (!group.contains('.')) return CustomVersionPointer();
  TRY_ASSIGN(const auto all, served());
  return all->find(group, version, resource);
}

}  // namespace trireme::apiserver::extensions
