#include "cluster/kind_containerd.h"

#include <fmt/format.h>

#include "api/patch/patch.h"
#include "cluster/kind_folders.h"
#include "cluster/toml.h"
#include "node/registries.h"

namespace trireme::cluster {
namespace {

void read_registry_mirrors(const Field& mirrors, Spec& spec) {
  for (const auto& [host, mirror] : mirrors.pairs()) {
    mirror.ignore_all_but("endpoint");
    if (const auto port = local_registry_port(host)) {
      spec.host_ports.push_back(*port);
      continue;
    }
    for (const Field& endpoint : mirror["endpoint"].items()) {
      const std::string url = endpoint.text();
      const char* scheme = url.contains("://") ? "" : local_registry_port(url) ? "http://" : "https://";
      spec.settings.push_back(fmt::format("registry-mirror={}={}{}", host, scheme, url));
    }
  }
}

/// k3s's format has containerd's tables, with another spelling of one key.
void read_registry_configs(const Field& configs, Spec& spec) {
  api::Value file;
  for (const auto& [host, config] : configs.pairs()) {
    config.ignore_all_but("auth tls");
    config["auth"].ignore_all_but("username password auth identitytoken");
    config["tls"].ignore_all_but("ca_file cert_file key_file insecure_skip_verify");
    for (const char* section : {"auth", "tls"}) {
      for (const auto& [key, value] : config[section].pairs())
        file["configs"][host][section][key == "identitytoken" ? "identity_token" : key] = value.text();
    }
  }
  if (file.is_null()) return;
  spec.registry_config = api::to_json(file);
  if (const auto parsed = node::parse_registries(spec.registry_config); !parsed.ok())
    configs.refuse(parsed.status().message());
}

}  // namespace

void read_containerd_patches(const Field& patches, Spec& spec) {
  api::Value merged = api::Value::object();
  for (const Field& item : patches.items()) {
    const auto document = parse_toml(item.text());
    if (!document.ok()) return item.refuse(document.status().message());
    const Field patch = item.with_value(*document);
    patch.ignore_all_but("version plugins");
    for (const auto& [name, plugin] : patch["plugins"].pairs()) {
      if (name != "io.containerd.grpc.v1.cri" && name != "io.containerd.cri.v1.images") {
        plugin.ignore();
        continue;
      }
      plugin.ignore_all_but("registry");
      if (plugin["registry"].is_set()) merged = api::apply_merge_patch(std::move(merged), *plugin.value());
    }
  }
  const Field registry = patches.with_value(merged)["registry"];
  registry.ignore_all_but("config_path mirrors configs");
  const std::string path = registry["config_path"].text();
  if (!path.empty() && path != kKindRegistryHosts && path != fmt::format("{}/", kKindRegistryHosts))
    registry["config_path"].ignore(fmt::format("nodes read only {}", kKindRegistryHosts));
  read_registry_mirrors(registry["mirrors"], spec);
  read_registry_configs(registry["configs"], spec);
}

}  // namespace trireme::cluster
