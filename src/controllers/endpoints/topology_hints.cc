#include "controllers/endpoints/topology_hints.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "api/conditions.h"

namespace trireme::controllers {

using api::corev1::Node;
using api::corev1::Service;
using api::discoveryv1::Endpoint;

namespace {

/// Of an endpoint in its slice, by identity: the zone it is for.
using Hints = std::map<std::string, std::string>;

struct Capacity {
  std::string zone;
  Saturating cpu;
  auto operator<=>(const Capacity&) const = default;
};

std::optional<Capacity> capacity_of(const Node& node) {
  const auto& labels = node.metadata.labels;
  if (labels.contains("node-role.kubernetes.io/control-plane") || labels.contains("node-role.kubernetes.io/master")) {
    return std::nullopt;
  }
  if (!api::is_condition_true(node.status.conditions, api::corev1::kNodeReady)) return std::nullopt;
  const auto cpu = node.status.allocatable.find(api::corev1::kResourceCPU);
  return Capacity{labels.get(api::corev1::kLabelTopologyZone),
                  cpu == node.status.allocatable.end() ? Saturating() : cpu->second.milli_value()};
}

void set_hint(Endpoint& endpoint, const std::string& zone) {
  endpoint.hints.emplace().for_zones.emplace_back().name = zone;
}

std::string hint_of(const Endpoint& endpoint) {
  return endpoint.hints && !endpoint.hints->for_zones.empty() ? endpoint.hints->for_zones.front().name : std::string();
}

/// What a zone must have of `count` endpoints so that none of them is overloaded by more than 20 %.
int64_t least(Saturating cpu, Saturating total, int64_t count) {
  const int64_t divisor = total * 12;
  return (cpu * count * 10 + divisor - 1) / divisor;
}

class Allocation {
 public:
  Allocation(const ZoneCpu& cpu, std::vector<Endpoint*> endpoints) : cpu_(cpu), endpoints_(std::move(endpoints)) {
    for (const auto& [zone, each] : cpu_) total_ += each;
  }

  /// Why there can be no hints; "" when there can.
  std::string problem() const {
    if (cpu_.empty()) {
      return "Insufficient Node information: allocatable CPU or zone not specified on one or more nodes";
    }
    const auto numbers = [&] { return fmt::format("({} endpoints, {} zones)", endpoints_.size(), cpu_.size()); };
    if (cpu_.size() > endpoints_.size()) return "Insufficient number of endpoints " + numbers();
    int64_t needed = 0;
    for (const auto& [zone, cpu] : cpu_) needed += least(cpu, total_, count());
    if (needed > count()) {
      return "Unable to allocate minimum required endpoints to each zone without exceeding overload threshold " +
             numbers();
    }
    const bool all_placed =
        std::ranges::all_of(endpoints_, [](const Endpoint* each) { return each->zone.has_value(); });
    return all_placed ? std::string() : "One or more endpoints do not have a zone specified";
  }

  void run(const Hints& before) {
    // A hint that changes is a write and moves clients: what there is stays as long as it will do.
    if (!before.empty()) {
      assign([&](const Endpoint& endpoint) {
        const auto known = before.find(endpoint_identity(endpoint));
        return known != before.end() && cpu_.contains(known->second) ? known->second : *endpoint.zone;
      });
      if (!overloads()) return;
    }
    assign([](const Endpoint& endpoint) { return *endpoint.zone; });
    while (move_one()) {
    }
  }

 private:
  int64_t count() const { return static_cast<int64_t>(endpoints_.size()); }

  template <typename Zone>
  void assign(Zone zone_for) {
    by_zone_.clear();
    for (const auto& [zone, cpu] : cpu_) by_zone_[zone] = 0;
    for (Endpoint* endpoint : endpoints_) {
      const std::string zone = zone_for(*endpoint);
      set_hint(*endpoint, zone);
      ++by_zone_[zone];
    }
  }

  bool overloads() const {
    return std::ranges::any_of(
        cpu_, [&](const auto& each) { return by_zone_.at(each.first) < least(each.second, total_, count()); });
  }

  /// How many endpoints the zone has beyond its share; negative: it lacks them.
  double surplus(const std::string& zone) const {
    const auto cpu = cpu_.find(zone);
    const auto has = static_cast<double>(by_zone_.at(zone));
    if (cpu == cpu_.end()) return has;
    const double share = static_cast<double>(Saturating(cpu->second) * count()) / static_cast<double>(total_);
    return has - std::max(share, static_cast<double>(least(cpu->second, total_, count())));
  }

  /// Gives an endpoint of the zone that has most too many to the one that lacks most; false when that gains nothing.
  bool move_one() {
    const auto by_surplus = [&](const auto& each) { return surplus(each.first); };
    const std::string from = std::ranges::max_element(by_zone_, {}, by_surplus)->first;
    const std::string to = std::ranges::min_element(by_zone_, {}, by_surplus)->first;
    const double gives = surplus(from);
    const double lacks = -surplus(to);
    if (std::min(gives, lacks) < 0.5 || std::max(gives, lacks) < 1) return false;
    set_hint(**std::ranges::find_if(endpoints_, [&](const Endpoint* each) { return hint_of(*each) == from; }), to);
    --by_zone_[from];
    ++by_zone_[to];
    return true;
  }

  const ZoneCpu& cpu_;
  std::vector<Endpoint*> endpoints_;
  Saturating total_;
  std::map<std::string, int64_t> by_zone_;
};

}  // namespace

ZoneCpu zone_cpu(std::span<const std::shared_ptr<const Node>> nodes) {
  ZoneCpu out;
  for (const auto& node : nodes) {
    const auto capacity = capacity_of(*node);
    if (!capacity) continue;
    if (capacity->zone.empty() || capacity->cpu == 0) return {};
    out[capacity->zone] += capacity->cpu;
  }
  return out.size() < 2 ? ZoneCpu() : out;
}

bool same_capacity(const Node& a, const Node& b) { return capacity_of(a) == capacity_of(b); }

bool wants_topology_hints(const Service& service) {
  const auto& annotations = service.metadata.annotations;
  auto found = annotations.find(api::corev1::kAnnotationTopologyMode);
  if (found == annotations.end()) found = annotations.find(api::corev1::kDeprecatedAnnotationTopologyAwareHints);
  return found != annotations.end() && (found->second == "Auto" || found->second == "auto");
}

std::vector<HintNotice> add_hints(const Service& service, const ZoneCpu& cpu, const std::vector<SlicePointer>& present,
                                  std::vector<SliceGroup>& wanted, bool& by_annotation) {
  const bool had_hints = std::exchange(by_annotation, false);
  std::map<std::string, std::vector<Endpoint*>> ready;  // by family: each is allocated on its own
  for (SliceGroup& group : wanted) {
    for (Endpoint& endpoint : group.endpoints) {
      if (endpoint.conditions.ready.value_or(false)) ready[group.address_type].push_back(&endpoint);
    }
  }
  Hints before;
  for (const SlicePointer& slice : present) {
    for (const Endpoint& endpoint : slice->endpoints) {
      if (std::string zone = hint_of(endpoint); !zone.empty()) before.emplace(endpoint_identity(endpoint), zone);
    }
  }
  std::vector<HintNotice> notices;
  const auto notice = [&](bool enabled, std::string_view message, std::string_view family) {
    notices.push_back({enabled, fmt::format("{}, addressType: {}", message, family)});
  };
  const std::vector<std::string> families = families_of(service);
  if (wants_topology_hints(service)) {
    for (const std::string& family : families) {
      Allocation allocation(cpu, ready[family]);
      if (const std::string problem = allocation.problem(); !problem.empty()) {
        notice(false, problem, family);
        continue;
      }
      allocation.run(before);
      if (!std::exchange(by_annotation, true) && !had_hints) {
        notice(true, "Topology Aware Hints has been enabled", family);
      }
    }
    return notices;
  }
  if (had_hints) {
    for (const std::string& family : families) notice(false, "Topology Aware Hints has been disabled", family);
  }
  if (const auto& distribution = service.spec.traffic_distribution) {
    const bool same_node = *distribution == api::corev1::kServiceTrafficDistributionPreferSameNode;
    for (const auto& [family, endpoints] : ready) {
      for (Endpoint* endpoint : endpoints) {
        if (endpoint->zone) set_hint(*endpoint, *endpoint->zone);
        if (same_node && endpoint->node_name)
          endpoint->hints.ensure().for_nodes.emplace_back().name = *endpoint->node_name;
      }
    }
  }
  return notices;
}

}  // namespace trireme::controllers
