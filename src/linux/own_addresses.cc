#include "linux/own_addresses.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <memory>

#include "base/descriptor.h"
#include "linux/route.h"

namespace trireme::linux {
namespace {

struct FreeAddresses {
  void operator()(ifaddrs* list) const { ::freeifaddrs(list); }
};

std::string text_of(const ifaddrs& entry) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const void* data = nullptr;
  if (entry.ifa_addr->sa_family == AF_INET) {
    data = &reinterpret_cast<const sockaddr_in*>(entry.ifa_addr)->sin_addr;
  } else {
    const in6_addr& address = reinterpret_cast<const sockaddr_in6*>(entry.ifa_addr)->sin6_addr;
    if (IN6_IS_ADDR_LINKLOCAL(&address) || IN6_IS_ADDR_LOOPBACK(&address) || IN6_IS_ADDR_MULTICAST(&address)) return {};
    data = &address;
  }
  const char* written = ::inet_ntop(entry.ifa_addr->sa_family, data, text.data(), text.size());
  return written ? written : "";
}

bool is_ipv6_text(const std::string& address) { return address.contains(':'); }

/// Each with its interface's name, in the kernel's order within each family.
std::vector<std::pair<std::string, std::string>> usable_addresses() {
  std::vector<std::pair<std::string, std::string>> found;
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return found;
  const std::unique_ptr<ifaddrs, FreeAddresses> owner(list);
  for (const int family : {AF_INET, AF_INET6}) {
    for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
      const bool usable = entry->ifa_addr != nullptr && entry->ifa_addr->sa_family == family &&
                          (entry->ifa_flags & IFF_UP) != 0 && (entry->ifa_flags & IFF_LOOPBACK) == 0;
      if (std::string text = usable ? text_of(*entry) : ""; !text.empty())
        found.emplace_back(entry->ifa_name, std::move(text));
    }
  }
  return found;
}

}  // namespace

InterfaceAddresses interface_addresses() {
  InterfaceAddresses all;
  for (auto& [name, address] : usable_addresses()) all[name].push_back(std::move(address));
  return all;
}

bool is_local_address(const std::string& address) {
  return std::ranges::count(usable_addresses(), address, &std::pair<std::string, std::string>::second) > 0;
}

std::vector<std::string> addresses_on(const InterfaceAddresses& all, const std::string& name_or_address) {
  for (const auto& [name, addresses] : all) {
    const bool is_address = std::ranges::count(addresses, name_or_address) > 0;
    if (name != name_or_address && !is_address) continue;
    std::vector<std::string> chosen = {is_address ? name_or_address : addresses.front()};
    const auto other = std::ranges::find(addresses, !is_ipv6_text(chosen.front()), is_ipv6_text);
    if (other != addresses.end()) chosen.push_back(*other);
    return chosen;
  }
  return {};
}

std::vector<std::string> own_addresses() {
  const std::string primary = primary_address();
  if (std::vector<std::string> beside = addresses_on(interface_addresses(), primary); !beside.empty()) return beside;
  for (auto& [name, address] : usable_addresses()) {
    if (is_ipv6_text(address)) return {std::move(address)};
  }
  return {primary};
}

bool has_ipv6() {
  const Descriptor socket(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!socket.valid()) return false;
  sockaddr_in6 any{};
  any.sin6_family = AF_INET6;
  const bool bound = ::bind(socket.get(), reinterpret_cast<sockaddr*>(&any), sizeof any) == 0;
  return bound;
}

}  // namespace trireme::linux
