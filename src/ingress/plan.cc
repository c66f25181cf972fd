#include "ingress/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

#include "api/ingress_backends.h"
#include "api/ingress_guards.h"
#include "base/host_port.h"
#include "base/text.h"
#include "net/digest.h"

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

bool is_challenge_path(std::string_view path) {
  constexpr std::string_view kPrefix = "/.well-known/acme-challenge/";
  return path.starts_with(kPrefix) && path.find_first_of("*+?{([|^$\\./", kPrefix.size()) == std::string_view::npos;
}

/// Whether the entry of spec.tls is for this host.
bool covers(const api::networkingv1::IngressTLS& tls, const std::string& host) {
  const size_t dot = host.find('.');
  const auto lists = [&](const std::string& name) { return std::ranges::count(tls.hosts, name) > 0; };
  return tls.hosts.empty() || lists(host) || (dot != std::string::npos && lists("*" + host.substr(dot)));
}

/// Calls `visit` for each part of a secret that the annotations name, with the place of its file in a Behavior.
template <typename Visit>
void for_each_named_secret(const Ingress& ingress, const api::IngressSettings& settings, const Visit& visit) {
  const auto of = [&](std::string_view annotation, SecretUse use, std::string Behavior::*file) {
    if (settings.has(annotation) && !settings.is_on("canary"))
      visit(SecretKey{{ingress.metadata.namespace_, std::string(settings.get(annotation))}, use}, annotation, file);
  };
  const bool is_map = settings.get("auth-secret-type") == "auth-map";
  of("auth-secret", is_map ? SecretUse::kPasswordMap : SecretUse::kPasswordFile, &Behavior::passwords);
  if (settings.get("auth-tls-verify-client") != "off") {
    of("auth-tls-secret", SecretUse::kAuthority, &Behavior::client_authority);
    of("auth-tls-secret", SecretUse::kRevocations, &Behavior::client_revocations);
  }
  of("proxy-ssl-secret", SecretUse::kAuthority, &Behavior::backend_authority);
  of("proxy-ssl-secret", SecretUse::kClientCertificate, &Behavior::backend_certificate);
}

/// What decides which client certificates are accepted.
auto client_check_of(const Behavior& behavior) {
  const api::IngressSettings& settings = behavior.settings;
  return std::tuple(behavior.client_authority, behavior.client_revocations,
                    settings.get("auth-tls-verify-client", "on"), settings.get("auth-tls-verify-depth", "1"),
                    settings.get("auth-tls-match-cn"));
}

class Planner {
 public:
  explicit Planner(const Inputs& inputs) : inputs_(inputs) {}

  Plan run() {
    const std::vector<Claim> claims = sort_out();
    servers_[""];
    const auto for_each_claim = [&](bool canaries, void (Planner::*add)(const Claim&)) {
      for (const Claim& claim : claims) {
        if (claim.is_canary() == canaries) (this->*add)(claim);
      }
    };
    for_each_claim(false, &Planner::add_rules);
    // After all rules: they are for what no rule is for.
    for_each_claim(false, &Planner::add_default_backend);
    for_each_claim(true, &Planner::add_canary);
    for_each_claim(false, &Planner::add_certificates);
    for_each_claim(false, &Planner::add_other_names);
    for (auto& [host, server] : servers_) {
      server.planned.host = host;
      for (auto& [key, location] : server.locations) {
        std::tie(location.match, location.path) = key;
        server.planned.locations.push_back(std::move(location));
      }
      plan_.servers.push_back(std::move(server.planned));
    }
    for (auto& [name, upstream] : upstreams_) plan_.upstreams.push_back(std::move(upstream));
    return std::move(plan_);
  }

 private:
  /// An Ingress that has a part in the plan.
  struct Claim {
    IngressPointer ingress;
    BehaviorPointer behavior;
    size_t age_rank;
    bool is_guarded;
    bool refused;  ///< Only of guarded ones, whose paths must not fall to a wider rule then.
    const std::string& ns() const { return behavior->ingress.ns; }
    bool is_canary() const { return behavior->settings.is_on("canary"); }
  };
  struct Server {
    VirtualServer planned;
    std::string owner;  ///< The namespace of the host's oldest Ingress, which alone sets what holds for the whole host.
    std::map<PathKey, Location> locations;
  };

  void problem(const IngressPointer& ingress, std::string_view reason, std::string message) {
    plan_.problems.push_back({ingress, std::string(reason), std::move(message)});
  }

  /// Those of the Ingress itself, or else those of a backend's service.
  std::vector<std::string> guards_of(const Ingress& ingress, std::vector<std::string> guards) const {
    std::set<std::string_view> services;
    for (const auto* backend : api::service_backends(ingress)) services.insert(backend->name);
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
      api::IngressAnnotations read = api::read_ingress_annotations(*ingress);
      for (std::string& message : read.ignored) problem(ingress, "AnnotationIgnored", std::move(message));
      const auto behavior = std::make_shared<Behavior>(Behavior{name_of(*ingress), std::move(read.settings)});
      const std::vector<std::string> guards = guards_of(*ingress, std::move(read.guards));
      if (!guards.empty()) problem(ingress, "GuardNotEnforced", api::unenforced_guards_message(guards));
      const bool protects = behavior->settings.restricts_clients() || behavior->settings.has("auth-tls-secret");
      if (!guards.empty() || (refusal.empty() ? !find_secrets(ingress, *behavior) : protects)) {
        plan_.guarded.push_back(ingress);
        claims.push_back(
            {ingress, std::make_shared<Behavior>(Behavior{name_of(*ingress)}), claims.size(), true, !refusal.empty()});
      } else if (refusal.empty()) {
        plan_.claimed.push_back(ingress);
        claims.push_back({ingress, behavior, claims.size(), false, false});
      }
    }
    return claims;
  }

  SecretFile secret_file(const SecretKey& key) const {
    const auto found = inputs_.secrets.find(key);
    return found == inputs_.secrets.end() ? SecretFile{"", "not found"} : found->second;
  }

  /// False when a secret that an annotation names cannot be used.
  bool find_secrets(const IngressPointer& ingress, Behavior& behavior) {
    bool complete = true;
    for_each_named_secret(*ingress, behavior.settings,
                          [&](const SecretKey& key, std::string_view annotation, std::string Behavior::*place) {
                            const SecretFile file = secret_file(key);
                            behavior.*place = file.path;
                            if (file.problem.empty() || !std::exchange(complete, false)) return;
                            problem(ingress, "InvalidSecret",
                                    fmt::format("this Ingress is not served: secret {}/{} of {}: {}", key.name.ns,
                                                key.name.name, annotation, file.problem));
                          });
    return complete;
  }

  /// An Ingress that was written for ingress-nginx gets its default, the redirect of hosts with TLS.
  static bool needs_https(const Claim& claim, const std::string& host) {
    const Ingress& ingress = *claim.ingress;
    const api::IngressSettings& settings = claim.behavior->settings;
    if (api::requires_https(ingress)) return true;
    const std::string named =
        ingress.spec.ingress_class_name.value_or(ingress.metadata.annotations.get(api::kIngressClass));
    if (settings.get("ssl-redirect") == "false" || (settings.empty() && named != "nginx")) return false;
    return std::ranges::any_of(ingress.spec.tls, [&](const auto& tls) { return covers(tls, host); });
  }

  Location route_to(const Claim& claim, const IngressBackend& backend, const std::string& host,
                    const std::string& path) {
    Location location{.behavior = claim.behavior, .rule_path = path, .age_rank = claim.age_rank};
    if (claim.is_guarded) {
      location.access = Location::Access::kForbidden;
      return location;
    }
    location.is_challenge = is_challenge_path(path);
    if (location.is_challenge) {
      // As in ingress-nginx, of the restrictions only the source ranges hold.
      Behavior ranges{claim.behavior->ingress};
      for (const std::string_view name : {"whitelist-source-range", "denylist-source-range"}) {
        if (claim.behavior->settings.has(name))
          ranges.settings.set(name, std::string(claim.behavior->settings.get(name)));
      }
      location.behavior = std::make_shared<Behavior>(std::move(ranges));
    } else if (needs_https(claim, host)) {
      location.access = Location::Access::kHttpsOnly;
    }
    location.upstream = upstream_of(claim.ingress, backend, *location.behavior);
    if (backend.service) {
      location.service_name = identifier(backend.service->name);
      location.service_port = backend.service->port.name.empty() ? fmt::to_string(backend.service->port.number)
                                                                 : identifier(backend.service->port.name);
    }
    return location;
  }

  /// Takes what the claim says of the whole host. The result is guarded if its client certificates are not checked
  /// there.
  Claim enter_host(Claim claim, const std::string& host) {
    Server& server = servers_[host];
    if (server.owner.empty()) server.owner = claim.ns();
    const bool owns = server.owner == claim.ns();
    if (owns && server.planned.app_root.empty()) server.planned.app_root = claim.behavior->settings.get("app-root");
    if (claim.behavior->client_authority.empty()) return claim;
    BehaviorPointer& check = server.planned.client_check;
    if (owns && !check && !host.empty()) check = claim.behavior;
    if (check && client_check_of(*check) == client_check_of(*claim.behavior)) return claim;
    problem(claim.ingress, "GuardNotEnforced",
            host.empty() ? "a rule without a host is not served, because client certificates are checked by host"
                         : fmt::format("host {} is not served for this Ingress, because an older Ingress decides which "
                                       "client certificates are asked for there",
                                       host));
    return {claim.ingress, std::make_shared<Behavior>(Behavior{claim.behavior->ingress}), claim.age_rank, true, false};
  }

  /// Whether `claim` gets the path. A guard does not displace another namespace's rule, because any tenant could close
  /// the paths of all others that way.
  static bool gets_path(const Claim& claim, const Server& server, const PathKey& key) {
    const auto taken = server.locations.find(key);
    return taken == server.locations.end() || (claim.is_guarded && taken->second.behavior->ingress.ns == claim.ns());
  }

  /// The rules within the limit: all of them, unless the Ingress is refused.
  auto rules_of(const Claim& claim) const {
    const auto& rules = claim.ingress->spec.rules;
    return std::span(rules.data(), std::min<size_t>(rules.size(), inputs_.max_rules));
  }

  static PathKey key_for(const Claim& claim, const std::string& path, bool exact) {
    if (claim.is_guarded) return guarded_key_of(path, exact);
    const bool is_pattern =
        claim.behavior->settings.has_regex_paths() && !exact && path != "/" && !is_challenge_path(path);
    return is_pattern ? PathKey(Location::Match::kPattern, path) : key_of(path, exact);
  }

  void add_rules(const Claim& whole) {
    for (const auto& rule : rules_of(whole)) {
      if (!rule.host.empty() && !valid_host(rule.host)) {
        problem(whole.ingress, "InvalidHost", fmt::format("\"{}\" is no host name", rule.host));
        continue;
      }
      const Claim claim = enter_host(whole, rule.host);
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
        const PathKey key = key_for(claim, path, each.path_type.value_or("") == "Exact");
        if (gets_path(claim, server, key)) server.locations[key] = route_to(claim, each.backend, rule.host, path);
      }
    }
  }

  void add_default_backend(const Claim& claim) {
    if (!claim.ingress->spec.default_backend) return;
    const auto add = [&](const std::string& host) {
      const PathKey key(Location::Match::kBelow, "");
      if (servers_[host].locations.contains(key)) return;
      servers_[host].locations[key] =
          route_to(enter_host(claim, host), *claim.ingress->spec.default_backend, host, "/");
    };
    add("");
    for (const auto& rule : rules_of(claim)) {
      if (valid_host(rule.host)) add(rule.host);
    }
  }

  /// A canary shares the paths of an Ingress of its own namespace, and takes that one's other annotations.
  void add_canary(const Claim& claim) {
    for (const auto& rule : rules_of(claim)) {
      if (!rule.ingress_rule_value.http) continue;
      for (const auto& each : rule.ingress_rule_value.http->paths) {
        const std::string path = each.path.empty() ? "/" : each.path;
        Location* main = nullptr;
        if (const auto server = servers_.find(rule.host); server != servers_.end()) {
          for (auto& [key, location] : server->second.locations) {
            if (location.rule_path == path && location.behavior->ingress.ns == claim.ns() && !location.canary)
              main = &location;
          }
        }
        if (main == nullptr) {
          problem(claim.ingress, "InvalidCanary",
                  fmt::format("no Ingress of this namespace has {}{}, or it has a canary already", rule.host, path));
          continue;
        }
        main->canary = claim.behavior;
        main->canary_upstream = upstream_of(claim.ingress, each.backend, *main->behavior);
      }
    }
  }

  void add_certificates(const Claim& claim) {
    if (claim.refused) return;
    for (const auto& tls : claim.ingress->spec.tls) {
      if (tls.secret_name.empty()) continue;  // TLS with the default certificate
      const SecretFile file = secret_file({{claim.ns(), tls.secret_name}});
      if (!file.problem.empty()) {
        problem(claim.ingress, "InvalidCertificate",
                fmt::format("Secret {}/{}: {}; the default certificate is used", claim.ns(), tls.secret_name,
                            file.problem));
        continue;
      }
      // A certificate goes only to hosts that the Ingress has rules for, never to another's.
      for (const auto& rule : claim.ingress->spec.rules) {
        const auto server = servers_.find(rule.host);
        if (server == servers_.end() || !server->second.planned.certificate.empty()) continue;
        if (covers(tls, rule.host)) server->second.planned.certificate = file.path;
      }
    }
  }

  /// Aliases, and the redirect from or to www. A name that a rule has is left to that rule.
  void add_other_names(const Claim& claim) {
    const api::IngressSettings& settings = claim.behavior->settings;
    const auto take = [&](const std::string& name) {
      return valid_host(name) && !servers_.contains(name) && other_names_.insert(name).second;
    };
    for (const auto& rule : rules_of(claim)) {
      const auto server = servers_.find(rule.host);
      if (rule.host.empty() || server == servers_.end() || server->second.owner != claim.ns()) continue;
      VirtualServer& planned = server->second.planned;
      for (const std::string_view alias : split_list(settings.get("server-alias"))) {
        if (take(std::string(alias))) planned.aliases.emplace_back(alias);
      }
      const std::string twin = rule.host.starts_with("www.") ? rule.host.substr(4) : "www." + rule.host;
      if (settings.is_on("from-to-www-redirect") && take(twin))
        servers_[twin].planned = {.certificate = planned.certificate, .redirect_to = rule.host};
    }
  }

  /// The upstream's name; empty when there is no such service or port.
  std::string upstream_of(const IngressPointer& ingress, const IngressBackend& backend, const Behavior& behavior) {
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
    const std::string id =
        fmt::format("{}_{}_{}{}", identifier(name.ns), identifier(name.name), port->port, variant_of(behavior));
    if (upstreams_.contains(id)) return id;
    const api::IngressSettings& settings = behavior.settings;
    Upstream& upstream = upstreams_[id];
    upstream = {id, endpoints_of(name, port->name), std::string(settings.get("upstream-hash-by")),
                std::string(settings.get("load-balance"))};
    choose_source(upstream);
    const std::string& cluster_ip = service->second->spec.cluster_ip;
    if (settings.is_on("service-upstream") && IpAddress::parse(cluster_ip)) {
      upstream.endpoints = {host_port(cluster_ip, port->port)};
      upstream.source.clear();
    }
    return id;
  }

  /// Ingresses share an upstream, and its open connections, only if they reach the service in the same way.
  static std::string variant_of(const Behavior& behavior) {
    std::string way = behavior.backend_authority + behavior.backend_certificate;
    for (const char* name : {"backend-protocol", "upstream-hash-by", "load-balance", "service-upstream",
                             "proxy-ssl-verify", "proxy-ssl-verify-depth", "proxy-ssl-name", "proxy-ssl-server-name"}) {
      if (behavior.settings.has(name)) way += fmt::format("\n{}={}", name, behavior.settings.get(name));
    }
    return way.empty() ? "" : "_v" + net::sha256_hex(way).substr(0, 16);
  }

  /// A source address serves one family, so the endpoints of the other are dropped.
  void choose_source(Upstream& upstream) const {
    const auto address_of = [](std::string_view endpoint) {
      const size_t bracket = endpoint.starts_with('[') ? 1 : 0;
      return IpAddress::parse(endpoint.substr(bracket, endpoint.rfind(':') - 2 * bracket)).value_or(IpAddress());
    };
    for (const Source& source : inputs_.sources) {
      const auto is_pod = [&](const std::string& endpoint) { return source.network.contains(address_of(endpoint)); };
      if (std::ranges::none_of(upstream.endpoints, is_pod)) continue;
      std::erase_if(upstream.endpoints,
                    [&](const auto& each) { return address_of(each).family != source.address.family; });
      upstream.source = source.address.to_string();
      return;
    }
  }

  std::vector<std::string> endpoints_of(const ObjectName& service, const std::string& port_name) const {
    std::set<std::string> found;
    const auto slices = inputs_.slices.find(service);
    if (slices == inputs_.slices.end()) return {};
    for (const auto& slice : slices->second) {
      if (slice->address_type == api::discoveryv1::kAddressTypeFQDN) continue;
      for (const auto& port : slice->ports) {
        if (!port.port || port.name.value_or("") != port_name || port.protocol.value_or("TCP") != "TCP") continue;
        for (const auto& endpoint : slice->endpoints) {
          if (!endpoint.conditions.ready.value_or(true) || endpoint.addresses.empty()) continue;
          const std::string& address = endpoint.addresses.front();
          // nginx does not check a configuration in which only endpoints have changed.
          const auto parsed = IpAddress::parse(address);
          if (parsed && *port.port > 0 && *port.port <= UINT16_MAX)
            found.insert(host_port(parsed->to_string(), *port.port));
        }
      }
    }
    return {found.begin(), found.end()};
  }

  const Inputs& inputs_;
  Plan plan_;
  std::map<std::string, Server> servers_;
  std::set<std::string> other_names_;
  std::map<std::string, Upstream> upstreams_;
};

}  // namespace

bool is_ours(const Ingress& ingress, const std::vector<std::shared_ptr<const IngressClass>>& classes) {
  return api::is_own_ingress(ingress, classes);
}

std::set<SecretKey> wanted_secrets(const Inputs& inputs) {
  std::set<SecretKey> wanted;
  for (const auto& ingress : inputs.ingresses) {
    if (!is_ours(*ingress, inputs.classes) || rule_count(*ingress) > inputs.max_rules) continue;
    for (const auto& tls : ingress->spec.tls) {
      if (!tls.secret_name.empty()) wanted.insert(SecretKey{{ingress->metadata.namespace_, tls.secret_name}});
    }
    for_each_named_secret(*ingress, api::read_ingress_annotations(*ingress).settings,
                          [&](const SecretKey& key, auto /*annotation*/, auto /*file*/) { wanted.insert(key); });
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
