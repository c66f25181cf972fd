#include "cluster/proxy_variables.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>

#include "base/text.h"
#include "config/data_folder.h"
#include "linux/file.h"

namespace trireme::cluster {
namespace {

constexpr size_t kMaxProxyBytes = 64 << 10;

bool ends_with_proxy(std::string_view name) { return lowered(name).ends_with("_proxy"); }

bool is_proxy_variable(std::string_view name) {
  return std::ranges::all_of(name, [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; }) &&
         (ends_with_proxy(name) || name.starts_with("SSL_CERT_"));
}

size_t scheme_length(std::string_view url) {
  const size_t end = url.find("://");
  return end == std::string_view::npos || end > url.find_first_of(":@") ? 0 : end + 3;
}

}  // namespace

ProxyVariables proxy_among(const std::vector<std::string_view>& environment) {
  ProxyVariables variables;
  for (const std::string_view entry : environment) {
    const std::string_view name = entry.substr(0, entry.find('='));
    if (is_proxy_variable(name) && entry.size() > name.size() + 1)
      variables.emplace(name, entry.substr(name.size() + 1));
  }
  return variables;
}

ProxyVariables callers_proxy() {
  std::vector<std::string_view> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) environment.emplace_back(*entry);
  ProxyVariables variables = proxy_among(environment);
  // The keeper and the nodes have other working directories.
  for (auto& [name, value] : variables) {
    if (name != "SSL_CERT_FILE" && name != "SSL_CERT_DIR") continue;
    std::vector<std::string> paths;
    for (const std::string_view path : split_list(value, ':'))
      paths.push_back(config::DataFolder::at(std::string(path)).data_dir);
    value = join_texts(paths, ":");
  }
  return variables;
}

bool names_proxy(const ProxyVariables& variables) {
  return std::ranges::any_of(variables, [](const auto& each) {
    return ends_with_proxy(each.first) && !lowered(each.first).ends_with("no_proxy");
  });
}

std::string proxy_file_text(const ProxyVariables& variables) {
  std::string text;
  for (const auto& [name, value] : variables) {
    text.append(name).append("=\"");
    for (const char c : value) {
      if (std::string_view(R"("\`$)").contains(c)) text += '\\';
      text += c;
    }
    text += "\"\n";
  }
  return text;
}

ProxyVariables parse_proxy_file(std::string_view text) {
  std::vector<std::string> entries(1);
  bool is_quoted = false;
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      is_quoted = !is_quoted;
    } else if (text[at] == '\n' && !is_quoted) {
      entries.emplace_back();
    } else {
      if (text[at] == '\\' && at + 1 < text.size()) ++at;
      entries.back() += text[at];
    }
  }
  return proxy_among({entries.begin(), entries.end()});
}

Result<ProxyVariables> stored_proxy(const Folder& folder) {
  TRY_ASSIGN(const std::string text, linux::read_file(folder.proxy_file(), kMaxProxyBytes));
  return parse_proxy_file(text);
}

Status store_proxy(const Folder& folder, const ProxyVariables& variables) {
  const std::string text = proxy_file_text(variables);
  if (text.size() > kMaxProxyBytes) return Status::bad_request("the proxy variables are larger than 64 KiB");
  return linux::update_file(folder.proxy_file(), text, 0600);
}

Status store_keepers_proxy(const Folder& folder) {
  const pid_t keeper = folder.keeper_pid();
  if (keeper == 0 || linux::exists(folder.proxy_file())) return {};
  TRY_ASSIGN(const std::string environment, linux::read_file(fmt::format("/proc/{}/environ", keeper)));
  return store_proxy(folder, proxy_among(split(environment, '\0')));
}

Result<linux::Environment> proxy_for_keeper(const Folder& folder) {
  const ProxyVariables of_caller = callers_proxy();
  if (!linux::exists(folder.proxy_file())) TRY(store_proxy(folder, of_caller));
  TRY_ASSIGN(ProxyVariables variables, stored_proxy(folder));
  for (const auto& [name, value] : of_caller) {
    if (ends_with_proxy(name)) variables.try_emplace(name);
  }
  return linux::Environment(variables.begin(), variables.end());
}

uint16_t loopback_port_of(std::string_view url) {
  url.remove_prefix(scheme_length(url));
  url.remove_prefix(url.rfind('@') + 1);
  const auto parts = split(url.substr(0, url.find('/')), ':');
  if (parts.size() != 2 || (lowered(parts[0]) != "localhost" && parts[0] != "127.0.0.1")) return 0;
  return parse_port_number(parts[1]).value_or(0);
}

std::string with_masked_login(std::string_view url) {
  const size_t at = url.rfind('@');
  if (at == std::string_view::npos) return std::string(url);
  return fmt::format("{}***{}", url.substr(0, scheme_length(url)), url.substr(at));
}

}  // namespace trireme::cluster
