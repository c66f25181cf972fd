#include "apiserver/registry/service_allocator.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "api/legacy_ip.h"
#include "api/status_convert.h"
#include "api/types/networkingv1.h"
#include "api/validation/service.h"
#include "apiserver/registry/service_families.h"
#include "base/log.h"

namespace trireme::apiserver {

namespace {

using api::corev1::Service;

constexpr std::string_view kNone = "None";
constexpr Duration kRepairInterval = std::chrono::minutes(3);
constexpr int kRepairsUntilFreed = 3;

bool is_external_name(const Service& service) { return service.spec.type == api::corev1::kServiceTypeExternalName; }

bool is_headless(const Service& service) {
  return !service.spec.cluster_ips.empty() && service.spec.cluster_ips[0] == kNone;
}

/// May have node ports.
bool may_have_ports(const Service& service) {
  return service.spec.type == api::corev1::kServiceTypeNodePort ||
         service.spec.type == api::corev1::kServiceTypeLoadBalancer;
}

/// Gets node ports without asking.
bool wants_ports(const Service& service) {
  return service.spec.type == api::corev1::kServiceTypeNodePort ||
         (service.spec.type == api::corev1::kServiceTypeLoadBalancer &&
          service.spec.allocate_load_balancer_node_ports.value_or(true));
}

Status invalid(const Service& service, std::string_view field, const api::validation::BadValue& value,
               std::string_view why) {
  api::validation::ErrorList errors;
  errors.invalid(api::validation::Path(field), value, why);
  return api::invalid("", "Service", service.metadata.name, errors.take());
}

Status ip_refused(const Service& service, const std::string& asked, std::string_view why) {
  return invalid(service, "spec.clusterIPs", std::vector{asked},
                 fmt::format("failed to allocate IP {}: {}", asked, why));
}

/// The order in which the `count` addresses of a range are tried: from a random one on, and the lower part last, which
/// is left to services that ask for a certain address.
class SearchOrder {
 public:
  SearchOrder(uint32_t count, uint32_t random)
      : reserved_(count < 32 ? 0 : std::clamp((count + 2) / 16, uint32_t{16}, uint32_t{256})),
        upper_(count - reserved_),
        start_(random % upper_) {}
  uint32_t operator[](uint32_t i) const { return i < upper_ ? reserved_ + (start_ + i) % upper_ : i - upper_; }

 private:
  uint32_t reserved_, upper_, start_;
};

/// Of a larger range only the first 2^24 addresses are given out unasked.
uint32_t usable_count(const IpPrefix& range) {
  constexpr int kMostBits = 24;
  const uint32_t size = uint32_t{1} << std::min(range.address.bits() - range.length, kMostBits);
  return size - std::min<uint32_t>(size, range.address.is_ipv6() ? 1 : 2);
}

}  // namespace

ServiceAllocator::ServiceAllocator(std::shared_ptr<Caches> caches, std::vector<ServiceRange> ranges,
                                   uint16_t first_port, uint16_t last_port, api::RandomSource random, api::Level level)
    : caches_(std::move(caches)),
      ranges_(std::move(ranges)),
      first_port_(first_port),
      last_port_(last_port),
      random_(std::move(random)),
      level_(level) {
  const std::string folder = caches_->options().prefix + "/ranges/";
  for (const ServiceRange& range : ranges_) {
    families_.push_back(range.family());
    pools_.emplace_back(folder + (pools_.empty() ? "serviceips" : "secondaryserviceips"), range.to_string(),
                        range.count());
  }
  pools_.emplace_back(folder + "servicenodeports", fmt::format("{}-{}", first_port_, last_port_),
                      uint32_t{last_port_} - first_port_ + 1);
  lost_.resize(pools_.size());
}

Result<std::shared_ptr<ServiceAllocator>> ServiceAllocator::create(std::shared_ptr<Caches> caches,
                                                                   std::string_view cidrs, uint16_t first_port,
                                                                   uint16_t last_port, api::RandomSource random,
                                                                   api::Level level) {
  const size_t comma = cidrs.find(',');
  std::vector<ServiceRange> ranges(1);
  TRY_ASSIGN(ranges[0], ServiceRange::parse(cidrs.substr(0, comma)));
  if (comma != std::string_view::npos) {
    TRY_ASSIGN(ServiceRange second, ServiceRange::parse(cidrs.substr(comma + 1)));
    if (second.is_v6() == ranges[0].is_v6()) {
      return Status::bad_request(fmt::format("the service ranges \"{}\" are of one family", cidrs));
    }
    ranges.push_back(second);
  }
  if (first_port > last_port || first_port == 0) {
    return Status::bad_request(fmt::format("{}-{} is no range of node ports", first_port, last_port));
  }
  return std::shared_ptr<ServiceAllocator>(
      new ServiceAllocator(std::move(caches), std::move(ranges), first_port, last_port, std::move(random), level));
}

// The books.

void ServiceAllocator::add_ip(const std::string& address, Numbers& numbers) const {
  for (size_t i = 0; i < ranges_.size(); ++i) {
    if (const auto offset = ranges_[i].offset_of(address)) return numbers.push_back({i, *offset - 1});
  }
}

void ServiceAllocator::add_port(int32_t port, Numbers& numbers) const {
  if (port < first_port_ || port > last_port_) return;
  numbers.push_back({ranges_.size(), static_cast<uint32_t>(port - first_port_)});
}

ServiceAllocator::Numbers ServiceAllocator::numbers_of(const Service& service) const {
  Numbers numbers;
  for (const std::string& address : service.spec.cluster_ips) add_ip(address, numbers);
  if (service.spec.cluster_ips.empty()) add_ip(service.spec.cluster_ip, numbers);
  for (const auto& port : service.spec.ports) add_port(port.node_port, numbers);
  add_port(service.spec.health_check_node_port, numbers);
  return numbers;
}

Result<std::vector<std::set<uint32_t>>> ServiceAllocator::used_by_services() {
  std::vector<std::set<uint32_t>> used(pools_.size());
  TRY_ASSIGN(auto services, caches_->list<Service>());
  for (const auto& service : services) {
    for (const Number& each : numbers_of(*service)) used[each.pool].insert(each.number);
  }
  return used;
}

Status ServiceAllocator::load() {
  if (!loaded_) {
    if (shared()) TRY(read_pools());
    TRY(repair());
    loaded_ = true;
  } else if (shared() && caches_->options().clock->monotonic() - repaired_at_ >= kRepairInterval) {
    TRY(repair());
    if (addresses_) TRY(addresses_->repair());
  }
  return {};
}

Status ServiceAllocator::read_pools() {
  for (AllocationPool& pool : pools_) TRY(pool.read(*caches_->options().store));
  return {};
}

Status ServiceAllocator::repair() {
  repaired_at_ = caches_->options().clock->monotonic();
  for (;;) {
    TRY_ASSIGN(const auto used, used_by_services());
    Numbers missing;
    Numbers abandoned;
    for (size_t i = 0; i < pools_.size(); ++i) {
      for (const uint32_t number : used[i]) {
        if (pools_[i].take(number)) missing.push_back({i, number});
      }
      // What another server has just claimed has no service yet.
      std::map<uint32_t, int> lost;
      for (const uint32_t number : pools_[i].taken()) {
        if (used[i].contains(number)) continue;
        if (const int seen = lost_[i][number] + 1; seen < kRepairsUntilFreed) {
          lost[number] = seen;
        } else {
          abandoned.push_back({i, number});
        }
      }
      lost_[i] = std::move(lost);
    }
    const Status published = publish(missing);
    if (published.ok()) free(abandoned);
    if (!published.is(Reason::kConflict)) return published;
    TRY(read_pools());
  }
}

Status ServiceAllocator::publish(const Numbers& taken) {
  if (!shared()) return {};
  for (size_t i = 0; i < pools_.size(); ++i) {
    if (std::ranges::none_of(taken, [&](const Number& each) { return each.pool == i; })) continue;
    const Status written = pools_[i].write(*caches_->options().store);
    if (written.ok()) continue;
    Numbers before;  // which stand in the store by now
    std::ranges::copy_if(taken, std::back_inserter(before), [&](const Number& each) { return each.pool < i; });
    free(before);
    return written;
  }
  return {};
}

void ServiceAllocator::free(const Numbers& numbers) {
  for (size_t i = 0; i < pools_.size(); ++i) {
    const auto free_all = [&] {
      bool any = false;
      for (const Number& each : numbers) {
        if (each.pool != i || !pools_[i].is_taken(each.number)) continue;
        pools_[i].free(each.number);
        any = true;
      }
      return any;
    };
    while (free_all() && shared()) {
      Status written = pools_[i].write(*caches_->options().store);
      if (written.ok()) break;
      if (written.is(Reason::kConflict)) written = pools_[i].read(*caches_->options().store);
      if (written.ok()) continue;
      log::warning("Cannot release service IPs or node ports; they stay allocated for now", {{"error", written}});
      break;
    }
  }
}

bool ServiceAllocator::take_number(Number number, Claim& claim) {
  if (!pools_[number.pool].take(number.number)) return false;
  claim.taken_.push_back(number);
  return true;
}

// Addresses.

Status ServiceAllocator::take_ip(size_t index, Service& service, Claim& claim) {
  auto& ips = service.spec.cluster_ips;
  ips.resize(std::max(ips.size(), index + 1));
  if (addresses_ && !ips[index].empty()) return take_given_address(service, ips[index], claim);
  if (addresses_) {
    TRY_ASSIGN(ips[index],
               take_any_address(service, service.spec.ip_families[index] == api::corev1::kIPv6Protocol, claim));
    return {};
  }
  const auto pool =
      static_cast<size_t>(std::ranges::find(families_, service.spec.ip_families[index]) - families_.begin());
  const ServiceRange& range = ranges_.at(pool);
  const std::string& asked = ips[index];
  if (!asked.empty()) {
    auto refuse = [&](std::string_view why) { return ip_refused(service, asked, why); };
    const auto offset = range.offset_of(asked);
    if (!offset) {
      return refuse(fmt::format("the provided IP ({}) is not in the valid range. The range of valid IPs is {}", asked,
                                range.to_string()));
    }
    if (!take_number({pool, *offset - 1}, claim)) return refuse("provided IP is already allocated");
    return {};
  }
  const SearchOrder order(range.count(), random_());
  for (uint32_t i = 0; i < range.count(); ++i) {
    const uint32_t number = order[i];
    if (number == 0 || !take_number({pool, number}, claim)) continue;
    ips[index] = range.address(number + 1);
    return {};
  }
  return api::internal_error("failed to allocate a serviceIP: range is full");
}

Result<bool> ServiceAllocator::take_address(const IpAddress& address, const Service& service, Claim& claim) {
  TRY_ASSIGN(const bool allocated, addresses_->allocate(address, service, claim.dry_run_));
  if (!allocated || claim.dry_run_) return allocated;
  claim.taken_ips_.push_back(address.to_string());
  Numbers numbers;
  add_ip(address.to_string(), numbers);
  for (const Number& number : numbers) take_number(number, claim);
  return true;
}

Status ServiceAllocator::take_given_address(const Service& service, const std::string& asked, Claim& claim) {
  const IpAddress address = api::parse_legacy_ip(asked).value_or(IpAddress());
  TRY_ASSIGN(const std::vector<IpPrefix> ranges, addresses_->ranges());
  if (std::ranges::none_of(ranges, [&](const IpPrefix& range) { return is_usable(range, address); })) {
    return ip_refused(service, asked, "the provided network does not match the current range");
  }
  // A server of the previous release may have given the address to a service without creating an IPAddress.
  if (shared()) TRY(addresses_->repair());
  TRY_ASSIGN(const bool allocated, take_address(address, service, claim));
  return allocated ? Status() : ip_refused(service, asked, "provided IP is already allocated");
}

Result<std::string> ServiceAllocator::take_any_address(const Service& service, bool ipv6, Claim& claim) {
  TRY_ASSIGN(const std::vector<IpPrefix> ranges, addresses_->ranges());
  for (const IpPrefix& range : ranges) {
    const uint32_t count = usable_count(range);
    if (range.address.is_ipv6() != ipv6 || count == 0) continue;
    const SearchOrder order(count, random_());
    for (uint32_t i = 0; i < count; ++i) {
      const IpAddress address = range.address.plus(order[i] + 1);
      Numbers pooled;
      add_ip(address.to_string(), pooled);
      // The first address is that of default/kubernetes.
      if (!pooled.empty() && (pooled[0].number == 0 || pools_[pooled[0].pool].is_taken(pooled[0].number))) continue;
      // A look at the cache is cheaper than a write that fails.
      if (caches_->get<api::networkingv1::IPAddress>("", address.to_string()).ok()) continue;
      TRY_ASSIGN(const bool allocated, take_address(address, service, claim));
      if (allocated) return address.to_string();
    }
  }
  return api::internal_error("failed to allocate a serviceIP: range is full");
}

void ServiceAllocator::release_addresses(const std::vector<std::string>& addresses,
                                         const api::metav1::ObjectMeta& service) {
  if (!addresses_) return;
  for (const std::string& address : addresses) addresses_->release(address, service);
}

Status ServiceAllocator::repair_addresses() {
  const std::scoped_lock lock(mutex_);
  return addresses_ ? addresses_->repair() : Status();
}

std::vector<std::string> ServiceAllocator::default_ranges() const {
  std::vector<std::string> cidrs;
  cidrs.reserve(ranges_.size());
  for (const ServiceRange& range : ranges_) cidrs.push_back(range.to_string());
  return cidrs;
}

Status ServiceAllocator::take_ips(const Service* stored, Service& service, Claim& claim) {
  auto& spec = service.spec;
  if (keeps_preferred_families(stored, service)) return {};
  const auto take_from = [&](size_t first) -> Status {
    for (size_t i = first; i < spec.ip_families.size(); ++i) TRY(take_ip(i, service, claim));
    spec.cluster_ip = spec.cluster_ips.empty() ? "" : spec.cluster_ips.front();
    return {};
  };
  if (stored == nullptr || is_external_name(*stored)) {
    if (is_external_name(service) || is_headless(service)) return {};
    return take_from(0);
  }
  if (is_headless(*stored)) return {};
  const auto& before = stored->spec;
  const auto free_from = [&](size_t first) {
    for (size_t i = first; i < before.cluster_ips.size(); ++i) {
      add_ip(before.cluster_ips[i], claim.freed_);
      claim.freed_ips_.push_back(before.cluster_ips[i]);
    }
  };
  if (is_external_name(service)) {
    free_from(0);
    return {};
  }
  // Other changes of addresses are validation's to refuse.
  if (before.cluster_ips.size() == 1 && spec.ip_families.size() == 2) return take_from(1);
  if (before.cluster_ips.size() == 2 && spec.ip_families.size() == 1) free_from(1);
  return {};
}

// Ports. A number is one service's, whatever the protocol.

Result<int32_t> ServiceAllocator::any_port(Claim& claim) {
  // As with addresses: the lower part of the range is left to those who ask for a port.
  const uint32_t count = pools_.back().count();
  const uint32_t reserved = count > 16 ? std::clamp(count / 32, uint32_t{16}, uint32_t{128}) : 0;
  const uint32_t upper = count - reserved;
  const uint32_t start = random_() % upper;
  for (uint32_t i = 0; i < count; ++i) {
    const uint32_t number = i < upper ? reserved + (start + i) % upper : i - upper;
    if (take_number({ranges_.size(), number}, claim)) return first_port_ + static_cast<int32_t>(number);
  }
  return api::internal_error("failed to allocate a nodePort: range is full");
}

Status ServiceAllocator::take_port(size_t index, Service& service, Claim& claim) {
  int32_t& port = service.spec.ports[index].node_port;
  if (port == 0) {
    TRY_ASSIGN(port, any_port(claim));
    return {};
  }
  return take_given_port(port, claim, [&](std::string_view why) {
    return invalid(service, fmt::format("spec.ports[{}].nodePort", index), port, why);
  });
}

Status ServiceAllocator::take_ports_of_new(Service& service, Claim& claim) {
  // One port of several protocols shares a node port: the one that is asked for, wherever that stands.
  auto& ports = service.spec.ports;
  std::map<int32_t, int32_t> asked;
  for (const auto& port : ports) {
    if (port.node_port != 0) asked.emplace(port.port, port.node_port);
  }
  std::map<int32_t, int32_t> given;
  for (size_t i = 0; i < ports.size(); ++i) {
    auto& port = ports[i];
    if (port.node_port == 0 && !wants_ports(service)) continue;
    if (const auto known = given.find(port.port); known != given.end()) {
      if (port.node_port == 0) port.node_port = known->second;
      if (port.node_port != known->second) TRY(take_port(i, service, claim));
      continue;
    }
    if (const auto found = asked.find(port.port); found != asked.end()) port.node_port = found->second;
    TRY(take_port(i, service, claim));
    given[port.port] = port.node_port;
  }
  return {};
}

Status ServiceAllocator::take_ports(const Service* stored, Service& service, Claim& claim) {
  if (stored == nullptr) return may_have_ports(service) ? take_ports_of_new(service, claim) : Status();
  std::set<int32_t> held;
  for (const auto& port : stored->spec.ports) held.insert(port.node_port);
  std::set<int32_t> kept;
  if (may_have_ports(service)) {
    for (size_t i = 0; i < service.spec.ports.size(); ++i) {
      const int32_t& port = service.spec.ports[i].node_port;
      if (port == 0 && !wants_ports(service)) continue;
      const bool has = port != 0 && (held.contains(port) || kept.contains(port));
      if (!has) TRY(take_port(i, service, claim));
      kept.insert(port);
    }
  }
  for (const int32_t port : held) {
    if (!kept.contains(port)) add_port(port, claim.freed_);
  }
  return {};
}

Status ServiceAllocator::take_health_port(const Service* stored, Service& service, Claim& claim) {
  const int32_t before = stored != nullptr ? stored->spec.health_check_node_port : 0;
  const bool needed = stored != nullptr && api::validation::needs_health_check_port(*stored);
  int32_t& port = service.spec.health_check_node_port;
  if (api::validation::needs_health_check_port(service)) {
    // Another one instead is validation's to refuse.
    if (needed && before != 0) return {};
    if (port == 0) {
      TRY_ASSIGN(port, any_port(claim));
      return {};
    }
    return take_given_port(port, claim, [&](std::string_view why) {
      return api::internal_error(fmt::format("failed to allocate requested HealthCheck NodePort {}: {}", port, why));
    });
  }
  if (needed && before != 0) {
    add_port(before, claim.freed_);
    if (port == before) port = 0;
  }
  return {};
}

// Claims.

Status ServiceAllocator::take(const Service* stored, Service& service, Claim& claim) {
  // An address that an older level has accepted stays valid. The validation of the update judges a second one.
  const bool keeps_address = stored != nullptr && stored->spec.cluster_ip == service.spec.cluster_ip;
  api::validation::ErrorList errors(keeps_address ? api::Level{api::Level::kOldest} : level_);
  init_families(families_, stored, service, errors);
  if (!errors.empty()) return api::invalid("", "Service", service.metadata.name, errors.take());
  TRY(take_ips(stored, service, claim));
  TRY(take_ports(stored, service, claim));
  return take_health_port(stored, service, claim);
}

Status ServiceAllocator::take_given_port(int32_t port, Claim& claim, const PortError& error) {
  constexpr std::string_view kAllocated = "provided port is already allocated";
  if (port >= first_port_ && port <= last_port_) {
    return take_number({ranges_.size(), static_cast<uint32_t>(port - first_port_)}, claim) ? Status()
                                                                                           : error(kAllocated);
  }
  Status refusal = error(fmt::format("provided port is not in the valid range. The range of valid ports is {}-{}",
                                     first_port_, last_port_));
  if (!claim.dry_run_) return refusal;
  if (!claim.ports_out_of_range_.insert(port).second) return error(kAllocated);
  if (claim.refusal_.ok()) claim.refusal_ = std::move(refusal);
  return {};
}

Result<ServiceAllocator::Claim> ServiceAllocator::claim(const Service* stored, Service& service, bool dry_run) {
  std::scoped_lock lock(mutex_);
  TRY(load());
  const Service asked = service;
  for (bool fresh = !shared();; fresh = true) {
    Claim claim;
    claim.dry_run_ = dry_run;
    claim.service_.namespace_ = service.metadata.namespace_;
    claim.service_.name = service.metadata.name;
    Status taken = take(stored, service, claim);
    if (taken.ok()) taken = publish(claim.taken_);
    if (taken.ok()) {
      claim.owner_ = this;
      return claim;
    }
    // Nothing of it was published. The claim's destructor, which has no owner, leaves the pools alone.
    for (const Number& each : claim.taken_) pools_[each.pool].free(each.number);
    release_addresses(claim.taken_ips_, claim.service_);
    // Another server may have taken what was free here, or freed what was taken.
    if (fresh && !taken.is(Reason::kConflict)) return taken;
    TRY(read_pools());
    service = asked;
  }
}

void ServiceAllocator::release(const Service& service) {
  std::scoped_lock lock(mutex_);
  const Numbers numbers = numbers_of(service);
  // Another server may have allocated them since this one read the pools.
  const auto is_known = [&](const Number& each) { return pools_[each.pool].is_taken(each.number); };
  if (shared() && !std::ranges::all_of(numbers, is_known)) {
    if (const Status read = read_pools(); !read.ok())
      log::warning("Cannot release service IPs or node ports; they stay allocated for now", {{"error", read}});
  }
  free(numbers);
  release_addresses(service.spec.cluster_ips, service.metadata);
}

ServiceAllocator::Claim& ServiceAllocator::Claim::operator=(Claim&& other) noexcept {
  std::swap(owner_, other.owner_);
  taken_.swap(other.taken_);
  freed_.swap(other.freed_);
  taken_ips_.swap(other.taken_ips_);
  freed_ips_.swap(other.freed_ips_);
  std::swap(service_, other.service_);
  std::swap(dry_run_, other.dry_run_);
  std::swap(refusal_, other.refusal_);
  std::swap(ports_out_of_range_, other.ports_out_of_range_);
  return *this;
}

ServiceAllocator::Claim::~Claim() {
  if (owner_ == nullptr) return;
  std::scoped_lock lock(owner_->mutex_);
  owner_->free(taken_);
  owner_->release_addresses(taken_ips_, service_);
}

void ServiceAllocator::Claim::commit() {
  if (owner_ == nullptr) return;
  std::scoped_lock lock(owner_->mutex_);
  owner_->free(freed_);
  owner_->release_addresses(freed_ips_, service_);
  owner_ = nullptr;
}

}  // namespace trireme::apiserver
