#include "config/machine.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "base/host_name.h"
#include "base/text.h"

namespace trireme::config {

std::vector<std::string> Machine::all_addresses() const {
  std::vector<std::string> all = {advertise_address};
  for (const auto* list : {&addresses, &public_addresses}) {
    for (const std::string& address : *list) {
      if (std::ranges::count(all, address) == 0) all.push_back(address);
    }
  }
  return all;
}

Machine Machine::with_addresses(std::vector<std::string> changed) const {
  Machine moved = *this;
  if (advertise_address == addresses.front()) moved.advertise_address = changed.front();
  moved.addresses = std::move(changed);
  return moved;
}

std::vector<std::string> range_texts(const std::vector<IpPrefix>& ranges) {
  std::vector<std::string> texts;
  texts.reserve(ranges.size());
  for (const IpPrefix& range : ranges) texts.push_back(range.to_string());
  return texts;
}

std::string joined_ranges(const std::vector<IpPrefix>& ranges) { return join_texts(range_texts(ranges), ","); }

Status check_cluster_name(std::string_view name) {
  constexpr size_t kLongest = 40;  // The names of its nodes may begin with it.
  if (name.size() <= kLongest && !name.contains('.') && check_node_name(name).ok()) return {};
  return Status::bad_request(fmt::format(
      "\"{}\" is not a valid name: use up to {} lower-case letters, digits and inner hyphens", name, kLongest));
}

std::string default_node_name() {
  const std::string name = lowered(host_name());
  return name.empty() ? "node" : name;
}

Status check_node_name(std::string_view name) {
  if (api::is_dns1123_subdomain(name)) return {};
  return Status::bad_request(fmt::format(
      "\"{}\" cannot be a node's name: give it one of lower-case letters, digits, '-' and '.' by --node-name", name));
}

}  // namespace trireme::config
