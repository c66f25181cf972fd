#include "base/resolv_conf.h"

#include <set>

#include "base/text.h"

namespace trireme {

ResolvConf ResolvConf::parse(std::string_view text) {
  ResolvConf config;
  std::set<std::string, std::less<>> options;
  for (const std::string_view whole_line : split(text, '\n')) {
    const std::string line = replace_all(std::string(whole_line.substr(0, whole_line.find_first_of("#;"))), "\t", " ");
    std::vector<std::string_view> values = split_list(line, ' ');
    if (values.empty()) continue;
    const std::string_view key = values.front();
    values.erase(values.begin());
    if (key == "nameserver" && !values.empty()) config.servers.emplace_back(values.front());
    const bool is_search = key == "search" || key == "domain";
    if (is_search) config.searches.clear();
    for (std::string_view value : values) {
      if (key == "options" && options.emplace(value).second) config.options.emplace_back(value);
      // systemd-resolved writes "search ." for an empty list. In a pod that entry breaks the resolver of older musl.
      if (value.ends_with('.')) value.remove_suffix(1);
      if (is_search && !value.empty()) config.searches.emplace_back(value);
    }
  }
  return config;
}

}  // namespace trireme
