#include "setup/k3s_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "addons/helm_plan.h"
#include "addons/manifest_files.h"
#include "api/codec.h"
#include "api/ingress_annotations.h"
#include "api/ingress_guards.h"
#include "api/yaml.h"
#include "base/text.h"
#include "config/data_folder.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"
#include "node/registries.h"

namespace trireme::setup {
namespace {

/// k3s writes these into its folder of manifests at each start.
bool is_packaged_manifest(std::string_view name) {
  return name.starts_with("metrics-server/") ||
         std::ranges::count(split("ccm.yaml coredns.yaml gateway-api-crd.yaml local-storage.yaml rolebindings.yaml "
                                  "runtimes.yaml traefik.yaml",
                                  ' '),
                            name) > 0;
}

class Converter {
 public:
  Converter(const K3sInstallation& k3s, const ImportTarget& target, bool keeps_objects)
      : k3s_(k3s), target_(target), keeps_objects_(keeps_objects) {}

  Result<Conversion> run() {
    out_.read = k3s_.read;
    out_.translation = translate_k3s_settings(k3s_.settings, {k3s_.is_agent, keeps_objects_});
    TRY(copy_registries());
    TRY(copy_kubelet_drop_ins());
    copy_proxies();
    if (!k3s_.is_agent) TRY(copy_manifests(k3s_.places.data_dir + "/server/manifests"));
    for (const std::string& name : linux::list_dir(k3s_.places.data_dir + "/server/static/charts")) {
      if (!keeps_objects_ && name.starts_with("traefik")) continue;
      TRY_ASSIGN(out_.files[fmt::format("{}/charts/{}", folder_.static_files_folder(), name)],
                 read(fmt::format("{}/server/static/charts/{}", k3s_.places.data_dir, name)));
    }
    for (const char* name : {"config.toml.tmpl", "config-v3.toml.tmpl", "config.toml.d", "config-v3.toml.d"}) {
      const std::string path = fmt::format("agent/etc/containerd/{}", name);
      const std::string full = fmt::format("{}/{}", k3s_.places.data_dir, path);
      if (linux::is_directory(full) ? !linux::list_dir(full).empty() : linux::exists(full))
        lacks(path, "put its additions into /etc/containerd/conf.d (docs/node.md)");
    }
    return std::move(out_);
  }

 private:
  void lacks(std::string subject, std::string text) {
    out_.translation.without_counterpart.push_back({std::move(subject), std::move(text)});
  }

  /// Empty if there is no such file.
  Result<std::string> read(const std::string& file) {
    auto text = linux::read_file(file, size_t{64} << 20);
    if (text.ok()) out_.read.push_back(file);
    return text.status().is(Reason::kNotFound) ? std::string() : text;
  }

  /// k3s merges them in the order of their names, behind its own defaults.
  Status copy_kubelet_drop_ins() {
    const std::string folder = k3s_.places.data_dir + "/agent/etc/kubelet.conf.d";
    const std::string copies = target_.beside_config("kubelet.conf.d");
    for (const std::string& name : linux::list_dir(folder)) {
      if (!name.ends_with(".conf") || name == "00-k3s-defaults.conf") continue;
      TRY_ASSIGN(out_.files[fmt::format("{}/{}", copies, name)], read(fmt::format("{}/{}", folder, name)));
      // k3s has copied the file of kubelet-arg config into the folder.
      out_.translation.settings["kubelet-config"] = copies;
    }
    return {};
  }

  /// k3s adds the cluster's own addresses to NO_PROXY.
  void copy_proxies() {
    const api::Value& settings = out_.translation.settings;
    const std::string text = proxy_environment(
        k3s_.unit, fmt::format(".svc,.{},{},{}", k3s_setting(k3s_.settings, "cluster-domain", "cluster.local"),
                               settings.text_at({"cluster-cidr"}), settings.text_at({"service-cluster-ip-range"})));
    if (!text.empty()) out_.files[target_.beside_config("environment")] = text;
  }

  Status copy_registries() {
    const std::string file = k3s_setting(k3s_.settings, "private-registry",
                                         ImportTarget{k3s_.places.config}.beside_config("registries.yaml"));
    TRY_ASSIGN(const std::string text, read(file));
    if (text.empty()) return {};
    const auto registries = node::parse_registries(text);
    TRY(registries.status().with_context(file));
    for (const std::string& entry : registries->unsupported) lacks("registries.yaml", entry);
    out_.files[target_.beside_config("registries.yaml")] = text;
    out_.translation.settings["registry-config"] = target_.beside_config("registries.yaml");
    return {};
  }

  /// False if the object could never be applied here.
  bool check_object(const std::string& file, const api::Value& object) {
    const std::string_view kind = object.text_at({"kind"});
    const std::string_view name = object.text_at({"metadata", "name"});
    const std::string_view version = object.text_at({"apiVersion"});
    const std::string subject = fmt::format("{}: {} {}", file, kind, name);
    const bool had_traefik = out_.translation.settings.find("ingress") != nullptr;
    if (had_traefik && (version.starts_with("traefik.") || (kind == "HelmChartConfig" && name == "traefik"))) {
      lacks(subject, "it needs Traefik, which is not installed (docs/ingress.md)");
      return false;
    }
    if (!keeps_objects_ &&
        (version.starts_with("k3s.cattle.io/") || (kind == "ConfigMap" && name == "coredns-custom"))) {
      lacks(subject, kind == "ConfigMap" ? "use the settings dns-host and dns-stub-domain" : "this kind is k3s's own");
      return false;
    }
    if (kind == "HelmChart") {
      has_charts_ = true;
      const auto plan =
          addons::plan_helm(object, {}, [](auto /*kind*/, auto /*name*/) { return Status::not_found(""); });
      if (plan.status().is(Reason::kBadRequest)) lacks(subject, plan.status().message());
    }
    if (kind != "Ingress" || !had_traefik) return true;
    const auto ingress = api::decode_json<api::networkingv1::Ingress>(api::to_json(object));
    const auto guards = ingress.ok() ? api::read_ingress_annotations(*ingress).guards : std::vector<std::string>();
    if (!guards.empty()) lacks(subject, api::unenforced_guards_message(guards));
    return true;
  }

  Status copy_manifests(const std::string& folder) {
    for (const std::string& name : addons::list_manifests(folder).files) {
      const auto disables = [&](const std::string& entry) {
        return std::filesystem::path(name).stem() == entry || name.starts_with(entry + "/");
      };
      if (is_packaged_manifest(name) || std::ranges::any_of(out_.translation.disabled_manifests, disables)) continue;
      TRY_ASSIGN(const std::string text, read(fmt::format("{}/{}", folder, name)));
      const auto objects = addons::parse_manifest(text);
      if (!objects.ok()) lacks(name, objects.status().message());
      if (!objects.ok()) continue;
      const auto usable =
          std::ranges::count_if(*objects, [&](const api::Value& object) { return check_object(name, object); });
      if (const std::string path = fmt::format("{}/{}", linux::without_links(folder), name);
          usable > 0 && linux::without_links(path) != path)
        lacks(name, fmt::format("it becomes a copy, so edits of {} no longer apply: link it again in {}",
                                linux::without_links(path), folder_.manifests_folder()));
      if (usable > 0) out_.files[fmt::format("{}/{}", folder_.manifests_folder(), name)] = text;
    }
    if (has_charts_ && !keeps_objects_ && !linux::find_program("helm"))
      out_.translation.notes.push_back({"HelmChart", "the program helm must be installed"});
    return {};
  }

  const K3sInstallation& k3s_;
  const ImportTarget& target_;
  const config::DataFolder folder_{target_.data_dir};
  const bool keeps_objects_;
  bool has_charts_ = false;
  Conversion out_;
};

/// What `trireme takeover` would bring along.
void note_what_stays(const K3sInstallation& k3s, Conversion& conversion) {
  std::vector<Remark>& notes = conversion.translation.notes;
  for (const auto& [path, advice] :
       {std::pair("agent/images", "copy your archives to the folder images of the data folder"),
        {"agent/pod-manifests", "copy them to the folder static-pods of the data folder"},
        {"storage", "the data of volumes is not copied; `trireme takeover` does that"},
        {"server/db", "objects that have no manifest in the folder are not copied; `trireme takeover` does that"}}) {
    if (!linux::list_dir(fmt::format("{}/{}", k3s.places.data_dir, path)).empty()) notes.push_back({path, advice});
  }
  if (!k3s.is_agent && !k3s_disables(k3s.settings, "runtimes"))
    notes.push_back(
        {"RuntimeClass", "k3s's classes, such as nvidia, do not exist: create those that pods name (docs/node.md)"});
  const auto names_k3s = [](const std::string& text) { return text.contains("/rancher/k3s/"); };
  for (const auto& [name, value] : conversion.translation.settings.as_object()) {
    const bool is_registries = name == "registry-config" && names_k3s(conversion.files[value.as_string()]);
    if (is_registries || names_k3s(api::to_json(value)))
      notes.push_back({name, "it names a path in k3s's folders, which k3s-uninstall.sh deletes"});
  }
}

}  // namespace

std::string ImportTarget::beside_config(std::string_view name) const {
  return (std::filesystem::absolute(config).parent_path() / name).string();
}

Result<Conversion> convert_k3s(const K3sInstallation& k3s, const ImportTarget& target, bool keeps_objects) {
  return Converter(k3s, target, keeps_objects).run();
}

void add_settings_file(Conversion& conversion, const ImportTarget& target) {
  api::Value& settings = conversion.translation.settings;
  if (target.data_dir != config::kDefaultDataDir) settings["data-dir"] = target.data_dir;
  conversion.files[target.config] =
      "# Converted from another distribution's settings. `trireme server --help=yaml` prints all settings.\n" +
      (settings.as_object().empty() ? "" : api::to_yaml(settings));
}

bool has_settings(const std::string& file) {
  const std::string text = linux::read_file(file).value_or("");
  return !std::ranges::all_of(split_list(text, '\n'), [](auto line) { return line.starts_with('#'); });
}

Status write_converted_files(const Conversion& conversion, const ImportTarget& target) {
  for (const auto& [path, text] : conversion.files) {
    // Logins and manifests are secrets.
    const bool is_state = path.starts_with(target.data_dir + "/") && path != target.config;
    TRY(linux::make_dirs(std::filesystem::absolute(path).parent_path(), is_state ? 0700 : 0755));
    TRY(linux::update_file(path, text, path == target.config ? 0644 : 0600));
  }
  return {};
}

Result<Conversion> import_k3s(const K3sInstallation& k3s, const ImportTarget& target, bool overwrite, bool dry_run) {
  TRY_ASSIGN(Conversion conversion, convert_k3s(k3s, target, /*keeps_objects=*/false));
  note_what_stays(k3s, conversion);
  add_settings_file(conversion, target);
  if (dry_run) return conversion;
  for (const auto& [path, text] : conversion.files) {
    if (!overwrite && has_settings(path) && linux::read_file(path).value_or("") != text)
      return Status(Reason::kAlreadyExists,
                    fmt::format("{} has other content, so nothing was written; --overwrite replaces it", path));
  }
  TRY(write_converted_files(conversion, target));
  return conversion;
}

}  // namespace trireme::setup
