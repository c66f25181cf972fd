// Resident memory of `trireme up --no-node` with 100 MB of Secrets: written, read twice in both formats, and deleted.
//
//   large_objects_bench TRIREME DIR
#include "bench/cluster.h"
#include "bench/objects.h"

namespace trireme::bench {
namespace {

constexpr int kPort = 22720;
constexpr int kSecrets = 1000;
constexpr size_t kBytes = 100 * 1024;

int run(int argc, char** argv) {
  if (argc != 3) fail("usage: large_objects_bench TRIREME DIR");
  const Cluster cluster(System::kTrireme, argv[1], argv[2], kPort);
  const std::string secrets = "/api/v1/namespaces/default/secrets";
  const double idle = usage_of(cluster.processes()).resident_mb;
  const auto report = [&](std::string_view when, std::chrono::seconds wait) {
    std::this_thread::sleep_for(wait);
    const double growth = usage_of(cluster.processes()).resident_mb - idle;
    fmt::print("| {} | {:.0f} MB | {:.2f} |\n", when, growth, growth * 1024 * 1024 / (kSecrets * kBytes));
    std::fflush(stdout);
  };
  fmt::print("| 1,000 Secrets of 100 KB | Growth of resident memory | Times their size |\n|---|---|---|\n");
  load({}, 4, kSecrets, [&](int i) { create(cluster.admin(), secrets, secret_json(fmt::format("s{}", i), kBytes)); });
  report("written", std::chrono::seconds(0));
  for (const char* format : {"json", "json", "vnd.kubernetes.protobuf", "vnd.kubernetes.protobuf"}) {
    net::Request list = request("GET", secrets);
    list.headers.set("Accept", fmt::format("application/{}", format));
    expect(cluster.admin(), list, 200);
  }
  report("listed twice as JSON and twice as protobuf", std::chrono::seconds(0));
  report("15 s later", std::chrono::seconds(15));
  load({}, cluster.admin(), 4, kSecrets, 200,
       [&](int i) { return request("DELETE", fmt::format("{}/s{}", secrets, i)); });
  report("95 s after their deletion", std::chrono::seconds(95));
  return 0;
}

}  // namespace
}  // namespace trireme::bench

int main(int argc, char** argv) { return trireme::bench::run(argc, argv); }
