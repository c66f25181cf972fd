#include "apiserver/watch/object_index.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "api/types/corev1.h"
#include "apiserver/watch/resource_cache.h"
#include "integration/support/test_api_server.h"

namespace trireme::apiserver {
namespace {

std::vector<std::string> data_values(const api::Object& object) {
  std::vector<std::string> values;
  for (const auto& [key, value] : object.as<api::corev1::ConfigMap>()->data) values.push_back(value);
  return values;
}

class ObjectIndexHistory : public testing::TestWithParam<unsigned> {
 protected:
  void change_something() {
    const std::string name = fmt::format("m{}", random_() % 12);
    const std::string maps = "/api/v1/namespaces/default/configmaps";
    const std::string body = fmt::format(R"({{"metadata":{{"name":"{}"}},"data":{{"a":"{}","b":"{}"}}}})", name,
                                         random_() % kTerms, random_() % kTerms);
    if (random_() % 3 == 0) {
      server_.remove(maps + "/" + name);
    } else if (server_.post(maps, body).status == 409) {
      ASSERT_EQ(server_.put(maps + "/" + name, body).status, 200);
    }
  }

  /// Returns how many objects were found.
  size_t expect_same_as_scan() {
    size_t found = 0;
    for (unsigned each = 0; each < kTerms; ++each) {
      const std::string term = std::to_string(each);
      std::vector<CachedPointer> scanned = caches_->list(resource_).value_or({});
      std::erase_if(scanned,
                    [&](const auto& map) { return std::ranges::count(data_values(map->object()), term) == 0; });
      EXPECT_EQ(index_.find(term).value_or({}), scanned) << term;
      found += scanned.size();
    }
    return found;
  }

  static constexpr unsigned kTerms = 4;
  std::mt19937 random_{GetParam()};
  test::TestApiServer server_;
  const api::ResourceInfo& resource_ = api::resource_of<api::corev1::ConfigMap>();
  std::shared_ptr<Caches> caches_{std::shared_ptr<void>(), &server_.server().caches()};
  ObjectIndex index_{caches_, resource_, data_values};
};

TEST_P(ObjectIndexHistory, FindsWhatAScanFinds) {
  size_t found = 0;
  for (int step = 0; step < 600; ++step) {
    change_something();
    if (random_() % 50 == 0) caches_->forget(resource_);
    if (random_() % 4 == 0) found += expect_same_as_scan();
  }
  EXPECT_GT(found, 0U);
}

TEST_P(ObjectIndexHistory, CatchesUpWithChangesThatTheCacheHasForgotten) {
  change_something();
  expect_same_as_scan();
  const auto cache = caches_->of(resource_).value_or(nullptr);
  const store::Revision indexed = cache->latest().revision;
  // Replacing a large object soon exceeds the bytes of changes that the cache keeps.
  const std::string maps = "/api/v1/namespaces/default/configmaps";
  const auto large = [](int version) {
    return fmt::format(R"({{"metadata":{{"name":"large"}},"data":{{"a":"{}{}"}}}})", std::string(1'000'000, 'x'),
                       version);
  };
  ASSERT_EQ(server_.post(maps, large(0)).status, 201);
  for (int version = 1; version < 500 && cache->since(indexed).changes; ++version) {
    change_something();
    ASSERT_EQ(server_.put(maps + "/large", large(version)).status, 200);
  }
  ASSERT_FALSE(cache->since(indexed).changes);
  EXPECT_GT(expect_same_as_scan(), 0U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ObjectIndexHistory, testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace trireme::apiserver
