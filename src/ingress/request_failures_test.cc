#include "ingress/request_failures.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>
#include <fstream>

namespace trireme::ingress {
namespace {

constexpr time_t kLogTime = 1'800'000'000;

/// "SUBJECT TARGET REASON COUNT" for each failure in a log.
std::vector<std::string> failures_in(const std::string& log) {
  const std::string folder = fmt::format("{}request-failures-{}", ::testing::TempDir(), ::getpid());
  std::filesystem::create_directory(folder);
  std::ofstream(folder + "/error.log") << log;
  const api::Value failures = request_failures(folder, kLogTime + 1);
  std::filesystem::remove_all(folder);
  std::vector<std::string> lines;
  for (const api::Value& each : failures.as_array())
    lines.push_back(fmt::format("{} {} {} {}", each.text_at({"subject"}), each.text_at({"target"}),
                                each.text_at({"reason"}), each.find("count")->as_int()));
  return lines;
}

TEST(RequestFailures, CountAnswers5xxByTheBackendThatGaveThem) {
  EXPECT_THAT(
      failures_in(
          R"(1800000000.001 answered 500 server "a.test" upstream "10.0.0.1:80" header "0.004" host "a.test" "/cart?token=private"
1800000000.002 answered 500 server "a.test" upstream "10.0.0.2:80, 10.0.0.1:80" header "-, 0.004" host "a.test" "/cart"
1800000000.003 answered 502 server "a.test" upstream "10.0.0.2:80" header "-" host "a.test" "/"
1800000000.004 answered 500 server "a.test" upstream "-" header "-" host "a.test" "/guarded"
1800000000.005 answered 503 server "_" upstream "-" header "-" host "chosen.test" "/"
1799999000.000 answered 500 server "a.test" upstream "10.0.0.3:80" header "0.004" host "a.test" "/old"
)"),
      ::testing::ElementsAre("10.0.0.1:80 a.test/cart the program has answered 500 2",
                             "a.test a.test/guarded the ingress itself has answered 500 1"));
}

TEST(RequestFailures, LargeBodiesOfOneHostDisplaceNoOtherHost) {
  std::tm local{};
  char time[32];
  ASSERT_GT(std::strftime(time, sizeof(time), "%Y/%m/%d %T", ::localtime_r(&kLogTime, &local)), 0U);
  const auto too_large = [&](std::string_view server, const std::string& host, int path) {
    return fmt::format(
        R"({} [error] 7#7: *1 client intended to send too large body: 2000000 bytes, client: 10.9.9.9, server: {}, request: "POST /{} HTTP/1.1", host: "{}")"
        "\n",
        time, server, path, host);
  };
  std::string log = too_large("quiet.test", "quiet.test", 0);
  for (int i = 0; i < 300; ++i)
    log += too_large("loud.test", "loud.test", i) + too_large("_", fmt::format("chosen{}.test", i), 0);
  const std::vector<std::string> failures = failures_in(log);
  ASSERT_EQ(failures.size(), 9U);
  EXPECT_EQ(failures.back(), "quiet.test quiet.test/0 client intended to send too large body 1");
}

}  // namespace
}  // namespace trireme::ingress
