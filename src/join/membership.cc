#include "join/membership.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "api/value.h"
#include "linux/file.h"

namespace trireme::join {
namespace {

constexpr std::array<std::string_view, 6> kPassing = {"token",      "ca-hash",  "discovery-token-ca-cert-hash",
                                                      "ready-file", "data-dir", "v"};

/// "node-ip" of "--node_ip=192.0.2.1".
std::string flag_name(std::string_view word) {
  std::string name(word.substr(0, word.find('=')));
  name.erase(0, name.find_first_not_of('-'));
  std::ranges::replace(name, '_', '-');
  return name;
}

std::string text(const api::Value& value, std::string_view key) {
  const api::Value* found = value.find(key);
  return std::string(found ? found->string_or_empty() : std::string_view());
}

std::vector<std::string> texts(const api::Value& value, std::string_view key) {
  std::vector<std::string> out;
  const api::Value* found = value.find(key);
  if (found == nullptr || !found->is_array()) return out;
  for (const api::Value& each : found->as_array()) out.emplace_back(each.string_or_empty());
  return out;
}

api::Value array_of(const std::vector<std::string>& texts) {
  api::Value out = api::Value::array();
  for (const std::string& text : texts) out.push_back(text);
  return out;
}

}  // namespace

Result<Membership> read_membership(const std::string& file) {
  TRY_ASSIGN(const std::string json, linux::read_file(file));
  auto parsed = api::parse_value(json);
  if (!parsed.ok()) return parsed.status().with_context(file);
  Membership membership;
  membership.server = text(*parsed, "server");
  membership.node_name = text(*parsed, "nodeName");
  membership.facts.cluster_cidr = text(*parsed, "clusterCIDR");
  membership.facts.service_cidr = text(*parsed, "serviceCIDR");
  membership.facts.cluster_domain = text(*parsed, "clusterDomain");
  membership.facts.network = text(*parsed, "network");
  membership.facts.cluster_dns = text(*parsed, "clusterDNS");
  membership.facts.disabled = text(*parsed, "disabled");
  membership.facts.dns_stub_domains = text(*parsed, "dnsStubDomains");
  membership.facts.dns_hosts = text(*parsed, "dnsHosts");
  membership.flags = texts(*parsed, "flags");
  membership.known_servers = texts(*parsed, "apiServers");
  membership.invitation_hashes = texts(*parsed, "invitationHashes");
  membership.api_endpoints = texts(*parsed, "apiEndpoints");
  membership.facts.is_kubeadm = text(*parsed, "distribution") == "kubeadm";
  membership.facts.signs_serving_certificates = text(*parsed, "servingCertificate") != "self-signed";
  if (membership.server.empty() || membership.node_name.empty()) {
    return Status::bad_request(file + " does not tell which cluster this machine has joined");
  }
  return membership;
}

Status write_membership(const std::string& file, const Membership& membership) {
  api::Value value = api::Value::object();
  value["server"] = membership.server;
  value["nodeName"] = membership.node_name;
  value["clusterCIDR"] = membership.facts.cluster_cidr;
  value["serviceCIDR"] = membership.facts.service_cidr;
  value["clusterDomain"] = membership.facts.cluster_domain;
  value["network"] = membership.facts.network;
  value["clusterDNS"] = membership.facts.cluster_dns;
  value["disabled"] = membership.facts.disabled;
  value["dnsStubDomains"] = membership.facts.dns_stub_domains;
  value["dnsHosts"] = membership.facts.dns_hosts;
  value["flags"] = array_of(membership.flags);
  value["apiServers"] = array_of(membership.known_servers);
  value["invitationHashes"] = array_of(membership.invitation_hashes);
  if (!membership.api_endpoints.empty()) value["apiEndpoints"] = array_of(membership.api_endpoints);
  if (membership.facts.is_kubeadm) value["distribution"] = "kubeadm";
  if (!membership.facts.signs_serving_certificates) value["servingCertificate"] = "self-signed";
  return linux::update_file(file, api::to_json(value) + "\n", 0600);
}

std::vector<std::string> lasting_flags(const std::vector<std::string>& words, const std::string& address) {
  std::vector<std::string> kept;
  bool address_seen = false;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (!word.starts_with('-')) {
      if (word == address && !std::exchange(address_seen, true)) continue;
      kept.push_back(word);
      continue;
    }
    if (std::ranges::find(kPassing, flag_name(word)) == kPassing.end()) {
      kept.push_back(word);
    } else if (!word.contains('=')) {
      ++i;  // its value
    }
  }
  return kept;
}

std::vector<std::string> flags_left(const std::vector<std::string>& before, const std::vector<std::string>& words) {
  std::set<std::string> given;
  for (const std::string& word : words) {
    if (word.starts_with('-')) given.insert(flag_name(word));
  }
  std::vector<std::string> left;
  bool keep = true;
  for (const std::string& word : before) {
    if (word.starts_with('-')) keep = !given.contains(flag_name(word));
    if (keep) left.push_back(word);  // its value goes with it
  }
  return left;
}

}  // namespace trireme::join
