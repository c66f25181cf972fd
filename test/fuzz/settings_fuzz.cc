// Files of settings and the short texts in flags and fields. The first byte chooses the parser.
#include <array>
#include <string>

#include "api/legacy_ip.h"
#include "api/time.h"
#include "apiserver/authn/bearer.h"
#include "base/base64.h"
#include "base/duration.h"
#include "base/flags.h"
#include "base/semver.h"
#include "base/text.h"
#include "client/kubeconfig.h"
#include "fuzz.h"
#include "kubelet/config/config.h"
#include "kubelet/images/image_name.h"
#include "kubelet/node/topology.h"
#include "kubelet/server/log_streamer.h"
#include "kubelet/static/manifest.h"
#include "net/https_proxy.h"
#include "net/jwt.h"
#include "overlay/config.h"
#include "overlay/lease.h"
#include "proxy/config.h"
#include "scheduler/config.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {
    "0{kind: Config, clusters: [{name: c, cluster: {server: 'https://a'}}], users: [{name: u, user: {token: t}}]}",
    "1{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, maxPods: 9, evictionHard: "
    "{memory.available: 5%}}",
    "2{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, profiles: [{schedulerName: s}]}",
    "3{apiVersion: kubeproxy.config.k8s.io/v1alpha1, kind: KubeProxyConfiguration, clusterCIDR: 10.0.0.0/8}",
    R"(4{"Network":"10.244.0.0/16","SubnetLen":24,"SubnetMin":"10.244.1.0","Backend":{"Type":"vxlan","VNI":1}})",
    "5{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: i}]}}",
    "6token,user,1,\"a,b\"\n",
    "7--text=a --number 12 -duration=1h2m3.5s --list a,b --switch -- rest",
    "8registry.example.com:5000/a/b:tag@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    "8http://user:p%40@[2001:db8::1]:3128/path",
    "82026-01-02T03:04:05.123456Z",
    "8-1h2m3.5s",
    "81.2.3-rc.1+build",
    "80-3,8,10-11",
    "8010.0.0.1/24",
    "8tailLines=5&sinceSeconds=10&limitBytes=1&follow=true",
    "8eyJhbGciOiJFUzI1NiIsImtpZCI6ImsifQ.e30.AAAA",
    nullptr};

namespace {

void parse_flags(std::string_view text) {
  std::string word;
  int number = 0;
  bool on = false;
  Duration duration{};
  std::vector<std::string> list;
  FlagSet flags("usage");
  flags.add("text", &word, "");
  flags.add("number", &number, "");
  flags.add("switch", &on, "");
  flags.add("duration", &duration, "");
  flags.add("list", &list, "");
  const auto words = split(text, ' ');
  (void)flags.parse({words.begin(), words.end()});
}

void parse_short_text(std::string_view text) {
  (void)parse_duration(text);
  (void)Semver::parse(text);
  (void)base64_decode(text);
  (void)api::Time::parse(text);
  (void)api::MicroTime::parse(text);
  (void)api::parse_legacy_ip(text);
  (void)api::parse_legacy_cidr(text);
  (void)kubelet::parse_image_name(text);
  (void)kubelet::parse_cpu_list(text);
  (void)kubelet::parse_log_options(text, WallTime());
  (void)overlay::parse_subnet_key(text);
  (void)net::parse_proxy(text);
  (void)net::bypasses_proxy({.host = "example.com", .port = "443"}, text);
  (void)net::parse_base_url(std::string(text));
  require(!net::verify_jwt(text, {}).ok(), "no token is valid without a key");
}

}  // namespace
}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  using Parser = void (*)(std::string_view);
  static constexpr std::array<Parser, 9> kParsers = {
      [](std::string_view text) { (void)client::parse_kubeconfig(text, "/nonexistent"); },
      [](std::string_view text) { (void)kubelet::parse_configuration({std::string(text)}); },
      [](std::string_view text) { (void)scheduler::parse_configuration(text); },
      [](std::string_view text) { (void)proxy::parse_configuration(text); },
      [](std::string_view text) { (void)overlay::parse_network_config(text); },
      [](std::string_view text) { (void)kubelet::parse_static_pod(text, "pod.yaml", "node"); },
      [](std::string_view text) { (void)apiserver::authn::TokenFileAuthenticator::parse(text); },
      fuzz::parse_flags,
      fuzz::parse_short_text};
  if (size > 0) kParsers[static_cast<uint8_t>(data[0] - '0') % kParsers.size()](fuzz::text_of(data + 1, size - 1));
  return 0;
}
