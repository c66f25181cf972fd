#include "apiserver/registry/service_allocator.h"

#include <gtest/gtest.h>

#include <array>
#include <set>
#include <thread>

#include "apiserver/registry/allocation_pool.h"
#include "base/virtual_clock.h"
#include "store/memory_store.h"

namespace trireme::apiserver {
namespace {

using api::corev1::Service;

/// The node port that a new service gets.
int32_t next_port(ServiceAllocator& allocator) {
  Service service;
  service.metadata.name = "s";
  service.spec.type = api::corev1::kServiceTypeNodePort;
  service.spec.ports.emplace_back().port = 80;
  service.spec.ports[0].protocol = "TCP";
  auto claim = allocator.claim(nullptr, service);
  EXPECT_TRUE(claim.ok()) << claim.status().to_string();
  if (!claim.ok()) return 0;
  claim->commit();
  return service.spec.ports[0].node_port;
}

std::shared_ptr<ServiceAllocator> allocator_of_ports(uint16_t first, uint16_t last) {
  auto clock = std::make_shared<VirtualClock>();
  auto caches = std::make_shared<Caches>(CachesOptions{.store = store::memory_store(clock), .clock = clock});
  auto allocator = ServiceAllocator::create(caches, "10.96.0.0/16", first, last, api::system_random);
  EXPECT_TRUE(allocator.ok()) << allocator.status().to_string();
  return std::move(*allocator);
}

TEST(ServiceAllocatorTest, ADryRunRefusesPortsOutOfRangeLast) {
  const auto allocator = allocator_of_ports(30000, 30039);
  Service service;
  service.spec.type = api::corev1::kServiceTypeNodePort;
  service.spec.ports.emplace_back().node_port = 80;
  EXPECT_FALSE(allocator->claim(nullptr, service).ok());
  const auto claim = allocator->claim(nullptr, service, /*dry_run=*/true);
  ASSERT_TRUE(claim.ok()) << claim.status().to_string();
  EXPECT_TRUE(claim->refusal().is(Reason::kInvalid)) << claim->refusal().to_string();
}

TEST(ServiceAllocatorTest, RepeatedPortsAreValidationsToRefuse) {
  const auto allocator = allocator_of_ports(30000, 30039);
  Service service;
  service.spec.type = api::corev1::kServiceTypeNodePort;
  for (const int32_t node_port : {0, 30001, 0}) {
    auto& port = service.spec.ports.emplace_back();
    port.port = 80;
    port.protocol = "TCP";
    port.node_port = node_port;
  }
  const auto claim = allocator->claim(nullptr, service);
  ASSERT_TRUE(claim.ok()) << claim.status().to_string();
  for (const auto& port : service.spec.ports) EXPECT_EQ(port.node_port, 30001);
}

TEST(ServiceAllocatorTest, LeavesTheLowestNodePortsToThoseWhoAskForThem) {
  const auto allocator = allocator_of_ports(30000, 30039);
  for (int i = 0; i < 24; ++i) EXPECT_GE(next_port(*allocator), 30016);
  // Until nothing else is left.
  for (int i = 0; i < 16; ++i) EXPECT_EQ(next_port(*allocator), 30000 + i);
}

/// One API server's allocator over a store that others write, too.
std::shared_ptr<ServiceAllocator> shared_allocator(const std::shared_ptr<store::Store>& store,
                                                   const std::shared_ptr<VirtualClock>& clock) {
  auto caches = std::make_shared<Caches>(CachesOptions{.store = store, .clock = clock, .sole_writer = false});
  return *ServiceAllocator::create(caches, "10.96.0.0/20", 30000, 30999, api::system_random);
}

Service with_ip(std::string ip) {
  Service service;
  service.metadata.name = "s";
  service.spec.cluster_ip = ip;
  if (!ip.empty()) service.spec.cluster_ips = {std::move(ip)};
  return service;
}

TEST(ServiceAllocatorTest, SeveralServersNeverGiveOneNumberTwice) {
  auto clock = std::make_shared<VirtualClock>();
  const std::shared_ptr<store::Store> store = store::memory_store(clock);
  std::array<std::vector<int32_t>, 2> ports;
  std::array<std::vector<std::string>, 2> addresses;
  {
    std::vector<std::jthread> servers;
    for (size_t server = 0; server < 2; ++server) {
      servers.emplace_back([&, server] {
        const auto allocator = shared_allocator(store, clock);
        for (int i = 0; i < 100; ++i) {
          ports[server].push_back(next_port(*allocator));
          Service service = with_ip("");
          auto claim = allocator->claim(nullptr, service);
          ASSERT_TRUE(claim.ok()) << claim.status().to_string();
          addresses[server].push_back(service.spec.cluster_ip);
          claim->commit();
          if (i % 2 == 0) allocator->release(service);
        }
      });
    }
  }
  std::set<int32_t> distinct(ports[0].begin(), ports[0].end());
  distinct.insert(ports[1].begin(), ports[1].end());
  EXPECT_EQ(distinct.size(), 200u);
  // What is still held: every second address of each.
  std::set<std::string> held;
  for (const auto& each : addresses) {
    for (size_t i = 1; i < each.size(); i += 2) EXPECT_TRUE(held.insert(each[i]).second) << each[i];
  }
}

TEST(ServiceAllocatorTest, WhatOneServerFreesAnotherMayTake) {
  auto clock = std::make_shared<VirtualClock>();
  const std::shared_ptr<store::Store> store = store::memory_store(clock);
  const auto first = shared_allocator(store, clock);
  const auto second = shared_allocator(store, clock);
  Service service = with_ip("10.96.0.9");
  auto claim = first->claim(nullptr, service);
  ASSERT_TRUE(claim.ok()) << claim.status().to_string();
  claim->commit();
  EXPECT_TRUE(second->claim(nullptr, service).status().is(Reason::kInvalid));
  first->release(service);
  EXPECT_TRUE(second->claim(nullptr, service).ok());
}

TEST(ServiceAllocatorTest, AServerFreesWhatAnotherAllocatedSinceItLastLooked) {
  auto clock = std::make_shared<VirtualClock>();
  const std::shared_ptr<store::Store> store = store::memory_store(clock);
  const auto first = shared_allocator(store, clock);
  const auto second = shared_allocator(store, clock);
  next_port(*second);
  Service service = with_ip("10.96.0.77");
  for (int round = 0; round < 2; ++round) {
    auto claim = first->claim(nullptr, service);
    ASSERT_TRUE(claim.ok()) << claim.status().to_string();
    claim->commit();
    second->release(service);
  }
}

TEST(ServiceAllocatorTest, NumbersWithoutAServiceAreFreedAfterAWhile) {
  auto clock = std::make_shared<VirtualClock>();
  const std::shared_ptr<store::Store> store = store::memory_store(clock);
  const auto allocator = shared_allocator(store, clock);
  Service abandoned = with_ip("10.96.0.9");
  auto claim = allocator->claim(nullptr, abandoned);
  ASSERT_TRUE(claim.ok()) << claim.status().to_string();
  claim->commit();  // its server ends before it writes the service
  const auto is_free = [&] {
    Service other = with_ip("10.96.0.9");
    return allocator->claim(nullptr, other).ok();
  };
  EXPECT_FALSE(is_free());
  for (int i = 0; i < 3; ++i) {
    clock->advance(std::chrono::minutes(3));
    Service any = with_ip("");
    EXPECT_TRUE(allocator->claim(nullptr, any).ok());
  }
  EXPECT_TRUE(is_free());
}

TEST(AllocationPoolTest, StoresWhatUpstreamStores) {
  const auto store = store::memory_store(std::make_shared<VirtualClock>());
  AllocationPool pool("/registry/ranges/servicenodeports", "30000-32767", 2768);
  EXPECT_TRUE(pool.take(1));
  EXPECT_TRUE(pool.take(10));
  EXPECT_FALSE(pool.take(10));
  ASSERT_TRUE(pool.write(*store).ok());
  // As kube-apiserver 1.32 wrote it, but for the numbers taken.
  const std::string expected(
      "k8s\0\n\x15\n\x02v1\x12\x0fRangeAllocation\x12\x23\n\x10\n\0\x12\0\x1a\0\"\0*\0"
      "2\0"
      "8\0"
      "B\0\x12\x0b"
      "30000-32767\x1a\x02\x04\x02\x1a\0\"\0",
      68);
  EXPECT_EQ(*store->get("/registry/ranges/servicenodeports")->value, expected);
  AllocationPool other("/registry/ranges/servicenodeports", "30000-32767", 2768);
  ASSERT_TRUE(other.read(*store).ok());
  EXPECT_EQ(other.taken(), (std::vector<uint32_t>{1, 10}));
  ASSERT_TRUE(other.write(*store).ok());
  EXPECT_TRUE(pool.write(*store).is(Reason::kConflict));
}

}  // namespace
}  // namespace trireme::apiserver
