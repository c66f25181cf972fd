#include "apiserver/streaming/forwarded_headers.h"

#include <gmock/gmock.h>

namespace trireme::apiserver {
namespace {

TEST(ForwardedHeaders, NoHeaderThatNamesAUserIsPassedOn) {
  const Options options{.identity_headers = {"x-forwarded-user"}, .identity_header_prefixes = {"x-claim-"}};
  const net::Request request{.headers = {{"X-Remote-User", "a"},
                                         {"x-remote-extra-k", "b"},
                                         {"X-FORWARDED-USER", "c"},
                                         {"X-Claim-Role", "d"},
                                         {"Impersonate-Group", "e"},
                                         {"Authorization", "f"},
                                         {"X-Other", "g"}}};
  std::vector<std::string> names;
  for (const auto& [name, value] : forwarded_headers(request, options)) names.push_back(name);
  EXPECT_THAT(names, testing::ElementsAre("X-Other", "X-Forwarded-Host", "X-Forwarded-Uri"));
}

}  // namespace
}  // namespace trireme::apiserver
