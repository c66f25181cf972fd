#include "apiserver/authn/oidc_keys.h"

#include <gtest/gtest.h>

#include <semaphore>

#include "support/virtual_clock.h"

namespace trireme::apiserver::authn {
namespace {

TEST(ProviderKeyCache, KnownKeysAreAvailableWhileTheProviderHangs) {
  const auto clock = std::make_shared<test::VirtualClock>();
  std::counting_semaphore<> asked(0), may_answer(1);
  int fetches = 0;
  ProviderKeyCache cache(
      "https://id.example.com",
      [&](const std::stop_token&) -> Result<ProviderKeys> {
        asked.release();
        may_answer.acquire();
        if (++fetches > 1) return Status::timeout("no answer");
        return ProviderKeys{{"first", "PEM"}};
      },
      clock);
  EXPECT_EQ(cache.refreshed()->size(), 1U);
  asked.acquire();
  EXPECT_EQ(cache.refreshed()->size(), 1U);
  EXPECT_EQ(fetches, 1) << "tokens of unknown keys must not flood the provider";

  clock->advance(std::chrono::seconds(11));
  const std::jthread unknown_key([&] { EXPECT_EQ(cache.refreshed()->size(), 1U); });
  asked.acquire();
  EXPECT_EQ(cache.known()->at(0).id, "first");
  may_answer.release();
}

}  // namespace
}  // namespace trireme::apiserver::authn
