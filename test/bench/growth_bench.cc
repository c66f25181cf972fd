// What one unit of work costs while a cluster fills: CPU time of the whole control plane in each tenth of a load, for
// `trireme up --no-node` and for upstream's three programs with etcd. Each shape gets a new cluster.
//
//   growth_bench TRIREME DIR [--alone] [--shapes=NAME,NAME] [--plot=FILE.svg]
#include <array>
#include <cmath>

#include "bench/cluster.h"
#include "bench/growth_shapes.h"

namespace trireme::bench::growth {
namespace {

constexpr int kPort = 22700;
constexpr int kClients = 4;

/// Milliseconds of CPU a unit, in each tenth.
using Costs = std::array<double, 10>;

struct Measured {
  Shape shape;
  Costs ours{};
  Costs theirs{};
};

/// Waits until the controllers have done their part and the control plane uses less than a quarter of a core.
void settle(const Cluster& cluster, const Shape& shape, int units) {
  const auto is_quiet = [&] {
    const double before = usage_of(cluster.processes()).cpu_seconds;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    return usage_of(cluster.processes()).cpu_seconds - before < 0.05;
  };
  await([&] { return is_quiet() && (!shape.is_done || shape.is_done(cluster.admin(), units)) && is_quiet(); },
        shape.name);
}

Costs measure(System system, const std::string& trireme, const std::string& dir, const Shape& shape) {
  std::vector<std::string> flags = system == System::kTrireme ? shape.trireme_flags : std::vector<std::string>();
  flags.emplace_back("--node-monitor-grace-period=1h");  // The nodes send no heartbeats.
  const Cluster cluster(system, trireme, dir, kPort, std::move(flags));
  if (shape.prepare) shape.prepare(cluster.admin());
  settle(cluster, shape, 0);
  Costs costs;
  const int tenth = shape.count / 10;
  int units = 0;
  for (double& cost : costs) {
    const double before = usage_of(cluster.processes()).cpu_seconds;
    load({}, kClients, tenth, [&](int i) { shape.add(cluster.admin(), units + i); });
    settle(cluster, shape, units += tenth);
    cost = (usage_of(cluster.processes()).cpu_seconds - before) * 1000 / tenth;
  }
  return costs;
}

/// One panel: cost against size, on a logarithmic scale from 0.1 ms to 10 s.
std::string panel(const Measured& measured, size_t index) {
  constexpr double kWidth = 160;
  constexpr double kDecade = 22;
  const auto height_of = [](double milliseconds) { return kDecade * (4 - std::log10(milliseconds)); };
  std::string svg = fmt::format(R"svg(<g transform="translate({},{})"><text y="-8" font-weight="bold">{}</text>)svg",
                                55 + index % 4 * 220, 30 + index / 4 * 165, measured.shape.name);
  double level = 0.1;
  for (const char* label : {"0.1 ms", "1 ms", "10 ms", "100 ms", "1 s", "10 s"}) {
    svg += fmt::format(
        R"(<path d="M0 {0:.0f}h{1}" stroke="#ddd"/><text x="-5" y="{0:.0f}" dy="4" text-anchor="end">{2}</text>)",
        height_of(level), kWidth, label);
    level *= 10;
  }
  svg += fmt::format(R"(<text y="125">{}</text><text x="{}" y="125" text-anchor="end">{} units</text>)",
                     measured.shape.count / 10, kWidth, measured.shape.count);
  for (const auto& [costs, color] : {std::pair{&measured.ours, "#0b62c4"}, std::pair{&measured.theirs, "#d1600a"}}) {
    svg += fmt::format(R"(<polyline fill="none" stroke-width="2" stroke="{}" points=")", color);
    for (size_t i = 0; i < costs->size(); ++i) {
      svg += fmt::format("{:.0f},{:.1f} ", kWidth * static_cast<double>(i) / 9, height_of((*costs)[i]));
    }
    svg += R"("/>)";
  }
  return svg + "</g>\n";
}

std::string plot(const std::vector<Measured>& all) {
  const size_t height = (all.size() + 3) / 4 * 165 + 35;
  std::string svg = fmt::format(
      R"(<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 900 {0}" font-family="sans-serif" font-size="11">
<rect width="900" height="{0}" fill="#fff"/>
<text x="55" y="{1}" font-size="14">CPU time for a unit of work: <tspan fill="#d1600a">upstream with etcd</tspan>,
<tspan fill="#0b62c4">Trireme</tspan></text>
)",
      height, height - 12);
  for (size_t i = 0; i < all.size(); ++i) svg += panel(all[i], i);
  return svg + "</svg>\n";
}

int run(int argc, char** argv) {
  bool alone = false;
  std::vector<std::string> names;
  std::string plot_file;
  FlagSet flags("growth_bench TRIREME DIR [flags]");
  flags.add("alone", &alone, "measure Trireme only");
  flags.add("shapes", &names, "the shapes to run (default: all)");
  flags.add("plot", &plot_file, "an SVG file to write");
  const std::vector<std::string> words = parse_arguments(flags, argc, argv, 2);

  fmt::print("| Shape | Unit of work | Count | Trireme, ms | Growth |{}\n|---|---|---|---|---|{}\n",
             alone ? "" : " Upstream, ms | Lead at the end |", alone ? "" : "---|---|");
  std::vector<Measured> all;
  double log_of_leads = 0;
  for (const Shape& shape : shapes()) {
    if (!names.empty() && std::ranges::count(names, shape.name) == 0) continue;
    Measured& each = all.emplace_back(Measured{shape, measure(System::kTrireme, words[0], words[1], shape)});
    fmt::print("| {} | {} | {} | {:.2f} → {:.2f} | {:.1f} |", shape.name, shape.unit, shape.count, each.ours.front(),
               each.ours.back(), each.ours.back() / each.ours.front());
    if (!alone) {
      each.theirs = measure(System::kUpstream, words[0], words[1], shape);
      const double lead = each.theirs.back() / each.ours.back();
      log_of_leads += std::log(lead);
      fmt::print(" {:.1f} → {:.1f} | {:.1f} |", each.theirs.front(), each.theirs.back(), lead);
    }
    fmt::print("\n");
    std::fflush(stdout);
  }
  if (alone) return 0;
  fmt::print("\nThe geometric mean of the leads is {:.1f}.\n",
             std::exp(log_of_leads / static_cast<double>(all.size())));
  if (!plot_file.empty()) write(plot_file, plot(all));
  return 0;
}

}  // namespace
}  // namespace trireme::bench::growth

int main(int argc, char** argv) { return trireme::bench::growth::run(argc, argv); }
