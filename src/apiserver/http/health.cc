#include "apiserver/http/health.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <set>

#include "base/text.h"

namespace trireme::apiserver {

namespace {

constexpr std::array<std::string_view, 3> kEndpoints = {"healthz", "livez", "readyz"};
constexpr std::string_view kText = "text/plain; charset=utf-8";

/// Upstream's names, in the order of its lists.
struct Known {
  std::string_view name;
  bool started_before = false;  ///< A part of the server that has started before it answers the first request.
};
constexpr Known kKnown[] = {
    {"ping", true},
    {"log", true},
    {"etcd"},
    {"etcd-readiness"},
    {"informer-sync"},
    {"poststarthook/start-apiserver-admission-initializer", true},
    {"poststarthook/generic-apiserver-start-informers", true},
    {"poststarthook/storage-readiness", true},
    {"poststarthook/start-apiextensions-informers", true},
    {"poststarthook/start-apiextensions-controllers", true},
    {"poststarthook/crd-informer-synced"},
    {"poststarthook/start-system-namespaces-controller", true},
    {"poststarthook/start-cluster-authentication-info-controller"},
    {"poststarthook/start-service-ip-repair-controllers", true},
    {"poststarthook/rbac/bootstrap-roles"},
    {"poststarthook/scheduling/bootstrap-system-priority-classes", true},
    {"poststarthook/bootstrap-controller", true},
    {"poststarthook/start-kubernetes-service-cidr-controller"},
    {"poststarthook/start-kube-aggregator-informers", true},
    {"poststarthook/apiservice-status-local-available-controller"},
    {"poststarthook/apiservice-status-remote-available-controller", true},
    {"poststarthook/apiservice-registration-controller"},
    {"poststarthook/apiservice-discovery-controller", true},
    {"poststarthook/kube-apiserver-autoregistration"},
    {"autoregister-completion"},
    {"poststarthook/apiservice-openapi-controller", true},
    {"poststarthook/apiservice-openapiv3-controller", true},
};

/// Checks that upstream does not have come last.
auto place_of(std::string_view name) { return std::ranges::find(kKnown, name, &Known::name); }

}  // namespace

Health::Health() {
  for (const Known& known : kKnown) {
    if (known.started_before) add(std::string(known.name), [] { return Status(); });
  }
}

/// A second check of one name becomes a part of the first.
void Health::add(std::string name, std::function<Status()> check, Scope scope) {
  if (const auto same = std::ranges::find(checks_, name, &Check::name); same != checks_.end()) {
    same->run = [first = std::move(same->run), second = std::move(check)]() -> Status {
      TRY(first());
      return second();
    };
    return;
  }
  const auto place = place_of(name);
  const auto after =
      std::ranges::find_if(checks_, [&](const Check& existing) { return place_of(existing.name) > place; });
  checks_.insert(after, Check{std::move(name), std::move(check), scope});
}

std::vector<Health::Check> Health::checks_of(std::string_view endpoint) const {
  const bool ready = endpoint == "readyz";
  std::vector<Check> out;
  std::ranges::copy_if(checks_, std::back_inserter(out),
                       [&](const Check& check) { return ready || check.scope == Scope::kEverywhere; });
  if (ready) {
    const auto stays = [this] { return shutting_down_ ? Status::unavailable("process is shutting down") : Status(); };
    out.push_back({"shutdown", stays, Scope::kReadiness});
  }
  return out;
}

bool Health::serve(RequestContext& context) const {
  std::string_view path = context.info.path;
  path.remove_prefix(1);
  const size_t slash = path.find('/');
  const std::string_view endpoint = path.substr(0, slash);
  if (std::ranges::find(kEndpoints, endpoint) == kEndpoints.end()) return false;

  std::vector<Check> checks = checks_of(endpoint);
  const bool single = slash != std::string_view::npos;
  if (single) std::erase_if(checks, [&](const Check& check) { return check.name != path.substr(slash + 1); });
  if (checks.empty()) {
    context.respond(404, kText, "404 page not found\n");
    return true;
  }
  const std::vector<std::string> given = context.query.all("exclude");
  std::set<std::string> excluded(given.begin(), given.end());
  std::string report;
  bool healthy = true;
  for (const Check& check : checks) {
    if (excluded.erase(check.name) != 0) {
      report += fmt::format("[+]{} excluded: ok\n", check.name);
      continue;
    }
    const bool passed = check.run().ok();
    outcomes_.count(check.name, endpoint, passed);
    healthy = healthy && passed;
    // The reason may tell too much to a caller who is not known; it is in the log of whoever noticed it.
    report +=
        passed ? fmt::format("[+]{} ok\n", check.name) : fmt::format("[-]{} failed: reason withheld\n", check.name);
  }
  if (!excluded.empty() && !single) {
    report += fmt::format("warn: some health checks cannot be excluded: no matches for \"{}\"\n",
                          join_texts(excluded, "\",\""));
  }
  if (!healthy) {
    context.respond(500, kText, fmt::format("{}{} check failed\n", report, endpoint));
  } else if (!single && context.query.has("verbose")) {
    context.respond(200, kText, fmt::format("{}{} check passed\n", report, endpoint));
  } else {
    context.respond(200, kText, "ok");
  }
  return true;
}

std::vector<std::string> Health::paths() const {
  std::vector<std::string> all;
  for (const std::string_view endpoint : kEndpoints) {
    all.push_back(fmt::format("/{}", endpoint));
    for (const Check& check : checks_of(endpoint)) all.push_back(fmt::format("/{}/{}", endpoint, check.name));
  }
  return all;
}

}  // namespace trireme::apiserver
