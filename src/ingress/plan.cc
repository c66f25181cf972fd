#include "ingress/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

#include "api/ingress_backends.h"
#include "api/ingress_guards.h"
#include "api/ingress_pattern.h"
#include "base/text.h"
#include "ingress/upstreams.h"

namespace trireme::ingress {
namespace {

using api::networkingv1::Ingress;
using api::networkingv1::IngressBackend;
using api::networkingv1::IngressClass;
using IngressPointer = std::shared_ptr<const Ingress>;

// A word of nginx's configuration has at most 4,095 characters, and quoting may double a path.
constexpr size_t kLongestPath = 2000;

ObjectName name_of(const Ingress& ingress) { return {ingress.metadata.namespace_, ingress.metadata.name}; }

size_t rule_count(const Ingress& ingress) {
  size_t count = ingress.spec.rules.size() + ingress.spec.tls.size();
  for (const auto& rule : ingress.spec.rules) {
    if (rule.ingress_rule_value.http) count += rule.ingress_rule_value.http->paths.size();
  }
  return count;
}

bool is_closed(const Location& location) { return location.access == Location::Access::kForbidden; }

/// Sorts by ingress-nginx's order, the longest path first, and drops the locations that repeat an earlier one.
void put_in_order_of_matching(std::vector<Location>& locations) {
  // A closed rule takes the place of its namespace's oldest rule for that path. It does not displace another
  // namespace's rule, because any tenant could close the paths of all others that way.
  std::map<std::pair<std::string, std::string>, size_t> oldest;
  for (Location& each : locations) {
    if (each.is_default_backend) continue;
    const size_t age_rank = oldest.try_emplace({each.behavior->ingress.ns, each.rank}, each.age_rank).first->second;
    if (is_closed(each)) each.age_rank = age_rank;
  }
  std::ranges::stable_sort(locations, std::greater(), [](const Location& each) {
    return std::tuple(each.match == Location::Match::kExact, each.is_challenge, !each.is_default_backend,
                      each.rank.size(), std::string_view(each.rank), SIZE_MAX - each.age_rank, is_closed(each));
  });
  std::set<std::tuple<Location::Match, std::string, bool>> seen;
  std::erase_if(locations,
                [&](const Location& each) { return !seen.emplace(each.match, each.path, each.ignores_case).second; });
}

/// The hosts of the rules within the limit. An Ingress without rules is for all hosts, which is "".
std::set<std::string> hosts_of(const Ingress& ingress, size_t max_rules) {
  if (ingress.spec.rules.empty()) return {""};
  std::set<std::string> hosts;
  for (const auto& rule : ingress.spec.rules) {
    if (hosts.size() < max_rules && (rule.host.empty() || valid_host(rule.host))) hosts.insert(rule.host);
  }
  return hosts;
}

/// Whether the entry of spec.tls is for this host.
bool covers(const api::networkingv1::IngressTLS& tls, const std::string& host) {
  return tls.hosts.empty() || names_host(tls.hosts, host);
}

std::string class_of(const Ingress& ingress) {
  return ingress.spec.ingress_class_name.value_or(ingress.metadata.annotations.get(api::kIngressClass));
}

/// Whether the settings have guards that only a reader of the requests can enforce.
bool needs_to_read_requests(const api::IngressSettings& settings) {
  return std::ranges::any_of(split("auth-type auth-url auth-tls-secret limit-rps limit-rpm limit-connections", ' '),
                             [&](std::string_view name) { return settings.get(name, "0") != "0"; });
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
    for (const Claim& claim : claims) {
      if (!claim.is_canary()) add_host_settings(claim);
    }
    const auto for_each_claim = [&](bool canaries, void (Planner::*add)(const Claim&)) {
      for (const Claim& claim : claims) {
        if (claim.is_canary() == canaries && !claim.is_left_out) (this->*add)(claim);
      }
    };
    for_each_claim(false, &Planner::add_rules);
    for_each_claim(false, &Planner::add_default_backend);
    for (auto& [host, server] : servers_) {
      server.client_check = hosts_[host].client_check;
      server.app_root = hosts_[host].app_root;
      add_passthrough(host, server, claims);
      mark_neighbours_of_guards(server, hosts_[host].owner);
      put_in_order_of_matching(server.locations);
    }
    for_each_claim(true, &Planner::add_canary);
    servers_[""].certificate = plan_.default_certificate = default_certificate();
    for_each_claim(false, &Planner::add_certificates);
    for_each_claim(false, &Planner::add_other_names);
    for (auto& [host, server] : servers_) {
      server.host = host;
      plan_.servers.push_back(std::move(server));
    }
    add_ports();
    plan_.upstreams = upstreams_.take();
    return std::move(plan_);
  }

 private:
  /// An Ingress that has a part in the plan.
  struct Claim {
    IngressPointer ingress;
    BehaviorPointer behavior;
    size_t age_rank;
    bool refused;  ///< None of its values may reach nginx.
    bool asks_for_client_certificates;
    bool is_for_nginx = false;
    bool can_check_clients = false;
    bool has_unenforced_guard = false;
    bool is_closed = false;  ///< Its paths answer 403.
    bool is_left_out =
        false;  ///< It has no paths: it is refused and guards nothing, or it is a canary that is not served.
    const std::string& ns() const { return behavior->ingress.ns; }
    bool is_canary() const { return behavior->settings.is_on("canary"); }
  };
  /// What Ingresses say of a whole host, served or not. The owner's word holds for all rules of the host, and that of
  /// another namespace for its own rules.
  struct Host {
    using Namespaces = std::set<std::string>;
    std::string owner;  ///< The namespace of the host's oldest Ingress.
    Namespaces using_regex;
    Namespaces using_tls;
    Namespaces asking_for_client_certificates;
    BehaviorPointer client_check;  ///< Null if the owner asks for none, or for one that cannot be enforced.
    std::string app_root;
    bool holds_for(const Claim& claim, const Namespaces& said_by) const {
      return said_by.contains(owner) || said_by.contains(claim.ns());
    }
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

  void apply_controller_settings(const Ingress& ingress, api::IngressAnnotations& read) const {
    const ControllerSettings& settings = inputs_.settings;
    if (!settings.defaults.empty() || !settings.authentication.empty() || !settings.blocked_ranges.empty())
      read = api::read_ingress_annotations(with_defaults(ingress, settings));
    // Traefik does not limit bodies.
    if (class_of(ingress) == "traefik" && !read.settings.has("proxy-body-size"))
      read.settings.set("proxy-body-size", "0");
    for (const std::string& guard : settings.guards)
      read.guards.push_back(fmt::format("the setting {} of the config map {}", guard, kSettingsName));
    if (!read.settings.is_on("ssl-passthrough") || read.settings.is_on("canary")) return;
    const std::string obstacle = !settings.passthrough                   ? "the setting enable-ssl-passthrough is off"
                                 : needs_to_read_requests(read.settings) ? "its other guards cannot see the requests"
                                                                         : inputs_.stream_problem;
    if (!obstacle.empty())
      read.guards.push_back(fmt::format("{}ssl-passthrough ({})", api::kNginxAnnotations, obstacle));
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
      const bool is_for_nginx = !read.settings.empty() || class_of(*ingress) == "nginx";
      apply_controller_settings(*ingress, read);
      for (std::string& message : read.ignored) problem(ingress, "AnnotationIgnored", std::move(message));
      const auto behavior = std::make_shared<Behavior>(Behavior{name_of(*ingress), std::move(read.settings)});
      const std::vector<std::string> guards = guards_of(*ingress, std::move(read.guards));
      if (!guards.empty()) problem(ingress, "GuardNotEnforced", api::unenforced_guards_message(guards));
      Claim claim{ingress, behavior, claims.size(), !refusal.empty(), read.asks_for_client_certificates, is_for_nginx};
      const std::set<std::string_view> unusable =
          claim.refused ? std::set<std::string_view>() : find_secrets(ingress, *behavior);
      claim.can_check_clients =
          !behavior->client_authority.empty() && !read.client_check_is_invalid && !unusable.contains("auth-tls-secret");
      claim.has_unenforced_guard = !guards.empty();
      const bool protects = behavior->settings.restricts_clients() || claim.asks_for_client_certificates;
      claim.is_closed = !guards.empty() || !unusable.empty() || (claim.refused && protects);
      claim.is_left_out = claim.is_closed ? claim.is_canary() : claim.refused;
      if (claim.is_closed) {
        plan_.guarded.push_back(ingress);
      } else if (!claim.refused) {
        plan_.claimed.push_back(ingress);
      }
      claims.push_back(std::move(claim));
    }
    return claims;
  }

  SecretFile secret_file(const SecretKey& key) const {
    const auto found = inputs_.secrets.find(key);
    return found == inputs_.secrets.end() ? SecretFile{"", "not found"} : found->second;
  }

  /// Returns the annotations whose secrets cannot be used.
  std::set<std::string_view> find_secrets(const IngressPointer& ingress, Behavior& behavior) {
    std::set<std::string_view> unusable;
    for_each_named_secret(*ingress, behavior.settings,
                          [&](const SecretKey& key, std::string_view annotation, std::string Behavior::*place) {
                            const SecretFile file = secret_file(key);
                            behavior.*place = file.path;
                            if (file.problem.empty() || !unusable.insert(annotation).second) return;
                            problem(ingress, "InvalidSecret",
                                    fmt::format("this Ingress is not served: secret {}/{} of {}: {}", key.name.ns,
                                                key.name.name, annotation, file.problem));
                          });
    return unusable;
  }

  /// An Ingress that was written for ingress-nginx gets its default, the redirect of hosts with TLS.
  static bool needs_https(const Claim& claim, const Host& host) {
    return api::requires_https(*claim.ingress) || claim.behavior->settings.is_on("force-ssl-redirect") ||
           (claim.is_for_nginx && host.holds_for(claim, host.using_tls) &&
            claim.behavior->settings.get("ssl-redirect") != "false");
  }

  Location route_to(const Claim& claim, const IngressBackend& backend, const std::string& host,
                    const std::string& path) {
    Location location;
    location.behavior = claim.behavior;
    location.rule_path = path;
    location.age_rank = claim.age_rank;
    location.is_challenge = is_challenge_path(path);
    if (claim.is_closed || !gets_its_client_check(claim, host)) {
      location.access = Location::Access::kForbidden;
      return location;
    }
    if (location.is_challenge) {
      // As in ingress-nginx, of the restrictions only the source ranges hold.
      Behavior ranges{claim.behavior->ingress};
      for (const std::string_view name : {"whitelist-source-range", "denylist-source-range"}) {
        if (claim.behavior->settings.has(name))
          ranges.settings.set(name, std::string(claim.behavior->settings.get(name)));
      }
      location.behavior = std::make_shared<Behavior>(std::move(ranges));
    } else if (needs_https(claim, hosts_.at(host))) {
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

  void add_host_settings(const Claim& claim) {
    const api::IngressSettings& settings = claim.behavior->settings;
    for (const std::string& name : hosts_of(*claim.ingress, inputs_.max_rules)) {
      Host& host = hosts_[name];
      if (host.owner.empty()) host.owner = claim.ns();
      const bool owns = host.owner == claim.ns();
      if (owns && host.app_root.empty() && !claim.refused) host.app_root = settings.get("app-root");
      if (settings.has_regex_paths()) host.using_regex.insert(claim.ns());
      if (std::ranges::any_of(claim.ingress->spec.tls, [&](const auto& tls) { return covers(tls, name); }))
        host.using_tls.insert(claim.ns());
      const bool asks_first =
          claim.asks_for_client_certificates && host.asking_for_client_certificates.insert(claim.ns()).second;
      if (asks_first && owns && claim.can_check_clients && !name.empty()) host.client_check = claim.behavior;
    }
  }

  /// False, with an event, if the claim's rules should be behind client certificates that the host does not check.
  bool gets_its_client_check(const Claim& claim, const std::string& name) {
    const Host& host = hosts_.at(name);
    const auto refuse = [&](std::string_view reason) {
      problem(claim.ingress, "GuardNotEnforced",
              fmt::format("{} is not served for this Ingress, because {}",
                          name.empty() ? "a rule without a host" : "host " + name, reason));
      return false;
    };
    const Host::Namespaces& asking = host.asking_for_client_certificates;
    if (name.empty()) return !asking.contains(claim.ns()) || refuse("client certificates are checked by host");
    if (!host.client_check && asking.contains(host.owner))
      return refuse("another Ingress asks for client certificates there that cannot be checked");
    const bool differs = host.client_check ? claim.asks_for_client_certificates &&
                                                 client_check_of(*host.client_check) != client_check_of(*claim.behavior)
                                           : asking.contains(claim.ns());
    return !differs || refuse("an older Ingress decides which client certificates are asked for there");
  }

  static void mark_neighbours_of_guards(VirtualServer& server, const std::string& owner) {
    std::map<std::string, std::set<BehaviorPointer>> guards;  // by namespace
    for (const Location& each : server.locations) {
      if (is_closed(each) || (!each.is_challenge && each.behavior->settings.restricts_clients()))
        guards[each.behavior->ingress.ns].insert(is_closed(each) ? nullptr : each.behavior);
    }
    for (Location& each : server.locations) {
      const auto has_other = [&](const std::string& ns) { return guards[ns].size() > guards[ns].count(each.behavior); };
      each.is_beside_guard = each.is_challenge || has_other(owner) || has_other(each.behavior->ingress.ns);
    }
  }

  /// The rules within the limit: all of them, unless the Ingress is refused.
  auto rules_of(const Claim& claim) const {
    const auto& rules = claim.ingress->spec.rules;
    return std::span(rules.data(), std::min<size_t>(rules.size(), inputs_.max_rules));
  }

  void add_path(const Claim& claim, const std::string& name, const std::string& path,
                const api::networkingv1::HTTPIngressPath& rule) {
    const Host& host = hosts_.at(name);
    const std::string type = rule.path_type.value_or("");
    const std::vector<PathMatch> matches =
        matches_of(path, type,
                   {.is_for_nginx = claim.is_for_nginx,
                    .ingress_uses_regex = claim.behavior->settings.has_regex_paths(),
                    .host_uses_regex = host.holds_for(claim, host.using_regex),
                    .restricts_clients = claim.behavior->settings.restricts_clients(),
                    .has_unenforced_guard = claim.has_unenforced_guard,
                    .is_refused = claim.refused});
    if (matches.empty() || (matches.back().is_estimate && !claim.is_closed)) {
      problem(claim.ingress, "InvalidPath",
              fmt::format("path {} is not served: {}", path, api::IngressPattern::parse(path).status().message()));
    }
    const Location route = route_to(claim, rule.backend, name, path);
    for (const PathMatch& match : matches) {
      Location& location = servers_[name].locations.emplace_back(route);
      static_cast<PathMatch&>(location) = match;
      location.rule_is_exact = type == "Exact";
      if (match.is_estimate) location.access = Location::Access::kForbidden;
    }
  }

  void add_rules(const Claim& claim) {
    for (const auto& rule : rules_of(claim)) {
      if (!rule.host.empty() && !valid_host(rule.host)) {
        problem(claim.ingress, "InvalidHost", fmt::format("\"{}\" is no host name", rule.host));
        continue;
      }
      servers_.try_emplace(rule.host);
      if (!rule.ingress_rule_value.http) continue;
      for (const auto& each : rule.ingress_rule_value.http->paths) {
        const std::string path = each.path.empty() ? "/" : each.path;
        if (!valid_path(path)) {
          problem(
              claim.ingress, "InvalidPath",
              fmt::format("a path must begin with /, have no control characters and at most {} others", kLongestPath));
          continue;
        }
        add_path(claim, rule.host, path, each);
      }
    }
  }

  void add_default_backend(const Claim& claim) {
    if (!claim.ingress->spec.default_backend) return;
    for (const std::string& host : hosts_of(*claim.ingress, inputs_.max_rules)) {
      Location location = route_to(claim, *claim.ingress->spec.default_backend, host, "/");
      location.match = Location::Match::kBelow;
      location.is_default_backend = true;
      servers_[host].locations.push_back(std::move(location));
    }
  }

  /// A canary shares the paths of an Ingress of its own namespace, and takes that one's other annotations.
  void add_canary(const Claim& claim) {
    for (const auto& rule : rules_of(claim)) {
      if (!rule.ingress_rule_value.http) continue;
      for (const auto& each : rule.ingress_rule_value.http->paths) {
        const std::string path = each.path.empty() ? "/" : each.path;
        const bool is_exact = each.path_type.value_or("") == "Exact";
        bool has_main = false;
        if (const auto server = servers_.find(rule.host); server != servers_.end()) {
          for (Location& main : server->second.locations) {
            if (main.rule_path != path || main.rule_is_exact != is_exact || main.behavior->ingress.ns != claim.ns() ||
                main.canary)
              continue;
            has_main = true;
            if (is_closed(main)) continue;
            main.canary = claim.behavior;
            main.canary_upstream = upstream_of(claim.ingress, each.backend, *main.behavior);
          }
        }
        if (!has_main) {
          problem(claim.ingress, "InvalidCanary",
                  fmt::format("no Ingress of this namespace has {}{} with this path type, or it has a canary already",
                              rule.host, path));
        }
      }
    }
  }

  std::string default_certificate() {
    const ObjectName& name = inputs_.settings.default_certificate;
    const SecretFile file = name.name.empty() ? SecretFile() : secret_file({name});
    if (!file.problem.empty())
      plan_.problems_of_settings.push_back(
          fmt::format("default-ssl-certificate {}/{}: {}", name.ns, name.name, file.problem));
    return file.path;
  }

  void add_certificates(const Claim& claim) {
    if (claim.refused) return;
    std::vector<std::pair<const api::networkingv1::IngressTLS*, SecretFile>> usable;
    for (const auto& tls : claim.ingress->spec.tls) {
      const SecretFile file = tls.secret_name.empty() ? SecretFile() : secret_file({{claim.ns(), tls.secret_name}});
      if (!file.path.empty()) usable.emplace_back(&tls, file);
      if (!file.problem.empty()) {
        problem(claim.ingress, "InvalidCertificate",
                fmt::format("Secret {}/{}: {}; the default certificate is used", claim.ns(), tls.secret_name,
                            file.problem));
      } else if (tls.secret_name.empty() && inputs_.settings.default_certificate.name.empty() &&
                 !claim.behavior->settings.is_on("ssl-passthrough")) {
        problem(claim.ingress, "SelfSignedCertificate",
                "spec.tls has no secretName, and the setting default-ssl-certificate is not set");
      }
    }
    // A certificate goes only to hosts that the Ingress has rules for, never to another's.
    for (const auto& rule : claim.ingress->spec.rules) {
      const auto server = servers_.find(rule.host);
      const auto take_first = [&](const auto& fits) {
        const auto found = std::ranges::find_if(usable, fits);
        if (found != usable.end() && server != servers_.end() && server->second.certificate.empty())
          server->second.certificate = found->second.path;
      };
      // ingress-nginx has only the first two steps.
      take_first([&](const auto& each) { return std::ranges::count(each.first->hosts, rule.host) > 0; });
      take_first([&](const auto& each) { return names_host(each.second.names, rule.host); });
      take_first([&](const auto& each) { return names_host(each.first->hosts, rule.host); });
      take_first([&](const auto& each) { return each.first->hosts.empty(); });
    }
  }

  /// The oldest rule of the host's owner that asks for it takes all TLS connections of the host. It would lead past the
  /// guards of the host's other rules, so it is closed if they have any of their own.
  void add_passthrough(const std::string& name, VirtualServer& server, const std::vector<Claim>& claims) {
    const auto asks = [](const Location& each) {
      return !is_closed(each) && each.behavior->settings.is_on("ssl-passthrough");
    };
    const auto ranges_of = [](const Location& each) {
      return std::pair(each.behavior->settings.get("whitelist-source-range"),
                       each.behavior->settings.get("denylist-source-range"));
    };
    const Host& host = hosts_[name];
    const auto first = std::ranges::find_if(
        server.locations, [&](const Location& each) { return asks(each) && each.behavior->ingress.ns == host.owner; });
    const auto is_bypassed = [&](const Location& each) {
      return !each.is_challenge && each.behavior->ingress.ns == host.owner &&
             (is_closed(each) || needs_to_read_requests(each.behavior->settings) ||
              (each.behavior->settings.restricts_clients() && ranges_of(each) != ranges_of(*first)));
    };
    std::string_view obstacle;
    if (name.empty() || name.starts_with('*')) {
      obstacle = "it needs a host without a wildcard";
    } else if (first == server.locations.end()) {
      obstacle = "an older Ingress of another namespace owns the host";
    } else if (std::ranges::any_of(server.locations, is_bypassed)) {
      obstacle = "it would bypass the guards of another Ingress of the host";
    } else {
      plan_.passthroughs.push_back({name, first->upstream, first->behavior});
    }
    for (Location& each : server.locations) {
      if (!asks(each)) continue;
      each.access = obstacle.empty() ? Location::Access::kPassedThrough : Location::Access::kForbidden;
      if (obstacle.empty()) continue;
      problem(
          claims[each.age_rank].ingress, "GuardNotEnforced",
          fmt::format("host \"{}\" is not served for this Ingress with ssl-passthrough, because {}", name, obstacle));
    }
  }

  void add_ports() {
    for (const PortService& port : inputs_.settings.ports) {
      const Upstreams::Found found = upstreams_.add(port.service, port.service_port, port.is_udp ? "UDP" : "TCP", {});
      const std::string& failure = inputs_.stream_problem.empty() ? found.message : inputs_.stream_problem;
      if (failure.empty()) {
        plan_.ports.push_back({port, found.name});
      } else {
        plan_.problems_of_settings.push_back(fmt::format("port {} is not served: {}", port.port, failure));
      }
    }
  }

  /// Aliases, and the redirect from or to www. A name that a rule has is left to that rule.
  void add_other_names(const Claim& claim) {
    if (claim.refused) return;
    const api::IngressSettings& settings = claim.behavior->settings;
    const auto take = [&](const std::string& name) {
      return valid_host(name) && !servers_.contains(name) && other_names_.insert(name).second;
    };
    for (const auto& rule : rules_of(claim)) {
      const auto server = servers_.find(rule.host);
      if (rule.host.empty() || server == servers_.end() || hosts_[rule.host].owner != claim.ns()) continue;
      VirtualServer& planned = server->second;
      for (const std::string_view alias : split_list(settings.get("server-alias"))) {
        if (take(std::string(alias))) planned.aliases.emplace_back(alias);
      }
      const std::string twin = rule.host.starts_with("www.") ? rule.host.substr(4) : "www." + rule.host;
      if (settings.is_on("from-to-www-redirect") && take(twin))
        servers_[twin] = {.certificate = planned.certificate, .redirect_to = rule.host};
    }
  }

  /// The upstream's name; empty when there is no such service or port.
  std::string upstream_of(const IngressPointer& ingress, const IngressBackend& backend, const Behavior& behavior) {
    if (!backend.service) {
      problem(ingress, "InvalidBackend", "backends other than services are not supported");
      return {};
    }
    const auto& port = backend.service->port;
    Upstreams::Found found =
        upstreams_.add({ingress->metadata.namespace_, backend.service->name},
                       port.name.empty() ? fmt::to_string(port.number) : port.name, "TCP", behavior);
    if (!found.reason.empty()) problem(ingress, found.reason, std::move(found.message));
    return found.name;
  }

  const Inputs& inputs_;
  Plan plan_;
  std::map<std::string, Host> hosts_;
  std::map<std::string, VirtualServer> servers_;
  std::set<std::string> other_names_;
  Upstreams upstreams_{inputs_};
};

}  // namespace

bool names_host(const std::vector<std::string>& names, const std::string& host) {
  const size_t dot = host.find('.');
  return std::ranges::any_of(names, [&](const std::string& name) {
    return same_ignoring_case(name, host) ||
           (dot != std::string::npos && same_ignoring_case(name, "*" + host.substr(dot)));
  });
}

bool is_ours(const Ingress& ingress, const std::vector<std::shared_ptr<const IngressClass>>& classes) {
  return api::is_own_ingress(ingress, classes);
}

std::set<SecretKey> wanted_secrets(const Inputs& inputs) {
  std::set<SecretKey> wanted;
  if (!inputs.settings.default_certificate.name.empty()) wanted.insert(SecretKey{inputs.settings.default_certificate});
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
  Status unchecked;  // A check that could not run, as on a full disk, says nothing about an Ingress.
  const std::function<void(std::span<const IngressPointer>)> admit = [&](std::span<const IngressPointer> some) {
    if (some.empty() || !unchecked.ok()) return;
    for (const auto& ingress : some) inputs.refused.erase(name_of(*ingress));
    const Status status = check(make_plan(inputs));
    if (status.ok()) return;
    if (!status.is(Reason::kBadRequest)) unchecked = status;
    for (const auto& ingress : some) inputs.refused[name_of(*ingress)] = status.message();
    if (some.size() == 1) return;
    admit(some.first(some.size() / 2));
    admit(some.subspan(some.size() / 2));
  };
  // A fault stays hidden while its host is closed or its main Ingress is absent, and would be blamed on a later
  // Ingress.
  std::stable_partition(claimed.begin(), claimed.end(), [](const auto& each) {
    return api::read_ingress_annotations(*each).asks_for_client_certificates;
  });
  std::stable_partition(claimed.begin(), claimed.end(), [](const auto& each) {
    return !api::read_ingress_annotations(*each).settings.is_on("canary");
  });
  const auto suspects = std::stable_partition(claimed.begin(), claimed.end(),
                                              [&](const auto& ingress) { return !before.contains(name_of(*ingress)); });
  admit({claimed.begin(), suspects});
  admit({suspects, claimed.end()});
  return unchecked;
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
