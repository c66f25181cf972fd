#include "cluster/proxy_variables.h"

#include <gtest/gtest.h>

namespace trireme::cluster {
namespace {

TEST(ProxyVariables, AreOnlyThoseOfProxiesAndAuthoritiesWithAValue) {
  EXPECT_EQ(proxy_among({"PATH=/bin", "https_proxy=a=b", "HTTP_PROXY=", "NO_PROXY", "A B_PROXY=c", "SSL_CERT_DIR=/ca"}),
            (ProxyVariables{{"https_proxy", "a=b"}, {"SSL_CERT_DIR", "/ca"}}));
  EXPECT_TRUE(names_proxy({{"all_proxy", "a"}}));
  EXPECT_FALSE(names_proxy({{"NO_PROXY", "a"}, {"SSL_CERT_DIR", "/ca"}}));
}

// The boot units of earlier releases give this file to systemd.
TEST(ProxyFile, HasTheFormatOfAnEnvironmentFile) {
  const ProxyVariables variables = {{"NO_PROXY", "a,\nb"}, {"https_proxy", R"(http://me:pa$s"w\`d@proxy)"}};
  const std::string text =
      "NO_PROXY=\"a,\nb\"\n" + std::string(R"(https_proxy="http://me:pa\$s\"w\\\`d@proxy")") + "\n";
  EXPECT_EQ(proxy_file_text(variables), text);
  EXPECT_EQ(parse_proxy_file(text), variables);
  EXPECT_EQ(parse_proxy_file("\"\\"), ProxyVariables());
}

TEST(ProxyFile, IsLimited) {
  const Status stored = store_proxy({"dev", "/nowhere"}, {{"NO_PROXY", std::string(64 << 10, 'a')}});
  EXPECT_EQ(stored.message(), "the proxy variables are larger than 64 KiB");
}

TEST(LoopbackPort, IsFoundBehindALoginAndWithoutAScheme) {
  for (const char* url :
       {"http://127.0.0.1:3128", "localhost:3128", "http://me:p@ss/w:rd@LocalHost:3128/", "me:a://b@127.0.0.1:3128"})
    EXPECT_EQ(loopback_port_of(url), 3128) << url;
  for (const char* url : {"", "http://localhost", "http://proxy:3128", "http://localhost:3128@proxy", "localhost:0"})
    EXPECT_EQ(loopback_port_of(url), 0) << url;
}

TEST(MaskedLogin, HasNoPartOfThePassword) {
  EXPECT_EQ(with_masked_login("http://me:p@ss@proxy:3128"), "http://***@proxy:3128");
  EXPECT_EQ(with_masked_login("me:a://b@proxy"), "***@proxy");
  EXPECT_EQ(with_masked_login("http://proxy:3128"), "http://proxy:3128");
}

}  // namespace
}  // namespace trireme::cluster
