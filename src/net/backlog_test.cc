#include "net/backlog.h"

#include <gtest/gtest.h>

#include <atomic>
#include <list>

#include "base/descriptor.h"
#include "net/test_support.h"
#include "support/raw_listener.h"

namespace trireme::net {
namespace {

TEST(Backlog, OnlyACrowdedQueueShedsClientsThatHaveWaited) {
  const test::RawListener listener;
  std::list<RawClient> clients;
  for (int i = 0; i < 3; ++i) clients.emplace_back(listener.port());
  const Descriptor first(listener.accept());
  EXPECT_TRUE(should_shed(listener.descriptor(), first.get(), {.length = 0, .wait = Duration::zero()}));
  EXPECT_FALSE(should_shed(listener.descriptor(), first.get(), {.length = 2, .wait = Duration::zero()}));
  EXPECT_FALSE(should_shed(listener.descriptor(), first.get(), {.length = 0, .wait = std::chrono::hours(1)}));
}

TEST(Backlog, AServerSkipsClientsThatGaveUpInACrowdedQueue) {
  Event busy;
  Event released;
  std::atomic<uint32_t> served_in_vain = 0;
  FunctionHandler handler([&](const std::shared_ptr<Exchange>& exchange) {
    if (exchange->request().target == "/gone") ++served_in_vain;
    busy.set();
    released.wait();
    exchange->respond(200, {}, "done");
  });
  const auto server = start_server(handler, {.is_quick = [](const Request&) { return true; }});
  RawClient blocking(server->port());
  blocking.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  busy.wait();
  const uint32_t length = BacklogLimits().length;
  for (uint32_t i = 0; i < 2 * length; ++i) RawClient(server->port()).send("GET /gone HTTP/1.1\r\nHost: x\r\n\r\n");
  RawClient waiting(server->port());
  waiting.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  released.set();

  EXPECT_TRUE(waiting.read_until("done").starts_with("HTTP/1.1 200"));
  EXPECT_LE(served_in_vain, length);
}

}  // namespace
}  // namespace trireme::net
