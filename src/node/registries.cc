#include "node/registries.h"

#include <fmt/format.h>
#include <re2/re2.h>
#include <unistd.h>

#include <algorithm>

#include "api/yaml.h"
#include "base/text.h"
#include "base/word_list.h"
#include "linux/file.h"

namespace trireme::node {
namespace {

constexpr std::string_view kGeneratedComment = "# Written by trireme at every start; changes are lost.\n";

/// "host:5000" of "https://host:5000/v2".
std::string authority_of(std::string_view url) {
  if (const size_t scheme = url.find("://"); scheme != std::string_view::npos) url.remove_prefix(scheme + 3);
  return std::string(url.substr(0, url.find('/')));
}

constexpr const char* kHubServer = "registry-1.docker.io";

/// Whether k3s and containerd use plain HTTP without being told: on loopback, with a port other than 443.
bool defaults_to_http(const std::string& authority) {
  static const RE2 kLoopback(R"((localhost|127(\.\d+){3}|\[::1\]):\d+)");
  return RE2::FullMatch(authority, kLoopback) && !authority.ends_with(":443");
}

/// The URL that k3s makes of an endpoint or of an image's host.
std::string endpoint_url(const std::string& endpoint) {
  const std::string authority = authority_of(endpoint);
  std::string url = endpoint;
  if (!url.contains("://")) url.insert(0, defaults_to_http(authority) ? "http://" : "https://");
  if (authority == "docker.io") url.replace(url.find("://") + 3, authority.size(), kHubServer);
  while (url.ends_with('/')) url.pop_back();
  return url;
}

std::string scalar_text(const api::Value& value) {
  return value.is_string() || value.is_null() ? std::string(value.string_or_empty()) : api::to_json(value);
}

/// Calls `each(key, value)` for the members of a map, which may be null.
template <typename Each>
Status each_member(const api::Value& map, const Each& each) {
  if (map.is_null()) return {};
  if (!map.is_object()) return Status::bad_request("expected a map");
  for (const auto& [key, value] : map.as_object()) TRY(each(key, value).with_context(key));
  return {};
}

Status check_host(const std::string& host) {
  if (!host.empty() && !host.starts_with('.') && host.find_first_of("/ ") == std::string::npos) return {};
  return Status::bad_request("expected a host, without scheme and path");
}

Status read_mirror(const std::string& host, const api::Value& mirror, Registries& out) {
  TRY(check_host(host));
  return each_member(mirror, [&](const std::string& key, const api::Value& value) -> Status {
    if (key != "endpoint") {
      out.unsupported.push_back(fmt::format(
          "mirrors.{}.{} is not supported{}", host, key,
          key == "rewrite" ? ": put a fixed prefix into the endpoint, as in https://mirror.example/v2/PREFIX" : ""));
      return {};
    }
    if (!value.is_array() && !value.is_null()) return Status::bad_request("expected a list of URLs");
    for (const api::Value& endpoint : value.is_array() ? value.as_array() : api::Value::Array()) {
      const std::string url(endpoint.string_or_empty());
      if (authority_of(url).empty()) return Status::bad_request("expected a list of URLs");
      const std::string& full = out.mirrors.emplace_back(host, endpoint_url(url)).second;
      if (full.find('/', full.find("://") + 3) != std::string::npos && !full.ends_with("/v2"))
        out.whole_urls.insert(full);
    }
    return {};
  });
}

Status read_access(const std::string& host, const api::Value& config, Registries& out) {
  RegistryAccess& access = out.access[host];
  return each_member(config, [&](const std::string& section, const api::Value& members) {
    if (section != "auth" && section != "tls") {
      out.unsupported.push_back(fmt::format("configs.{}.{} is not supported", host, section));
      return Status();
    }
    return each_member(members, [&](const std::string& key, const api::Value& value) -> Status {
      const std::string name = section + "." + key;
      const std::string text = scalar_text(value);
      if (name == "tls.ca_file") {
        access.ca_file = text;
      } else if (name == "tls.cert_file") {
        access.certificate_file = text;
      } else if (name == "tls.key_file") {
        access.key_file = text;
      } else if (name == "tls.insecure_skip_verify") {
        access.skip_verify = text == "true";
      } else if (section == "auth" && host != "*" && is_among("username password auth identity_token", key)) {
        // A number or a boolean has lost its spelling by now: 0123 is 83.
        if (!value.is_string() && !value.is_null()) return Status::bad_request("put the value in quotes");
        if (!text.empty()) access.login[replace_all(key, "_", "")] = text;
      } else {
        out.unsupported.push_back(fmt::format("configs.{}.{} is not supported", host, name));
      }
      return {};
    });
  });
}

std::string tls_lines(const Registries& registries, const std::string& host, std::string_view indent) {
  const bool is_hub = host == "docker.io" || host == kHubServer;
  auto found = registries.access.find(host);
  if (found == registries.access.end() && is_hub)
    found = registries.access.find(host == kHubServer ? "docker.io" : kHubServer);
  if (found == registries.access.end()) found = registries.access.find("*");
  if (found == registries.access.end()) return {};
  const RegistryAccess& access = found->second;
  std::string text;
  if (!access.ca_file.empty()) text += fmt::format("{}ca = {}\n", indent, toml_string(access.ca_file));
  if (!access.certificate_file.empty())
    text += fmt::format("{}client = [[{}, {}]]\n", indent, toml_string(access.certificate_file),
                        toml_string(access.key_file));
  if (access.skip_verify) text += fmt::format("{}skip_verify = true\n", indent);
  return text;
}

/// Puts HTTPS before each plain URL on loopback that has TLS settings, the host's own included. The containerd of k3s
/// tries both by itself, but 1.6 does not.
std::vector<std::string> with_https_attempts(const Registries& registries, const std::string& host,
                                             const std::vector<std::string>& mirrors) {
  std::vector<std::string> urls;
  const auto add_attempt = [&](const std::string& url) {
    const std::string authority = authority_of(url);
    if (!url.starts_with("http://") || !defaults_to_http(authority) || tls_lines(registries, authority, "").empty())
      return;
    std::string secure = replace_all(url, "http://", "https://");
    if (std::ranges::count(mirrors, secure) + std::ranges::count(urls, secure) == 0) urls.push_back(std::move(secure));
  };
  for (const std::string& url : mirrors) {
    add_attempt(url);
    urls.push_back(url);
  }
  add_attempt(endpoint_url(host));
  return urls;
}

std::string hosts_file_text(const Registries& registries, const std::string& host,
                            const std::vector<std::string>& mirrors) {
  std::string text;
  if (host != "*") text = fmt::format("server = {}\n", toml_string(endpoint_url(host)));
  text += tls_lines(registries, host, "");
  for (const std::string& url : mirrors) {
    text += fmt::format("\n[host.{}]\n  capabilities = [\"pull\", \"resolve\"]\n", toml_string(url));
    // containerd appends /v2 to a path that does not end with it.
    if (registries.whole_urls.contains(url) ||
        registries.whole_urls.contains(replace_all(url, "https://", "http://")) ||
        (url.contains("/v2/") && !url.ends_with("/v2/")))
      text += "  override_path = true\n";
    text += tls_lines(registries, authority_of(url), "  ");
  }
  return mirrors.empty() ? text + "\n[host]\n" : text;  // containerd 1.6 needs the table.
}

/// Whether `write_hosts_files` wrote the text. Earlier releases wrote one mirror, no comment, and HTTPS for every
/// server.
bool is_generated_hosts_file(const std::string& host, std::string_view text) {
  if (text.starts_with(kGeneratedComment)) return true;
  const std::vector<std::string_view> between_quotes = split(text, '"');
  return between_quotes.size() > 3 && text == replace_all(hosts_file_text({}, host, {std::string(between_quotes[3])}),
                                                          "server = \"http:", "server = \"https:");
}

}  // namespace

std::string toml_string(std::string_view text) {
  std::string out;
  api::append_json_string(text, out);  // TOML has all of JSON's escapes that this writes.
  return out;
}

Result<Registries> parse_registries(std::string_view yaml) {
  // k3s reads a login as it is spelled, also if it looks like a number or a boolean.
  static const RE2 kPlainLogin(R"((?m)^( +(?:username|password): +)([-+.\w]+)( *\r?| +#.*)$)");
  std::string text(yaml);
  RE2::GlobalReplace(&text, kPlainLogin, R"(\1"\2"\3)");
  TRY_ASSIGN(const api::Value document, api::parse_yaml(text));
  Registries out;
  TRY(each_member(document, [&](const std::string& section, const api::Value& hosts) -> Status {
    if (section != "mirrors" && section != "configs") {
      out.unsupported.push_back(section + " is not supported");
      return {};
    }
    return each_member(hosts, [&](const std::string& host, const api::Value& entry) -> Status {
      if (section == "mirrors") return read_mirror(host, entry, out);
      TRY(check_host(authority_of(host)));
      return read_access(authority_of(host), entry, out);
    });
  }));
  return out;
}

Status write_hosts_files(const Registries& registries, const std::string& folder) {
  std::map<std::string, std::vector<std::string>> mirrors;
  for (const auto& [host, url] : registries.mirrors) {
    if (std::ranges::count(mirrors[host], url) == 0) mirrors[host].push_back(url);
  }
  const std::vector<std::string> of_all = mirrors.contains("*") ? mirrors["*"] : std::vector<std::string>();
  for (const auto& [host, access] : registries.access) {
    if (!tls_lines(registries, host, "").empty()) mirrors.try_emplace(host, of_all);
  }
  const auto folder_of = [&](const std::string& host) { return folder + "/" + (host == "*" ? "_default" : host); };
  for (const std::string& name : linux::list_dir(folder)) {
    const std::string host = name == "_default" ? "*" : name;
    const std::string file = folder_of(host) + "/hosts.toml";
    if (mirrors.contains(host) || !is_generated_hosts_file(host, linux::read_file(file).value_or(""))) continue;
    TRY(linux::remove_tree(file));
    ::rmdir(folder_of(host).c_str());  // It stays if it has certificates.
  }
  for (const auto& [host, urls] : mirrors) {
    TRY(linux::make_dirs(folder_of(host)));
    TRY(linux::update_file(
        folder_of(host) + "/hosts.toml",
        std::string(kGeneratedComment) + hosts_file_text(registries, host, with_https_attempts(registries, host, urls)),
        0644));
  }
  return {};
}

std::string login_tables(const Registries& registries) {
  std::string text;
  for (const auto& [host, access] : registries.access) {
    if (access.login.empty()) continue;
    const bool is_hub = host == "docker.io" || host == "index.docker.io";
    if (is_hub && registries.access.contains("registry-1.docker.io")) continue;
    if (host == "index.docker.io" && registries.access.contains("docker.io")) continue;
    text += fmt::format("    [plugins.\"io.containerd.grpc.v1.cri\".registry.configs.{}.auth]\n",
                        toml_string(is_hub ? "registry-1.docker.io" : host));
    for (const auto& [key, value] : access.login) text += fmt::format("      {} = {}\n", key, toml_string(value));
  }
  return text;
}

}  // namespace trireme::node
