#include "ingress/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

#include "api/ingress_guards.h"

namespace trireme::ingress {
namespace {

using api::corev1::Service;
using api::discoveryv1::EndpointSlice;
using api::networkingv1::Ingress;
using api::networkingv1::IngressBackend;
using api::networkingv1::IngressClass;
using IngressPointer = std::shared_ptr<const Ingress>;

// A word of nginx's configuration has at most 4,095 characters, and quoting may double a path.
constexpr size_t kLongestPath = 2000;

ObjectName name_of(const Ingress& ingress) { return {ingress.metadata.namespace_, ingress.metadata.name}; }

/// Letters, digits and dashes stay; everything else becomes "_" and its code.
std::string identifier(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-';
    if (plain) {
      out += c;
    } else {
      out += fmt::format("_{:02x}", static_cast<unsigned char>(c));
    }
  }
  return out;
}

size_t rule_count(const Ingress& ingress) {
  size_t count = ingress.spec.rules.size() + ingress.spec.tls.size();
  for (const auto& rule : ingress.spec.rules) {
    if (rule.ingress_rule_value.http) count += rule.ingress_rule_value.http->paths.size();
  }
  return count;
}

using PathKey = std::pair<Location::Match, std::string>;

PathKey key_of(std::string path, bool exact) {
  if (exact) return {Location::Match::kExact, std::move(path)};
  while (path.ends_with('/')) path.pop_back();
  return {Location::Match::kBelow, std::move(path)};
}

/// A guarded path may be a pattern for the controller that it was written for. All that the pattern could match begins
/// with the text before its first operator.
PathKey guarded_key_of(std::string path, bool exact) {
  size_t end = path.find_first_of("*+?{([|^$\\");
  if (end == std::string::npos || exact) return key_of(std::move(path), exact);
  const bool repeats = std::string_view("*+?{").find(path[end]) != std::string_view::npos;
  if (repeats && path[end - 1] != '/') --end;
  path.resize(end);
  return path.ends_with('/') ? key_of(std::move(path), false) : PathKey(Location::Match::kBeginning, std::move(path));
}

class Planner {
 public:
  explicit Planner(const Inputs& inputs) : inputs_(inputs) {}

  Plan run() {
    const std::vector<Claim> claims = sort_out();
    servers_[""];
    for (const Claim& claim : claims) add_rules(claim);
    // After all rules: they are for what no rule is for.
    for (const Claim& claim : claims) add_default_backend(claim);
    for (const Claim& claim : claims) {
      if (!claim.refused) add_certificates(claim.ingress);
    }
    for (auto& [host, server] : servers_) {
      VirtualServer out;
      out.host = host;
      out.tls = server.tls;
      for (auto& [key, route] : server.locations)
        out.locations.push_back({key.first, key.second, route.upstream, route.access});
      plan_.servers.push_back(std::move(out));
    }
    for (auto& [name, upstream] : upstreams_) plan_.upstreams.push_back(std::move(upstream));
    return std::move(plan_);
  }

 private:
  /// An Ingress that has a part in the plan.
  struct Claim {
    IngressPointer ingress;
    Location::Access access;
    bool refused;  ///< Only of guarded ones, whose paths must not fall to a wider rule then.
    bool is_guarded() const { return access == Location::Access::kForbidden; }
  };
  struct Route {
    std::string upstream;
    Location::Access access;
    std::string_view ns;
  };
  struct Server {
    const TlsSecret* tls = nullptr;
    std::map<PathKey, Route> locations;
  };

  void problem(const IngressPointer& ingress, std::string_view reason, std::string message) {
    plan_.problems.push_back({ingress, std::string(reason), std::move(message)});
  }

  /// Those of the Ingress itself, or else those of a backend's service.
  std::vector<std::string> guards_of(const Ingress& ingress) const {
    std::vector<std::string> guards = api::ingress_guards(ingress.metadata.annotations);
    std::set<std::string_view> services;
    for_each_backend_service(ingress, [&](const std::string& name) { services.insert(name); });
    for (const std::string_view name : services) {
      const auto service = inputs_.services.find({ingress.metadata.namespace_, std::string(name)});
      if (!guards.empty() || service == inputs_.services.end()) continue;
      for (const std::string& guard : api::backend_guards(service->second->metadata.annotations))
        guards.push_back(fmt::format("{} of service \"{}\"", guard, name));
    }
    return guards;
  }

  /// Empty when nothing speaks against the Ingress.
  std::string refusal_of(const Ingress& ingress) const {
    if (rule_count(ingress) > inputs_.max_rules) {
      return fmt::format("it has more than {} hosts, paths and certificates; split it, or raise --ingress-max-rules",
                         inputs_.max_rules);
    }
    const auto refused = inputs_.refused.find(name_of(ingress));
    return refused == inputs_.refused.end() ? "" : refused->second;
  }

  /// Oldest first.
  std::vector<Claim> sort_out() {
    std::vector<IngressPointer> ours;
    for (const auto& ingress : inputs_.ingresses) {
      if (!ingress->metadata.deletion_timestamp && is_ours(*ingress, inputs_.classes)) ours.push_back(ingress);
    }
    std::ranges::sort(ours, {}, [](const IngressPointer& ingress) {
      const auto& metadata = ingress->metadata;
      return std::tuple(metadata.creation_timestamp, std::string_view(metadata.namespace_),
                        std::string_view(metadata.name));
    });
    std::vector<Claim> claims;
    for (const IngressPointer& ingress : ours) {
      const std::string refusal = refusal_of(*ingress);
      if (!refusal.empty()) problem(ingress, "Refused", "this Ingress is not served: " + refusal);
      if (const auto guards = guards_of(*ingress); !guards.empty()) {
        problem(ingress, "GuardNotEnforced", api::unenforced_guards_message(guards));
        plan_.guarded.push_back(ingress);
        claims.push_back({ingress, Location::Access::kForbidden, !refusal.empty()});
      } else if (refusal.empty()) {
        plan_.claimed.push_back(ingress);
        const bool https_only = api::requires_https(*ingress);
        claims.push_back({ingress, https_only ? Location::Access::kHttpsOnly : Location::Access::kOpen, false});
      }
    }
    return claims;
  }

  Route route_to(const Claim& claim, const IngressBackend& backend) {
    return {claim.is_guarded() ? "" : upstream_of(claim.ingress, backend), claim.access,
            claim.ingress->metadata.namespace_};
  }

  /// Whether `claim` gets the path. A guard does not displace another namespace's rule, because any tenant could close
  /// the paths of all others that way.
  static bool gets_path(const Claim& claim, const Server& server, const PathKey& key) {
    const auto taken = server.locations.find(key);
    return taken == server.locations.end() ||
           (claim.is_guarded() && taken->second.ns == claim.ingress->metadata.namespace_);
  }

  /// The rules within the limit: all of them, unless the Ingress is refused.
  auto rules_of(const Claim& claim) const {
    const auto& rules = claim.ingress->spec.rules;
    return std::span(rules.data(), std::min<size_t>(rules.size(), inputs_.max_rules));
  }

  void add_rules(const Claim& claim) {
    for (const auto& rule : rules_of(claim)) {
      if (!rule.host.empty() && !valid_host(rule.host)) {
        problem(claim.ingress, "InvalidHost", fmt::format("\"{}\" is no host name", rule.host));
        continue;
      }
      Server& server = servers_[rule.host];
      if (!rule.ingress_rule_value.http) continue;
      for (const auto& each : rule.ingress_rule_value.http->paths) {
        const std::string path = each.path.empty() ? "/" : each.path;
        if (!valid_path(path)) {
          problem(
              claim.ingress, "InvalidPath",
              fmt::format("a path must begin with /, have no control characters and at most {} others", kLongestPath));
          continue;
        }
        const bool exact = each.path_type.value_or("") == "Exact";
        const PathKey key = claim.is_guarded() ? guarded_key_of(path, exact) : key_of(path, exact);
        if (gets_path(claim, server, key)) server.locations[key] = route_to(claim, each.backend);
      }
    }
  }

  void add_default_backend(const Claim& claim) {
    if (!claim.ingress->spec.default_backend) return;
    const Route route = route_to(claim, *claim.ingress->spec.default_backend);
    const PathKey key(Location::Match::kBelow, "");
    servers_[""].locations.try_emplace(key, route);
    for (const auto& rule : rules_of(claim)) {
      if (valid_host(rule.host)) servers_[rule.host].locations.try_emplace(key, route);
    }
  }

  void add_certificates(const IngressPointer& ingress) {
    for (const auto& tls : ingress->spec.tls) {
      if (tls.secret_name.empty()) continue;  // TLS with the default certificate
      const ObjectName name{ingress->metadata.namespace_, tls.secret_name};
      const auto secret = inputs_.secrets.find(name);
      if (secret == inputs_.secrets.end() || !secret->second.problem.empty()) {
        problem(ingress, "InvalidCertificate",
                fmt::format("Secret {}/{}: {}; the default certificate is used", name.ns, name.name,
                            secret == inputs_.secrets.end() ? "not found" : secret->second.problem));
        continue;
      }
      // A certificate goes only to hosts that the Ingress has rules for, never to another's.
      const std::set<std::string_view> hosts(tls.hosts.begin(), tls.hosts.end());
      for (const auto& rule : ingress->spec.rules) {
        const auto server = servers_.find(rule.host);
        if (server == servers_.end() || server->second.tls != nullptr) continue;
        const size_t dot = rule.host.find('.');
        const bool by_wildcard = dot != std::string::npos && hosts.contains("*" + rule.host.substr(dot));
        if (hosts.empty() || hosts.contains(rule.host) || by_wildcard) server->second.tls = &secret->second;
      }
    }
  }

  /// The upstream's name; empty when there is no such service or port.
  std::string upstream_of(const IngressPointer& ingress, const IngressBackend& backend) {
    if (!backend.service) {
      problem(ingress, "InvalidBackend", "backends other than services are not supported");
      return {};
    }
    const ObjectName name{ingress->metadata.namespace_, backend.service->name};
    const auto service = inputs_.services.find(name);
    if (service == inputs_.services.end()) {
      problem(ingress, "MissingService", fmt::format("service \"{}/{}\" not found", name.ns, name.name));
      return {};
    }
    if (service->second->spec.type == "ExternalName") {
      problem(ingress, "InvalidBackend",
              fmt::format("service \"{}/{}\" is an ExternalName, which is not supported", name.ns, name.name));
      return {};
    }
    const auto& wanted = backend.service->port;
    const auto& ports = service->second->spec.ports;
    const auto port = std::find_if(ports.begin(), ports.end(), [&](const auto& each) {
      if (!each.protocol.empty() && each.protocol != "TCP") return false;  // nobody speaks HTTP there
      return wanted.name.empty() ? each.port == wanted.number : each.name == wanted.name;
    });
    if (port == ports.end()) {
      problem(ingress, "MissingPort",
              fmt::format("service \"{}/{}\" has no port {}", name.ns, name.name,
                          wanted.name.empty() ? fmt::to_string(wanted.number) : "\"" + wanted.name + "\""));
      return {};
    }
    const std::string id = fmt::format("{}_{}_{}", identifier(name.ns), identifier(name.name), port->port);
    if (!upstreams_.contains(id)) upstreams_[id] = {id, endpoints_of(name, port->name)};
    return id;
  }

  std::vector<std::string> endpoints_of(const ObjectName& service, const std::string& port_name) const {
    std::set<std::string> found;
    const auto slices = inputs_.slices.find(service);
    if (slices == inputs_.slices.end()) return {};
    for (const auto& slice : slices->second) {
      if (slice->address_type == api::discoveryv1::kAddressTypeFQDN) continue;
      const bool v6 = slice->address_type == api::discoveryv1::kAddressTypeIPv6;
      for (const auto& port : slice->ports) {
        if (!port.port || port.name.value_or("") != port_name || port.protocol.value_or("TCP") != "TCP") continue;
        for (const auto& endpoint : slice->endpoints) {
          if (!endpoint.conditions.ready.value_or(true) || endpoint.addresses.empty()) continue;
          const std::string& address = endpoint.addresses.front();
          const bool plain = address.find_first_not_of("0123456789abcdefABCDEF.:") == std::string::npos;
          if (plain) found.insert(fmt::format(fmt::runtime(v6 ? "[{}]:{}" : "{}:{}"), address, *port.port));
        }
      }
    }
    return {found.begin(), found.end()};
  }

  const Inputs& inputs_;
  Plan plan_;
  std::map<std::string, Server> servers_;
  std::map<std::string, Upstream> upstreams_;
};

}  // namespace

bool is_ours(const Ingress& ingress, const std::vector<std::shared_ptr<const IngressClass>>& classes) {
  return api::is_own_ingress(ingress, classes);
}

void for_each_backend_service(const Ingress& ingress, const std::function<void(const std::string& name)>& visit) {
  const auto of = [&](const IngressBackend& backend) {
    if (backend.service) visit(backend.service->name);
  };
  if (ingress.spec.default_backend) of(*ingress.spec.default_backend);
  for (const auto& rule : ingress.spec.rules) {
    if (!rule.ingress_rule_value.http) continue;
    for (const auto& path : rule.ingress_rule_value.http->paths) of(path.backend);
  }
}

std::set<ObjectName> wanted_secrets(const Inputs& inputs) {
  std::set<ObjectName> wanted;
  for (const auto& ingress : inputs.ingresses) {
    if (!is_ours(*ingress, inputs.classes) || rule_count(*ingress) > inputs.max_rules) continue;
    for (const auto& tls : ingress->spec.tls) {
      if (!tls.secret_name.empty()) wanted.insert({ingress->metadata.namespace_, tls.secret_name});
    }
  }
  return wanted;
}

Plan make_plan(const Inputs& inputs) { return Planner(inputs).run(); }

Status find_refused(Inputs& inputs, const std::function<Status(const Plan&)>& check) {
  const auto before = std::exchange(inputs.refused, {});
  const Plan whole = make_plan(inputs);
  std::vector<IngressPointer> claimed = whole.claimed;
  claimed.insert(claimed.end(), whole.guarded.begin(), whole.guarded.end());
  for (const auto& ingress : claimed) inputs.refused[name_of(*ingress)] = "it has not been checked yet";
  TRY(check(make_plan(inputs)));
  const std::function<void(std::span<const IngressPointer>)> admit = [&](std::span<const IngressPointer> some) {
    if (some.empty()) return;
    for (const auto& ingress : some) inputs.refused.erase(name_of(*ingress));
    const Status status = check(make_plan(inputs));
    if (status.ok()) return;
    for (const auto& ingress : some) inputs.refused[name_of(*ingress)] = status.message();
    if (some.size() == 1) return;
    admit(some.first(some.size() / 2));
    admit(some.subspan(some.size() / 2));
  };
  const auto suspects = std::stable_partition(claimed.begin(), claimed.end(),
                                              [&](const auto& ingress) { return !before.contains(name_of(*ingress)); });
  admit({claimed.begin(), suspects});
  admit({suspects, claimed.end()});
  return {};
}

bool valid_host(std::string_view host) {
  if (host.starts_with("*.")) host.remove_prefix(2);
  if (host.empty() || host.size() > 253) return false;
  char before = '.';
  for (const char c : host) {
    const bool word = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (!word && c != '-' && c != '.') return false;
    if (!word && before == '.') return false;
    if (c == '.' && before == '-') return false;
    before = c;
  }
  return before != '.' && before != '-';
}

bool valid_path(std::string_view path) {
  return path.starts_with('/') && path.size() <= kLongestPath && std::none_of(path.begin(), path.end(), [](char c) {
           return static_cast<unsigned char>(c) < 0x20 || c == 0x7f;
         });
}

}  // namespace trireme::ingress
