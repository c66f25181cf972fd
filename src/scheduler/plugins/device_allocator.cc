#include "scheduler/plugins/device_allocator.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "api/node_matching.h"
#include "api/validation/equal.h"
#include "cel/devices.h"

namespace trireme::scheduler::plugins {
namespace {

namespace dra = api::resourcev1;

/// Of the search on one node. Constraints can make the number of combinations exponential.
constexpr int kMaxSearchSteps = 200'000;
constexpr size_t kMaxSelectorsPerSlice = 64;

bool is_reachable(const dra::ResourceSliceSpec& slice, const api::corev1::Node& node) {
  if (slice.node_name) return *slice.node_name == node.metadata.name;
  return slice.node_selector ? api::matches_selector(*slice.node_selector, node) : slice.all_nodes.value_or(false);
}

/// `name` has a domain; a driver may leave its own out.
const dra::DeviceAttribute* find_attribute(const dra::Device& device, const std::string& driver,
                                           std::string_view name) {
  auto found = device.attributes.find(name);
  if (found == device.attributes.end() && name.starts_with(driver + "/"))
    found = device.attributes.find(name.substr(driver.size() + 1));
  return found == device.attributes.end() ? nullptr : &found->second;
}

/// Whether a list of requests, which is empty for all, includes an alternative or its request.
bool includes(const std::vector<std::string>& requests, const std::string& request, const std::string& option) {
  return requests.empty() || std::ranges::count(requests, request) > 0 || std::ranges::count(requests, option) > 0;
}

void add_requirements(const std::vector<api::corev1::NodeSelectorRequirement>& more,
                      std::vector<api::corev1::NodeSelectorRequirement>& all) {
  for (const auto& requirement : more) {
    const auto same = [&](const auto& each) { return api::validation::semantic_equal(each, requirement); };
    if (std::ranges::none_of(all, same)) all.push_back(requirement);
  }
}

/// The nodes that can reach all of the slices; nothing when every node can.
Box<api::corev1::NodeSelector> nodes_reaching(const std::vector<const dra::ResourceSlice*>& slices) {
  api::corev1::NodeSelectorTerm term;
  for (const dra::ResourceSlice* slice : slices) {
    if (slice->spec.node_name) {
      term = {};
      auto& name = term.match_fields.emplace_back();
      name.key = "metadata.name";
      name.operator_ = api::corev1::kNodeSelectorOpIn;
      name.values = {*slice->spec.node_name};
      break;
    }
    if (!slice->spec.node_selector) continue;
    for (const auto& own : slice->spec.node_selector->node_selector_terms) {
      add_requirements(own.match_fields, term.match_fields);
      add_requirements(own.match_expressions, term.match_expressions);
    }
  }
  Box<api::corev1::NodeSelector> selector;
  if (!term.match_fields.empty() || !term.match_expressions.empty())
    selector.emplace().node_selector_terms = {std::move(term)};
  return selector;
}

void add_configuration(dra::AllocationResult& result, std::string_view source, std::vector<std::string> requests,
                       const dra::DeviceConfiguration& config) {
  auto& added = result.devices.config.emplace_back();
  added.source = source;
  added.requests = std::move(requests);
  added.device_configuration = config;
}

SelectorCache::Matches evaluate_selector(const dra::ResourceSliceSpec& slice, const std::string& expression) {
  const auto selector = cel::DeviceSelector::compile(expression);
  if (!selector.ok()) return selector.status().with_context("CEL compile error");
  std::vector<Result<bool>> matches;
  for (const dra::Device& device : slice.devices) {
    const auto matched = selector->matches(slice.driver, device);
    matches.push_back(matched.ok() ? matched : matched.status().with_context("CEL runtime error"));
  }
  return matches;
}

}  // namespace

const SelectorCache::Matches& SelectorCache::matches(const ResourceSlicePointer& slice, const std::string& expression) {
  auto& of_slice = known_[slice];
  if (const auto found = of_slice.find(expression); found != of_slice.end()) return found->second;
  if (of_slice.size() >= kMaxSelectorsPerSlice) of_slice.clear();
  return of_slice.emplace(expression, evaluate_selector(slice->spec, expression)).first->second;
}

void SelectorCache::keep(const std::vector<ResourceSlicePointer>& slices) {
  const std::set<ResourceSlicePointer> current(slices.begin(), slices.end());
  std::erase_if(known_, [&](const auto& entry) { return !current.contains(entry.first); });
}

/// A depth-first search over requests, their alternatives, and the combinations of devices for each.
class DeviceAllocator::Search {
 public:
  Search(const DeviceAllocator& allocator, const api::corev1::Node& node) : allocator_(allocator), node_(node) {}

  bool fill(size_t request) {
    if (request == allocator_.requests_.size()) return true;
    for (const Option& option : allocator_.requests_[request].options) {
      std::vector<const Candidate*> candidates;
      for (const std::string& node : {node_.metadata.name, std::string()}) {
        const auto found = option.by_node.find(node);
        if (found == option.by_node.end()) continue;
        for (const Candidate& each : found->second) {
          if (is_reachable(each.slice->spec, node_)) candidates.push_back(&each);
        }
      }
      if (option.count == 0 && (candidates.empty() || misses_slices())) continue;
      const size_t count = option.count == 0 ? candidates.size() : static_cast<size_t>(option.count);
      if (choose(request, option, candidates, count)) return true;
    }
    return false;
  }

  bool gave_up() const { return steps_ > kMaxSearchSteps; }

  dra::AllocationResult result_of(size_t claim) const {
    dra::AllocationResult result;
    std::vector<const dra::ResourceSlice*> slices;
    std::vector<const Choice*> firsts;  // one for each request
    for (const Choice& choice : chosen_) {
      if (choice.request->claim != claim) continue;
      auto& device = result.devices.results.emplace_back();
      device.request = choice.option->name;
      device.driver = choice.candidate->slice->spec.driver;
      device.pool = choice.candidate->slice->spec.pool.name;
      device.device = choice.candidate->device->name;
      if (choice.option->admin) device.admin_access = true;
      slices.push_back(choice.candidate->slice);
      if (firsts.empty() || firsts.back()->option != choice.option) firsts.push_back(&choice);
    }
    std::set<DeviceClassPointer> configured;
    for (const Choice* first : firsts) {
      const DeviceClassPointer& device_class = first->option->device_class;
      if (!configured.insert(device_class).second) continue;
      std::vector<std::string> requests;
      for (const Choice* each : firsts) {
        if (each->option->device_class == device_class) requests.push_back(each->option->name);
      }
      for (const auto& config : device_class->spec.config)
        add_configuration(result, dra::kAllocationConfigSourceClass, requests, config.device_configuration);
    }
    for (const auto& config : allocator_.inputs_.claims[claim]->spec.devices.config) {
      const auto applies = [&](const Choice* each) {
        return includes(config.requests, each->request->name, each->option->name);
      };
      if (config.requests.empty() || std::ranges::any_of(firsts, applies)) {
        add_configuration(result, dra::kAllocationConfigSourceClaim, config.requests, config.device_configuration);
      }
    }
    result.node_selector = nodes_reaching(slices);
    return result;
  }

 private:
  struct Choice {
    const Request* request;
    const Option* option;
    const Candidate* candidate;
  };

  /// "All devices" is not known while a pool of this node is incomplete.
  bool misses_slices() const {
    return std::ranges::any_of(allocator_.incomplete_,
                               [&](const auto& slice) { return is_reachable(slice->spec, node_); });
  }

  /// Takes `count` of `candidates`, then fills the next request.
  bool choose(size_t request, const Option& option, std::span<const Candidate* const> candidates, size_t count) {
    if (count == 0) return fill(request + 1);
    for (size_t i = 0; i + count <= candidates.size() && ++steps_ <= kMaxSearchSteps; ++i) {
      const Choice choice{&allocator_.requests_[request], &option, candidates[i]};
      if (!is_possible(choice)) continue;
      chosen_.push_back(choice);
      if (choose(request, option, candidates.subspan(i + 1), count - 1)) return true;
      chosen_.pop_back();
    }
    return false;
  }

  bool is_possible(const Choice& choice) const {
    const size_t claim = choice.request->claim;
    // Administrative access shares devices with other claims.
    if (choice.candidate->in_use && !choice.option->admin) return false;
    int64_t of_claim = 0;
    for (const Choice& other : chosen_) {
      const bool same_claim = other.request->claim == claim;
      const bool exclusive = same_claim || (!other.option->admin && !choice.option->admin);
      if (exclusive && other.candidate->device == choice.candidate->device) return false;
      of_claim += same_claim ? 1 : 0;
    }
    return of_claim < dra::kAllocationResultsMaxSize &&
           std::ranges::all_of(allocator_.inputs_.claims[claim]->spec.devices.constraints,
                               [&](const auto& each) { return meets(choice, each); });
  }

  bool meets(const Choice& choice, const dra::DeviceConstraint& constraint) const {
    const auto is_bound = [&](const Choice& each) {
      return each.request->claim == choice.request->claim &&
             includes(constraint.requests, each.request->name, each.option->name);
    };
    const auto attribute_of = [&](const Choice& each) {
      return find_attribute(*each.candidate->device, each.candidate->slice->spec.driver,
                            constraint.match_attribute.value_or(""));
    };
    if (!is_bound(choice)) return true;
    const dra::DeviceAttribute* own = attribute_of(choice);
    const auto first = std::ranges::find_if(chosen_, is_bound);
    return own != nullptr && (first == chosen_.end() || api::validation::semantic_equal(*own, *attribute_of(*first)));
  }

  const DeviceAllocator& allocator_;
  const api::corev1::Node& node_;
  std::vector<Choice> chosen_;
  int steps_ = 0;
};

template <typename Wanted>
Status DeviceAllocator::add_option(const Wanted& wanted, std::string name, bool admin, SelectorCache& selectors) {
  Request& request = requests_.back();
  const api::metav1::ObjectMeta& claim = inputs_.claims[request.claim]->metadata;
  Option& option = request.options.emplace_back();
  option.name = std::move(name);
  option.device_class = inputs_.classes.at(wanted.device_class_name);
  option.count = wanted.count;
  option.admin = admin;
  for (const ResourceSlicePointer& slice : inputs_.slices) {
    const auto& spec = slice->spec;
    std::vector<bool> matching(spec.devices.size(), true);
    // A claim's selectors may rely on the class': their failures count only for devices that the class has selected.
    const auto narrow = [&](const std::vector<dra::DeviceSelector>& list, const auto& owner) -> Status {
      for (size_t i = 0; i < list.size() && std::ranges::count(matching, true) > 0; ++i) {
        const auto& matched = selectors.matches(slice, list[i].cel ? list[i].cel->expression : "");
        if (!matched.ok()) return matched.status().with_context(fmt::format("{}: selector #{}", owner(), i));
        for (size_t d = 0; d < matching.size(); ++d) {
          if (!matching[d]) continue;
          if (!(*matched)[d].ok())
            return (*matched)[d].status().with_context(fmt::format("{}: selector #{}", owner(), i));
          matching[d] = *(*matched)[d];
        }
      }
      return {};
    };
    TRY(narrow(option.device_class->spec.selectors, [&] { return "class " + wanted.device_class_name; }));
    TRY(narrow(wanted.selectors, [&] { return fmt::format("claim {}/{}", claim.namespace_, claim.name); }));
    for (size_t d = 0; d < matching.size(); ++d) {
      if (!matching[d]) continue;
      const bool in_use = inputs_.in_use.contains({spec.driver, spec.pool.name, spec.devices[d].name});
      option.by_node[spec.node_name.value_or("")].push_back({slice.get(), &spec.devices[d], in_use});
    }
  }
  return {};
}

Result<DeviceAllocator> DeviceAllocator::create(Inputs inputs, SelectorCache& selectors) {
  selectors.keep(inputs.slices);
  std::map<std::pair<std::string, std::string>, std::vector<ResourceSlicePointer>> pools;
  for (ResourceSlicePointer& slice : std::exchange(inputs.slices, {})) {
    auto& pool = pools[{slice->spec.driver, slice->spec.pool.name}];
    if (!pool.empty() && pool[0]->spec.pool.generation < slice->spec.pool.generation) pool.clear();
    if (pool.empty() || pool[0]->spec.pool.generation == slice->spec.pool.generation) pool.push_back(std::move(slice));
  }
  DeviceAllocator allocator;
  for (const auto& [name, pool] : pools) {
    std::set<std::string_view> devices;
    bool unique = true;
    for (const ResourceSlicePointer& slice : pool) {
      for (const dra::Device& device : slice->spec.devices) unique = devices.insert(device.name).second && unique;
    }
    // A pool that names a device twice could give it to two claims.
    if (unique) inputs.slices.insert(inputs.slices.end(), pool.begin(), pool.end());
    if (unique && std::ssize(pool) == pool[0]->spec.pool.resource_slice_count) continue;
    allocator.incomplete_.insert(allocator.incomplete_.end(), pool.begin(), pool.end());
  }
  allocator.inputs_ = std::move(inputs);
  for (size_t claim = 0; claim < allocator.inputs_.claims.size(); ++claim) {
    for (const dra::DeviceRequest& request : allocator.inputs_.claims[claim]->spec.devices.requests) {
      allocator.requests_.push_back({claim, request.name, {}});
      if (const auto& exact = request.exactly)
        TRY(allocator.add_option(*exact, request.name, exact->admin_access.value_or(false), selectors));
      for (const auto& alternative : request.first_available) {
        TRY(allocator.add_option(alternative, fmt::format("{}/{}", request.name, alternative.name), false, selectors));
      }
    }
  }
  return allocator;
}

Result<std::vector<dra::AllocationResult>> DeviceAllocator::allocate(const api::corev1::Node& node) const {
  Search search(*this, node);
  if (!search.fill(0)) {
    return search.gave_up() ? Status::timeout("timed out trying to allocate devices")
                            : Status(Reason::kConflict, "cannot allocate all claims");
  }
  std::vector<dra::AllocationResult> results;
  results.reserve(inputs_.claims.size());
  for (size_t claim = 0; claim < inputs_.claims.size(); ++claim) results.push_back(search.result_of(claim));
  return results;
}

}  // namespace trireme::scheduler::plugins
