#include "operations/restore/volume_orders.h"

#include <gtest/gtest.h>

#include <functional>

#include "api/yaml.h"
#include "offsite/record.h"
#include "support/in_process_api.h"

namespace trireme::operations {
namespace {

/// Calls a function after the first answer, before the client gets it.
class InterruptedTransport final : public net::Transport {
 public:
  InterruptedTransport(apiserver::ApiServer& server, std::function<void()> interrupt)
      : inner_(net::in_process_transport(server, {})), interrupt_(std::move(interrupt)) {}

  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    Result<net::Response> response = inner_->round_trip(request, std::move(stop));
    if (const auto interrupt = std::exchange(interrupt_, nullptr)) interrupt();
    return response;
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    return inner_->open(request, std::move(stop));
  }

 private:
  const std::unique_ptr<net::Transport> inner_;
  std::function<void()> interrupt_;
};

TEST(AwaitRestores, ReportsAFailureThatIsRecordedBetweenItsReads) {
  const auto server = test::start_api_server();
  client::Client admin(test::connect(*server));
  const std::string volume = api::to_json(api::parse_yaml(R"(
metadata: {name: pv, annotations: {pv.kubernetes.io/provisioned-by: trireme.io/local-path, local-path.trireme.io/node: a}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: shop, name: data}
  local: {path: /volumes/data}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: k, operator: Exists}]}]}})")
                                              .value());
  ASSERT_TRUE(admin.create(api::decode_json<api::corev1::PersistentVolume>(volume).value()).ok());
  const auto order = offsite::RestoreOrder::make(offsite::RestoreOrder::Mode::kReplace, "pv", {}, real_clock()->now());
  ASSERT_TRUE(offsite::order_restore(admin, "pv", order).ok());

  const auto transport = std::make_shared<InterruptedTransport>(*server, [&] {
    offsite::Entry entry;
    entry.restore = {.id = order.id, .error = "the disk is full"};
    EXPECT_TRUE(offsite::write_key(admin, offsite::key_of_volume("pv"), entry.json()).ok());
    EXPECT_TRUE(offsite::order_restore(admin, "pv", std::nullopt).ok());
  });
  const client::Client command(std::make_shared<client::RawClient>(transport, "test"));
  EXPECT_EQ(await_restores(command, {"pv"}, *real_clock()).message(), "1 of the volumes could not be restored");
  server->begin_shutdown();
}

}  // namespace
}  // namespace trireme::operations
