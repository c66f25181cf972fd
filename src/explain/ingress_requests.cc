#include "explain/ingress_requests.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/ingress_backends.h"
#include "api/ingress_source.h"
#include "base/base64.h"
#include "base/text.h"
#include "explain/backend_failures.h"
#include "explain/ingress_failures.h"
#include "explain/ingress_rules.h"
#include "explain/last_hops.h"
#include "explain/pod_failures.h"
#include "explain/published_ports.h"
#include "explain/services.h"
#include "ingress/upstreams.h"
#include "net/http.h"
#include "net/x509.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;
using api::networkingv1::Ingress;
using Access = ingress::Location::Access;

constexpr size_t kMostRulesFollowed = 12;
constexpr size_t kMostEntrances = 3;
constexpr std::string_view kRefusals = "GuardNotEnforced Refused InvalidSecret";
constexpr const char* kTakenHost = "An Ingress that you may not read serves that host, and may get the request.";

struct WebRequest {
  bool is_https = false;
  std::string host;
  std::string target;     ///< Empty if the rule is a pattern, for which no request is known.
  bool is_typed = false;  ///< The user has named it, so it is meant to succeed.
  int32_t port = 0;       ///< 0: the URL names none.

  std::string url() const { return fmt::format("http{}://{}{}", is_https ? "s" : "", host, target); }
};

/// A node on which the built-in ingress listens.
struct Entrance {
  const corev1::Node* node = nullptr;
  std::string address;
  int32_t http_port = 80;
  int32_t https_port = 443;
};

std::vector<Entrance> entrances_of(Reader& reader, const Ingress& ingress) {
  std::vector<Entrance> entrances;
  for (const auto& node : reader.nodes()) {
    for (const auto& published : ingress.status.load_balancer.ingress) {
      if (std::ranges::count(node->status.addresses, published.ip, &corev1::NodeAddress::address) == 0) continue;
      Entrance& entrance = entrances.emplace_back(Entrance{node.get(), published.ip});
      if (published.ports.size() == 2)
        entrance = {node.get(), published.ip, published.ports[0].port, published.ports[1].port};
      break;
    }
    if (entrances.size() == kMostEntrances) break;
  }
  return entrances;
}

Explanation judge_certificate(const std::string& pem, const std::string& host, WallTime now) {
  const net::CertificateInfo info = net::parse_certificate(pem).value_or({});
  constexpr const char* kReplace = "Put a valid certificate for this host into the Secret that spec.tls names.";
  if (now > info.not_after)
    return trouble(
        fmt::format("The certificate for {} has expired, at {}.", host, api::Time(info.not_after).to_string()),
        kReplace);
  if (now < info.not_before)
    return trouble(
        fmt::format("The certificate for {} is valid only from {}.", host, api::Time(info.not_before).to_string()),
        kReplace);
  if (!ingress::names_host(info.dns_names, host) && std::ranges::count(info.ip_addresses, host) == 0) {
    const std::string names =
        info.dns_names.empty() ? "has no alternative names" : "is for " + join_texts(info.dns_names, ", ");
    return trouble(fmt::format("Clients of {} get a certificate that {}", host, clause(names)), kReplace);
  }
  return healthy(fmt::format("It names {}, and is valid until {}. Clients must trust its issuer, {}", host,
                             api::Time(info.not_after).to_string(), clause(info.issuer_common_name)));
}

const char* refusal_advice(const ingress::Problem* problem) {
  return problem != nullptr && problem->reason == "InvalidSecret" ? "Create or correct that Secret."
                                                                  : "Change the Ingress as the message says.";
}

class IngressRoute {
 public:
  IngressRoute(Reader& reader, const IngressRules& rules, const IngressRules::Match& match, WebRequest request)
      : reader_(reader), rules_(rules), match_(match), request_(std::move(request)) {}

  /// Through each node of the ingress, until one fails.
  Explanation follow() {
    request_.is_https |= location_.access == Access::kHttpsOnly || location_.access == Access::kPassedThrough;
    std::vector<Entrance> entrances = is_built_in_ ? entrances_of(reader_, ingress_) : std::vector<Entrance>();
    if (entrances.empty()) entrances.emplace_back();
    std::optional<Explanation> conclusion;
    for (const Entrance& entrance : entrances) {
      Route route;
      add_hops(entrance, route);
      keep_worse(conclusion, route.conclude(fmt::format("No fault was found on the way of {}.", request_.url())));
      if (route.is_broken()) break;
    }
    if (const ingress::Problem* ignored = rules_.problem(ingress_, "AnnotationIgnored")) {
      conclusion->health = std::max(conclusion->health, Health::kUnknown);
      conclusion->remedy += fmt::format("{}Note: {}", conclusion->remedy.empty() ? "" : " ", clause(ignored->message));
    }
    return *conclusion;
  }

 private:
  void add_hops(const Entrance& entrance, Route& route) {
    if (request_.is_typed && entrance.node != nullptr && !IpAddress::parse(request_.host))
      route.add("Name", name(entrance));
    if (!route.add("Rule", caused_by(name_of(ingress_), rule())) || !route.add("Ingress", controller(entrance))) return;
    if (request_.is_https && !request_.host.empty() &&
        !route.add("Certificate", suspecting_secrets(certificate(entrance))))
      return;
    const auto service = reader_.get<corev1::Service>(ingress_.metadata.namespace_, location_.service_name);
    const auto port = service.ok() ? ingress::find_service_port(*service, location_.service_port, "TCP") : nullptr;
    if (port == nullptr || !service->spec.external_name.empty()) {
      route.add(
          kEndpointsHop,
          backend_fault(reader_, ingress_, location_.service_name, location_.service_port)
              .value_or(unchecked(fmt::format("What is behind Service {} was not checked.", location_.service_name))));
      return;
    }
    route.add("Service", port_mapping(*service, port->port, port->target_port));
    follow_service(reader_, *service, *port, caller(entrance, is_ipv6(*service)), route);
    if (route.is_broken() || entrance.node == nullptr || service->spec.selector.empty()) return;
    reader_.evidence().fetch(entrance.node);
    if (auto met = recorded_failure(reader_, rules_, location_, *service, *port); met && !route.add("Clients", *met))
      return;
    if (reader_.may_connect()) route.add("Answer", answer(entrance, *service));
  }

  /// Which pod has answered is not known, so one that has lost processes is preferred.
  Explanation with_cause_behind(const corev1::Service& service, Explanation failure) {
    Objects<corev1::Pod> ready;
    explain_endpoints(reader_, service, ready);
    if (ready.empty()) return failure;
    fetch_evidence(reader_, ready);
    const auto killed =
        std::ranges::find_if(ready, [&](const auto& pod) { return killed_processes(reader_, *pod).has_value(); });
    return with_backend_cause(reader_, killed != ready.end() ? **killed : *ready.front(), std::move(failure));
  }

  std::optional<Caller> caller(const Entrance& entrance, bool ipv6) const {
    if (entrance.node == nullptr) return std::nullopt;
    Caller ingress{"the ingress", {entrance.node->metadata.name}, {.address = entrance.address}};
    ingress.protocol = location_.access == Access::kPassedThrough ? "HTTPS" : settings_.get("backend-protocol", "HTTP");
    ingress.protocol_settings = {
        {name_of(ingress_), "metadata.annotations.nginx.ingress.kubernetes.io/backend-protocol"}};
    if (!entrance.node->metadata.annotations.contains(api::kServesIngress)) return ingress;
    for (const IpPrefix& bridge : api::bridge_addresses(*entrance.node)) {
      if (bridge.address.is_ipv6() == ipv6) ingress.from.source = bridge.address.to_string();
    }
    ingress.peer = built_in_ingress();
    ingress.peer.address = ingress.from.source;
    return ingress;
  }

  /// A proxy or another resolver may be right, so this hop never fails.
  Explanation name(const Entrance& entrance) {
    // The answer would show the Services and pods of any namespace.
    if (std::ranges::count(split(request_.host, '.'), "svc") > 0)
      return unchecked(fmt::format("{} was not looked up, because it may be the name of a Service.", request_.host));
    const auto found = reader_.checks()
                           .resolve({entrance.node->metadata.name}, request_.host, entrance.address.contains(':'))
                           .value_or({});
    const auto is_published = [&](const auto& each) { return std::ranges::count(found.addresses, each.ip) > 0; };
    const std::string addresses = join_texts(found.addresses, ", ");
    if (std::ranges::any_of(ingress_.status.load_balancer.ingress, is_published))
      return healthy(fmt::format("{} is {}.", request_.host, addresses));
    if (found.addresses.empty())
      return unchecked(fmt::format("The cluster cannot resolve {}; clients need a DNS record for {}.", request_.host,
                                   entrance.address));
    return unchecked(
        fmt::format("{} is {}, not the ingress's {}; correct the DNS record, unless that is a proxy in front of it.",
                    request_.host, addresses, entrance.address));
  }

  Explanation rule() const {
    if (const ingress::Problem* problem = rules_.problem(ingress_, kRefusals);
        is_built_in_ && location_.access == Access::kForbidden)
      return trouble(fmt::format("Ingress {} answers 403: {}", ingress_.metadata.name,
                                 clause(problem != nullptr ? problem->message : "a guard is not enforced")),
                     refusal_advice(problem));
    std::string text =
        fmt::format("{} of Ingress {} leads to Service {}.",
                    location_.is_default_backend ? "The default backend" : "The path " + location_.rule_path,
                    ingress_.metadata.name, location_.service_name);
    if (location_.access == Access::kHttpsOnly) text += " HTTP is redirected to HTTPS.";
    if (const std::string limit(settings_.get("proxy-body-size", "1m")); is_built_in_ && limit != "0")
      text += fmt::format(" Uploads above {} get 413 (proxy-body-size).", limit);
    if (location_.canary) text += " Its canary was not followed.";
    if (is_taken_) return unchecked(fmt::format("{} {}", text, kTakenHost));
    if (!match_.is_certain) return unchecked(text + " Whether its pattern matches was not checked.");
    std::vector<std::string> guards;
    for (const auto& [annotation, guard] : {std::pair("auth-type", "a password"),
                                            {"auth-url", "the consent of auth-url"},
                                            {"auth-tls-secret", "a client certificate"},
                                            {"whitelist-source-range", "an address in its allowed ranges"},
                                            {"denylist-source-range", "an address outside of its denied ranges"}}) {
      if (settings_.has(annotation)) guards.emplace_back(guard);
    }
    return guards.empty() ? healthy(text)
                          : unchecked(fmt::format("{} A client needs {}, which was not checked.", text,
                                                  join_texts(guards, " and ")));
  }

  int32_t port_of(const Entrance& entrance) const {
    return request_.is_https ? entrance.https_port : entrance.http_port;
  }

  /// nginx would wait for a proxy's header. On a taken host, even a handshake may reach another tenant's backend.
  bool can_talk_to(const Entrance& entrance) const {
    return entrance.node != nullptr && reader_.may_connect() && !rules_.uses_proxy_protocol() && !is_taken_;
  }

  /// The matching rule is not enough, because nginx may choose another: it resolves ".." in a path, evaluates patterns
  /// that RE2 cannot, and loads a new rule only after a while.
  bool may_call_all_backends() {
    if (reader_.may_proxy_to("", "")) return true;
    std::set<std::pair<std::string, std::string>> services;
    for (const auto& each : rules_.candidates(request_.host)) {
      for (const auto* backend : api::service_backends(*each))
        services.emplace(each->metadata.namespace_, backend->name);
    }
    return rules_.is_complete() && std::ranges::all_of(services, [&](const auto& each) {
             return reader_.may_proxy_to(each.first, each.second);
           });
  }

  Explanation controller(const Entrance& entrance) {
    if (ingress_.status.load_balancer.ingress.empty())
      return caused_by(name_of(ingress_), ingress_without_address(reader_, ingress_));
    if (entrance.node == nullptr)
      return unchecked(is_built_in_ ? "The ingress's nodes were not checked."
                                    : "Its controller is not the built-in one, and was not checked.");
    if (!reader_.may_connect()) return unchecked("No request was sent.");
    if (request_.port != 0 && request_.port != entrance.http_port && request_.port != entrance.https_port)
      return unchecked(fmt::format("The ingress listens on port {}, so something else must forward port {} to it.",
                                   port_of(entrance), request_.port));
    const std::string place = fmt::format("port {} of {}", port_of(entrance), entrance.address);
    const auto reply = reader_.checks().connect({entrance.node->metadata.name}, entrance.address, port_of(entrance));
    if (!reply.ok())
      return unchecked(fmt::format("The ingress on {} was not checked: {}", place, clause(reply.status().message())));
    if (reply->connected())
      return healthy(fmt::format("It listens on {}. Firewalls outside of that node must admit clients.", place));
    return trouble(fmt::format("The ingress does not answer on {}: {}", place, clause(reply->failure)),
                   "Run `trireme status` on that machine.");
  }

  /// A Secret counts if its earlier certificate would still be valid.
  Explanation suspecting_secrets(Explanation verdict) const {
    const auto passes = [host = request_.host, now = reader_.now()](const api::Value& earlier) {
      return judge_certificate(base64_decode(earlier.text_at({"data", "tls.crt"})).value_or(""), host, now).healthy();
    };
    for (const auto& tls : ingress_.spec.tls)
      verdict.suspects.push_back(
          {{"secrets", "Secret", ingress_.metadata.namespace_, tls.secret_name}, "data", passes});
    return verdict;
  }

  Explanation certificate(const Entrance& entrance) {
    const std::string& host = request_.host;
    if (const ingress::Problem* problem = rules_.problem(ingress_, "InvalidCertificate");
        problem != nullptr && match_.server->certificate.empty())
      return trouble(fmt::format("Ingress {} has no certificate: {}", ingress_.metadata.name, clause(problem->message)),
                     "Create the Secret in the Ingress's namespace with `kubectl create secret tls`, which writes the "
                     "keys tls.crt and tls.key.");
    const std::string kept = rules_.certificate_of(*match_.server);
    const Explanation of_secret =
        kept.empty() ? unchecked("The certificate was not checked.") : judge_certificate(kept, host, reader_.now());
    if (!can_talk_to(entrance) || of_secret.is_trouble()) return of_secret;
    const std::string served =
        reader_.checks()
            .connect({entrance.node->metadata.name}, entrance.address, entrance.https_port, {.tls = host})
            .value_or({})
            .certificate_pem;
    if (served.empty()) return unchecked("The certificate that is served was not checked.");
    Explanation verdict = judge_certificate(served, host, reader_.now());
    if (verdict.is_trouble() && !kept.empty())
      return progressing(verdict.cause, "Its Secret has a valid one, which takes effect within a minute.");
    if (verdict.is_trouble() && match_.server->certificate.empty() && location_.access != Access::kPassedThrough) {
      return trouble(fmt::format("Clients of {} get the default certificate, which is not valid for it.", host),
                     "Name the host and a Secret with its certificate in spec.tls of the Ingress.");
    }
    return verdict;
  }

  Explanation judge_answer(const Reply& reply) const {
    static const RE2 kLocation(R"((?im)^location: *(\S+))");
    const int status = reply.http_status();
    const std::string said = fmt::format("HEAD {} is answered {}", request_.url(), status);
    std::string location;
    RE2::PartialMatch(reply.bytes, kLocation, &location);
    if (status == 0)
      return reply.has_timed_out
                 ? unchecked(fmt::format("HEAD {} is not answered within two seconds, so its answer was not checked.",
                                         request_.url()))
                 : unchecked("The request got no answer in HTTP.");
    if (status / 100 == 3 && (location == request_.url() || location == request_.target))
      return trouble(said + ", with a redirect to itself.",
                     "Make the program trust the header X-Forwarded-Proto, or switch off its own redirect to HTTPS.");
    if (status == 502)
      return trouble(said + ", although the program accepts connections.",
                     "Read the pod's log. If its answer has large headers, raise the annotation "
                     "nginx.ingress.kubernetes.io/proxy-buffer-size.");
    if (status >= 500 && status != 501)
      return trouble(said + ".", settings_.has("auth-url") ? "Check that auth-url answers, and read the pod's log."
                                                           : "Read the pod's log.");
    if (status == 404 && request_.is_typed) {
      return as_note(
          trouble(said + " by the program, which may route only GET.",
                  settings_.has("rewrite-target")
                      ? "Check what rewrite-target makes of the path."
                      : "It gets the whole path. If it expects one without the rule's prefix, annotate the Ingress "
                        "with nginx.ingress.kubernetes.io/rewrite-target."));
    }
    return status < 400 ? healthy(said + ".") : unchecked(said + ".");
  }

  Explanation answer(const Entrance& entrance, const corev1::Service& service) {
    if (request_.target.empty() || request_.host.empty() || !can_talk_to(entrance) ||
        settings_.get("backend-protocol").starts_with("GRPC"))
      return unchecked("No request was sent.");
    if (!may_call_all_backends())
      return unchecked(
          "The request itself was not sent, because you lack the right services/proxy for a Service that could get "
          "it.");
    const Greeting greeting{
        request_.is_https ? std::optional(request_.host) : std::nullopt,
        fmt::format("HEAD {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: trireme-why\r\nConnection: close\r\n\r\n",
                    request_.target, request_.host)};
    const auto reply =
        reader_.checks().connect({entrance.node->metadata.name}, entrance.address, port_of(entrance), greeting);
    if (!reply.ok()) return unchecked("The request was not sent: " + clause(reply.status().message()));
    const Explanation verdict = judge_answer(*reply);
    return verdict.is_trouble() && reply->http_status() >= 500 ? with_cause_behind(service, verdict) : verdict;
  }

  Reader& reader_;
  const IngressRules& rules_;
  const IngressRules::Match match_;
  const ingress::Location& location_ = *match_.location;
  const api::IngressSettings& settings_ = location_.behavior->settings;
  const Ingress& ingress_ = rules_.ingress_of(location_);
  const bool is_built_in_ = rules_.is_built_in(ingress_);
  WebRequest request_;
  const bool is_taken_ = is_built_in_ && rules_.is_taken(request_.host);
};

Explanation without_rule(const IngressRules::Match& match, const WebRequest& request) {
  std::set<std::string> paths;
  for (const ingress::Location& location : match.server->locations)
    paths.insert(location.rule_path + (location.rule_is_exact ? " (Exact)" : ""));
  Route route;
  route.add(
      "Rule",
      match.server->host.empty()
          ? trouble(fmt::format("No Ingress that you may read has the host {}, so the answer is 404.", request.host),
                    request.port == 0
                        ? "Correct the host of a rule, or create an Ingress for it."
                        : "No Service publishes that port either: correct the URL, or the host of a rule.")
          : trouble(fmt::format("No rule of {} matches {}, so the answer is 404. Its paths are {}.", request.host,
                                request.target, join_texts(std::vector(paths.begin(), paths.end()), ", ")),
                    "Add a path of the type Prefix. A regular expression needs the annotation "
                    "nginx.ingress.kubernetes.io/use-regex."));
  return route.conclude("");
}

/// Neither a blank nor a control character gets into a request's head.
const RE2& plain_target() {
  static const RE2 kTarget(R"(/[!"$-~]*)");
  return kTarget;
}

/// A name that a rule's host, which may be a wildcard, matches.
std::string example_of(const std::string& host) { return replace_all(host, "*", "any"); }

Explanation follow_rule(Reader& reader, const IngressRules& rules, const Ingress& ingress, const std::string& host,
                        const std::string& path) {
  const IngressRules::Match match = rules.rule(ingress, host, path);
  const std::string asked = example_of(host);
  const ingress::Location* winner = rules.match(asked, path).location;
  const bool is_plain = match.location != nullptr && match.location->match != ingress::PathMatch::Match::kPattern &&
                        RE2::FullMatch(path, plain_target());
  if (match.location == nullptr) {
    if (winner == nullptr)
      return unchecked(fmt::format("The path {} of Ingress {} was not followed.", path, ingress.metadata.name));
    const Ingress& other = rules.ingress_of(*winner);
    if (other.metadata.uid == ingress.metadata.uid || !rules.is_built_in(ingress) || !rules.is_built_in(other))
      return unchecked(fmt::format("Two rules have the path {}.", path));
    return caused_by(name_of(other),
                     trouble(fmt::format("Ingress {} gets no request for {}{}: the older Ingress {} has the same path.",
                                         ingress.metadata.name, host, path, other.metadata.name),
                             "Remove that rule from one of them."));
  }
  const bool is_literal = is_plain && winner == match.location;
  const bool is_https = std::ranges::any_of(
      ingress.spec.tls, [&](const auto& tls) { return tls.hosts.empty() || ingress::names_host(tls.hosts, asked); });
  return IngressRoute(reader, rules, match, {is_https, asked, is_literal ? path : ""}).follow();
}

}  // namespace

Result<Explanation> follow_url(Reader& reader, const std::string& ns, const std::string& url) {
  static const RE2 kUrl(R"((?i)(https?)://([a-z0-9.-]{1,253})(?::(\d{1,5}))?([/?][^#]*)?(?:#.*)?)");
  std::string scheme, host, port, target;
  const bool is_url =
      url.size() <= ingress::kLongestPlainLocation * 8 && RE2::FullMatch(url, kUrl, &scheme, &host, &port, &target);
  if (!target.starts_with('/')) target.insert(0, "/");
  // nginx ignores a final dot.
  while (host.ends_with('.')) host.pop_back();
  if (!is_url || host.empty() || !RE2::FullMatch(target, plain_target()))
    return Status::bad_request("expected a URL such as https://shop.example.com/cart");
  const WebRequest request{scheme.size() == 5, lowered(host), target, true, port.empty() ? 0 : std::stoi(port)};
  if (auto published = follow_published_port(reader, ns, request.host,
                                             request.port != 0  ? request.port
                                             : request.is_https ? 443
                                                                : 80))
    return *std::move(published);
  const IngressRules rules(reader, ns, {request.host});
  const IngressRules::Match match =
      rules.match(request.host, net::percent_decode(target.substr(0, target.find('?'))).value_or(target));
  if (match.location == nullptr && rules.is_taken(request.host))
    return unchecked(fmt::format("No rule that you may read matches {}. {}", request.url(), kTakenHost));
  return match.location == nullptr ? without_rule(match, request)
                                   : IngressRoute(reader, rules, match, request).follow();
}

std::optional<Explanation> planned_refusal(Reader& reader, const Ingress& ingress) {
  const IngressRules rules(reader, ingress.metadata.namespace_,
                           {ingress.spec.rules.empty() ? "" : example_of(ingress.spec.rules.front().host)});
  const ingress::Problem* problem = rules.problem(ingress, kRefusals);
  if (problem == nullptr || !rules.is_built_in(ingress)) return std::nullopt;
  return trouble(fmt::format("Ingress {} has no address: {}", ingress.metadata.name, clause(problem->message)),
                 refusal_advice(problem));
}

Explanation follow_rules(Reader& reader, const Ingress& ingress) {
  const std::string& name = ingress.metadata.name;
  if (ingress.metadata.annotations.get("nginx.ingress.kubernetes.io/canary") == "true")
    return unchecked(
        fmt::format("Ingress {} is a canary with ready backends. No request was followed through it.", name));
  std::vector<std::pair<std::string, std::string>> paths;
  for (const auto& rule : ingress.spec.rules) {
    if (!rule.ingress_rule_value.http) continue;
    for (const auto& path : rule.ingress_rule_value.http->paths)
      paths.emplace_back(rule.host, path.path.empty() ? "/" : path.path);
  }
  if (paths.empty()) paths.emplace_back(ingress.spec.rules.empty() ? "" : ingress.spec.rules.front().host, "");
  const size_t all = paths.size();
  paths.resize(std::min(all, kMostRulesFollowed));
  std::set<std::string> hosts;
  for (const auto& [host, path] : paths) hosts.insert(example_of(host));
  const IngressRules rules(reader, ingress.metadata.namespace_, hosts);
  if (const ingress::Problem* problem = rules.problem(ingress, "InvalidPath"))
    return trouble(fmt::format("Ingress {} is not served in full: {}", name, clause(problem->message)),
                   "Change the Ingress as the message says.");
  std::optional<Explanation> worst;
  for (const auto& [host, path] : paths) {
    keep_worse(worst, follow_rule(reader, rules, ingress, host, path));
    if (worst->is_trouble()) break;
  }
  if (worst->healthy()) {
    worst->cause = worst->health == Health::kHealthy
                       ? fmt::format("Ingress {} is served, and its backends listen.", name)
                       : fmt::format("Ingress {} has an address, and its backends are ready.", name);
    if (paths.size() < all) {
      worst->health = Health::kUnknown;
      worst->cause += fmt::format(" Only {} of its {} paths were followed.", paths.size(), all);
    }
  }
  return *worst;
}

}  // namespace trireme::explain
