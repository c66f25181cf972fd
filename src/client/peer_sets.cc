#include "client/peer_sets.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "api/value.h"
#include "base/base64.h"
#include "base/text.h"
#include "net/digest.h"
#include "net/query.h"

namespace trireme::client {
namespace {

/// Each member is one byte with its length, the address, and the port in network order unless it is 0.
std::string pack_members(const PeerMembers& members) {
  std::string bytes;
  for (const PeerMember& member : members) {
    const size_t size = member.address.size();
    bytes += static_cast<char>(size + (member.port != 0 ? 2 : 0));
    bytes.append(reinterpret_cast<const char*>(member.address.bytes.data()), size);
    if (member.port != 0) bytes += {static_cast<char>(member.port >> 8), static_cast<char>(member.port)};
  }
  return bytes;
}

Result<PeerMembers> unpack_members(std::string_view text) {
  TRY_ASSIGN(const std::string decoded, base64_decode(text));
  PeerMembers members;
  for (std::string_view bytes = decoded; !bytes.empty();) {
    const auto byte = [&](size_t index) { return static_cast<uint8_t>(bytes[index]); };
    const size_t size = byte(0);
    if (size >= bytes.size()) return Status::bad_request("a peer set ends within a member");
    const bool has_port = size % 4 == 2;
    PeerMember member{IpAddress::from_bytes(bytes.data() + 1, has_port ? size - 2 : size)};
    if (has_port) member.port = static_cast<uint16_t>(byte(size - 1) << 8 | byte(size));
    if (member.address.empty() || (!members.empty() && member <= members.back()))
      return Status::bad_request("the members of a peer set are not addresses in ascending order");
    members.push_back(member);
    bytes.remove_prefix(size + 1);
  }
  return members;
}

}  // namespace

std::string PeerSetKey::text() const {
  return fmt::format("{};{};{};{}", ns, namespaces.to_string(), pods.to_string(), port);
}

Result<PeerSetKey> PeerSetKey::parse(std::string_view text) {
  const std::vector<std::string_view> parts = split(text, ';');
  if (parts.size() != 4)
    return Status::bad_request("a peer set is named NAMESPACE;NAMESPACE-SELECTOR;POD-SELECTOR;PORT");
  PeerSetKey key{.ns = std::string(parts[0]), .port = std::string(parts[3])};
  TRY_ASSIGN(key.namespaces, api::LabelSelector::parse(parts[1]));
  TRY_ASSIGN(key.pods, api::LabelSelector::parse(parts[2]));
  return key;
}

PeerMembers members_without(const PeerMembers& members, const PeerMembers& removed) {
  PeerMembers rest;
  std::ranges::set_difference(members, removed, std::back_inserter(rest));
  return rest;
}

std::string digest_of_members(const PeerMembers& members) {
  constexpr size_t kDigits = 32;
  return net::sha256_hex(pack_members(members)).substr(0, kDigits);
}

PeerMembers PeerSetUpdate::applied_to(const PeerMembers& members) const {
  if (is_whole) return added;
  PeerMembers result;
  result.reserve(members.size() + added.size());
  std::ranges::set_union(members_without(members, removed), added, std::back_inserter(result));
  return result;
}

std::string PeerSetUpdate::line() const {
  std::string name;
  api::append_json_string(key, name);
  return fmt::format(R"({{"set":{},"digest":"{}","{}":"{}","remove":"{}"}})", name, digest, is_whole ? "all" : "add",
                     base64_encode(pack_members(added)), base64_encode(pack_members(removed))) +
         '\n';
}

Result<PeerSetUpdate> PeerSetUpdate::parse(std::string_view line) {
  TRY_ASSIGN(const api::Value value, api::parse_value(line));
  PeerSetUpdate update{std::string(value.text_at({"set"})), std::string(value.text_at({"digest"})),
                       value.find("all") != nullptr};
  // line() and peer_sets_request() print the digest without escaping it.
  if (update.digest.find_first_not_of("0123456789abcdef") != std::string::npos)
    return Status::bad_request("the digest of a peer set is not hexadecimal");
  TRY_ASSIGN(update.added, unpack_members(value.text_at({update.is_whole ? "all" : "add"})));
  TRY_ASSIGN(update.removed, unpack_members(value.text_at({"remove"})));
  return update;
}

net::Request peer_sets_request(const PeerDigests& known) {
  net::Request request{.target = "/api/v1/pods?watch=true"};
  for (const auto& [key, digest] : known)
    request.target += fmt::format("&peers={}.{}", digest, net::percent_encode(key));
  request.headers.set("Accept", std::string(kPeerSetsType));
  return request;
}

PeerDigests asked_peer_sets(const net::Request& request) {
  PeerDigests known;
  for (const std::string& each : net::Query(request.query()).all("peers")) {
    const size_t dot = each.find('.');
    known[each.substr(dot + 1)] = each.substr(0, dot);
  }
  return known;
}

}  // namespace trireme::client
