// Work done against load offered, up to and beyond the capacity of one server, and what the load costs the nodes that
// have joined before it. Those run on a thread of their own, so their latencies omit the load's own client.
//
//   storm_bench TRIREME DIR [--storms=joins,lists] [--nodes=2000] [--rates=100,200,400,800,1600] [--plot=FILE.svg]
#include "bench/fleet.h"

namespace trireme::bench::fleet {
namespace {

constexpr int kPort = 22760;
constexpr int kResidents = 300;
constexpr int kDeployments = 100;
constexpr int kReplicas = 100;
constexpr seconds kListingTime{15};

struct Point {
  double offered = 0;
  double done = 0;
};

struct Curve {
  std::string offered_name;
  std::string done_name;
  std::vector<Point> points = {};
};

/// A cluster with the nodes whose leases are measured.
struct Scene {
  Scene(const std::string& trireme, const std::string& dir) : cluster(System::kTrireme, trireme, dir, kPort) {
    residents.start(seconds(10));  // Their renewals are then evenly spread.
    await([&] { return residents.tally().has_joined(kResidents); }, "the first nodes");
    residents.tally().renewals.take();
  }

  Cluster cluster;
  Fleet residents{cluster, kResidents, Role::kWholeNodeWithPolicies};
};

/// Returns the joins a second. A `rate` of 0 offers all nodes at once.
double join(const std::string& trireme, const std::string& dir, int nodes, int rate) {
  Scene scene(trireme, dir);
  Fleet newcomers(scene.cluster, nodes, Role::kWholeNodeWithPolicies, kResidents);
  const auto begun = Steady::now();
  newcomers.start(std::chrono::milliseconds(rate == 0 ? 0 : nodes * 1000 / rate));
  await([&] { return newcomers.tally().has_joined(nodes); }, "the nodes to join");
  const double per_second = nodes * 1000 / milliseconds_since(begun);
  fmt::print("| {} | {:.0f} | {:.0f} | {:.0f} | {} | {} | {:.0f} |\n", rate == 0 ? "all at once" : std::to_string(rate),
             per_second, scene.residents.tally().renewals.take().p99_ms, newcomers.tally().renewals.take().p99_ms,
             newcomers.tally().abandoned.load(), newcomers.tally().failed.load(),
             usage_of(scene.cluster.processes()).peak_mb);
  std::fflush(stdout);
  return per_second;
}

Curve storm_of_joins(const std::string& trireme, const std::string& dir, int nodes,
                     const std::vector<std::string>& rates) {
  fmt::print(
      "| Joins offered a second | Done a second | Leases' p99 of earlier nodes, ms | Of new nodes, ms | Abandoned "
      "handshakes | 429 or 5xx | Peak, MB |\n|---|---|---|---|---|---|---|\n");
  Curve curve{"joins offered a second", "joins done a second"};
  for (const std::string& text : rates) {
    const int rate = std::stoi(text);
    const double done = join(trireme, dir, nodes, rate);
    if (rate > 0) curve.points.push_back({static_cast<double>(rate), done});
  }
  return curve;
}

void start_pods_at_once(Scene& scene) {
  const auto begun = Steady::now();
  for (int i = 0; i < kDeployments; ++i) {
    create(scene.cluster.admin(), "/apis/apps/v1/namespaces/default/deployments",
           deployment_json(fmt::format("app-{}", i), kReplicas));
  }
  Tally& tally = scene.residents.tally();
  await([&] { return tally.started >= kDeployments * kReplicas; }, "the pods");
  fmt::print("{} pods that are asked for at once run after {:.0f} s, with a p99 of {:.0f} ms for the leases.\n\n",
             kDeployments * kReplicas, milliseconds_since(begun) / 1000, tally.renewals.take().p99_ms);
}

/// One life of an operator that connects, lists all pods as JSON, and crashes. False if it got no whole list.
bool list_and_crash(const Cluster& cluster, const net::CertifiedKey& identity) {
  const auto transport = cluster.connect(identity);
  const auto stream = transport->open(request("GET", "/api/v1/pods"));
  if (!stream.ok() || (*stream)->status() != 200) return false;
  for (;;) {
    const auto bytes = (*stream)->read({});
    if (!bytes.ok() || bytes->empty()) return bytes.ok();
  }
}

Curve storm_of_lists(const std::string& trireme, const std::string& dir) {
  Scene scene(trireme, dir);
  start_pods_at_once(scene);
  create(scene.cluster.admin(), "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
         R"({"metadata":{"name":"operator"},"subjects":[{"kind":"User","name":"operator"}],
      "roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"view"}})");
  const net::CertifiedKey identity = scene.cluster.certificate("operator", "operators");
  fmt::print(
      "| Crashing operators | Lists done a second | Refused | Leases' p99, ms | Peak, MB |\n|---|---|---|---|---|\n");
  Curve curve{"crashing operators", "lists done a second"};
  for (const int copies : {1, 4, 16, 64}) {
    std::atomic<int> done = 0;
    std::atomic<int> refused = 0;
    const auto begun = Steady::now();
    load({}, copies, copies, [&](int) {
      while (Steady::now() < begun + kListingTime) {
        const bool is_whole = list_and_crash(scene.cluster, identity);
        ++(is_whole ? done : refused);
        if (!is_whole) std::this_thread::sleep_for(seconds(1));  // the server's Retry-After
      }
    });
    const double per_second = done * 1000 / milliseconds_since(begun);
    fmt::print("| {} | {:.1f} | {} | {:.0f} | {:.0f} |\n", copies, per_second, refused.load(),
               scene.residents.tally().renewals.take().p99_ms, usage_of(scene.cluster.processes()).peak_mb);
    std::fflush(stdout);
    curve.points.push_back({static_cast<double>(copies), per_second});
  }
  return curve;
}

std::string plot(const std::vector<Curve>& curves) {
  constexpr double kWidth = 330;
  constexpr double kHeight = 140;
  std::string svg =
      R"(<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 840 220" font-family="sans-serif" font-size="12">
<rect width="840" height="220" fill="#fff"/>
)";
  int left = 40;
  for (const Curve& curve : curves) {
    if (curve.points.empty()) continue;
    const double most_offered = std::ranges::max(curve.points, {}, &Point::offered).offered;
    const double most_done = std::ranges::max(curve.points, {}, &Point::done).done;
    svg += fmt::format(R"svg(<g transform="translate({},40)"><path d="M0 0v{}h{}" fill="none" stroke="#888"/>)svg",
                       std::exchange(left, left + 410), kHeight, kWidth);
    svg += fmt::format(R"(<text y="-24" font-weight="bold">{}</text><text x="{}" y="{}" text-anchor="end">{}</text>)",
                       curve.done_name, kWidth, kHeight + 32, curve.offered_name);
    std::string line;
    for (const Point& point : curve.points) {
      const double x = kWidth * point.offered / most_offered;
      const double y = kHeight * (1 - point.done / most_done);
      line += fmt::format("{:.0f},{:.0f} ", x, y);
      svg += fmt::format(
          R"(<g text-anchor="middle"><text x="{0:.0f}" y="{1:.0f}">{2:.0f}</text><text x="{0:.0f}" y="{3}">{4}</text></g>)",
          x, y - 6, point.done, kHeight + 15, point.offered);
    }
    svg += fmt::format(R"(<polyline fill="none" stroke-width="2" stroke="#0b62c4" points="{}"/></g>{})", line, '\n');
  }
  return svg + "</svg>\n";
}

int run(int argc, char** argv) {
  std::vector<std::string> storms;
  std::vector<std::string> rates;
  int nodes = 2000;
  std::string plot_file;
  FlagSet flags("storm_bench TRIREME DIR [flags]");
  flags.add("storms", &storms, "joins, lists (default: both)");
  flags.add("nodes", &nodes, "how many nodes join");
  flags.add("rates", &rates, "the joins that are offered a second; 0: all at once (default: 100,200,400,800,1600,0)");
  flags.add("plot", &plot_file, "an SVG file to write");
  const std::vector<std::string> words = parse_arguments(flags, argc, argv, 2);
  if (storms.empty()) storms = {"joins", "lists"};
  if (rates.empty()) rates = {"100", "200", "400", "800", "1600", "0"};

  std::vector<Curve> curves;
  for (const std::string& storm : storms) {
    if (storm != "joins" && storm != "lists") fail("--storms takes joins and lists");
    curves.push_back(storm == "joins" ? storm_of_joins(words[0], words[1], nodes, rates)
                                      : storm_of_lists(words[0], words[1]));
    fmt::print("\n");
  }
  if (!plot_file.empty()) write(plot_file, plot(curves));
  return 0;
}

}  // namespace
}  // namespace trireme::bench::fleet

int main(int argc, char** argv) { return trireme::bench::fleet::run(argc, argv); }
