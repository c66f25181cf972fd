#include "apiserver/watch/reencode.h"

#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/corev1.h"
#include "store/memory_store.h"

namespace trireme::apiserver {
namespace {

std::string service_without_defaults(const std::string& name) {
  api::corev1::Service service;
  service.metadata.name = name;
  service.spec.ports.emplace_back().port = 80;
  return api::encode_proto(service);
}

TEST(ReencodeTest, RewritesOldObjectsOnceAndKeepsWhatItCannotRead) {
  const auto clock = real_clock();
  const auto store = store::memory_store(clock);
  for (int i = 0; i < 150; ++i) {
    const std::string name = std::to_string(i);
    ASSERT_TRUE(store->put("/registry/services/specs/default/" + name, share(service_without_defaults(name)), 0).ok());
  }
  ASSERT_TRUE(store->put("/registry/pods/default/damaged", share("nonsense"), 0).ok());
  ASSERT_TRUE(mark_if_empty(*store).ok());

  std::stop_source stopped;
  stopped.request_stop();
  EXPECT_EQ(*reencode_objects(*store, *clock, stopped.get_token()), 100);
  EXPECT_EQ(*reencode_objects(*store, *clock, {}), 50);
  const auto stored = api::decode_proto<api::corev1::Service>(*store->get("/registry/services/specs/default/7")->value);
  EXPECT_EQ(stored->spec.ports[0].protocol, "TCP");
  EXPECT_EQ(*store->get("/registry/pods/default/damaged")->value, "nonsense");

  ASSERT_TRUE(store->put("/registry/services/specs/default/late", share(service_without_defaults("late")), 0).ok());
  EXPECT_EQ(*reencode_objects(*store, *clock, {}), 0);
}

}  // namespace
}  // namespace trireme::apiserver
