#include "node/registries.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "linux/file.h"
#include "support/temp_folder.h"

namespace trireme::node {
namespace {

/// The host's hosts.toml on one line, without its comment, quotes and capabilities.
std::string hosts_summary(const std::string& yaml, const std::string& host) {
  const trireme::test::TempFolder folder;
  EXPECT_TRUE(write_hosts_files(parse_registries(yaml).value(), folder.path()).ok());
  const std::string text = linux::read_file(folder.path() + "/" + host + "/hosts.toml").value_or("");
  std::vector<std::string_view> lines = split_list(text, '\n');
  std::erase_if(lines, [](std::string_view line) { return line.starts_with('#') || line.starts_with("capabilities"); });
  return replace_all(join_texts(lines, " "), "\"", "");
}

TEST(RegistriesFile, EndpointsAndHostsGetTheUrlsOfK3s) {
  const std::pair<std::string, std::string> urls[] = {{"127.0.0.1:5000", "http://127.0.0.1:5000"},
                                                      {"127.1.2.3:80", "http://127.1.2.3:80"},
                                                      {"localhost:5000", "http://localhost:5000"},
                                                      {"[::1]:5000", "http://[::1]:5000"},
                                                      {"localhost", "https://localhost"},
                                                      {"localhost:443", "https://localhost:443"},
                                                      {"localhost.test:5000", "https://localhost.test:5000"},
                                                      {"192.0.2.1:5000", "https://192.0.2.1:5000"},
                                                      {"docker.io", "https://registry-1.docker.io"}};
  for (const auto& [host, url] : urls)
    EXPECT_EQ(hosts_summary(replace_all("mirrors: {'H': {endpoint: ['H']}}", "H", host), host),
              replace_all("server = U [host.U]", "U", url));
  EXPECT_EQ(
      hosts_summary("mirrors: {'*': {endpoint: ['https://localhost:1/', 'localhost:2/cache', m.test/v2]}}", "_default"),
      "[host.https://localhost:1] [host.http://localhost:2/cache] override_path = true [host.https://m.test/v2]");
}

TEST(RegistriesFile, LoopbackWithTlsSettingsIsTriedByHttpsFirst) {
  const std::string yaml =
      "{mirrors: {a.test: {endpoint: ['localhost:1/p']}}, configs: {'localhost:1': {tls: {ca_file: /ca}}}}";
  EXPECT_EQ(hosts_summary(yaml, "localhost:1"),
            "server = http://localhost:1 ca = /ca [host.https://localhost:1] ca = /ca");
  EXPECT_EQ(hosts_summary(yaml, "a.test"),
            "server = https://a.test [host.https://localhost:1/p] override_path = true ca = /ca "
            "[host.http://localhost:1/p] override_path = true ca = /ca");
}

TEST(RegistriesFile, TlsSettingsAndLoginsApplyUnderBothNamesOfDockerHub) {
  for (const char* name : {"docker.io", "registry-1.docker.io"}) {
    const std::string yaml = replace_all(R"(
mirrors: {docker.io: {endpoint: [docker.io]}}
configs:
  NAME:
    tls: {ca_file: /ca, cert_file: /crt, key_file: /key, insecure_skip_verify: yes}
    auth: {username: u, password: p, auth: a, identity_token: t})",
                                         "NAME", name);
    EXPECT_EQ(hosts_summary(yaml, "docker.io"),
              replace_all("server = https://registry-1.docker.io TLS [host.https://registry-1.docker.io] TLS", "TLS",
                          "ca = /ca client = [[/crt, /key]] skip_verify = true"));
    EXPECT_THAT(login_tables(parse_registries(yaml).value()), ::testing::EndsWith(R"("registry-1.docker.io".auth]
      auth = "a"
      identitytoken = "t"
      password = "p"
      username = "u"
)"));
  }
}

TEST(RegistriesFile, KeysWithoutEffectAreReported) {
  EXPECT_EQ(parse_registries("{auths: {}, mirrors: {a.test: {rewrite: {a: b}}}}").value().unsupported.size(), 2u);
}

}  // namespace
}  // namespace trireme::node
