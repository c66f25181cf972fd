// A fleet of kubelets over real connections (fleet.h) under Deployments of 30 pods, Services and rollouts. At the end
// the API servers are killed and started again. Exits with 1 if a node was marked as lost.
//
//   fleet_bench TRIREME DIR [--system=trireme|etcd|upstream] [--nodes=5000] [--role=kubelet|node|policies]
#include <fmt/ranges.h>

#include "bench/fleet.h"

namespace trireme::bench::fleet {
namespace {

constexpr int kPort = 22740;
constexpr int kReplicas = 30;  // There is one Deployment for each node.
constexpr int kNamespaces = 10;
constexpr int kDeploymentsPerService = 5;
constexpr int kDeploymentsPerRollout = 50;
/// Longer than the controllers wait for a heartbeat.
constexpr seconds kAfterRestart{55};

std::string app_of(int number) { return fmt::format("app-{}", number); }

std::string path_of(std::string_view api, int number, std::string_view resource) {
  return fmt::format("{}/namespaces/team-{}/{}", api, number / kDeploymentsPerService % kNamespaces, resource);
}

/// CPU seconds of a process's living threads, by their names.
std::map<std::string, double> threads_of(pid_t process) {
  std::map<std::string, double> seconds_by_name;
  for (const std::string& thread : linux::list_dir(fmt::format("/proc/{}/task", process))) {
    const std::string folder = fmt::format("/proc/{}/task/{}", process, thread);
    const std::string name = linux::read_file(folder + "/comm").value_or("");
    seconds_by_name[name.substr(0, name.find('\n'))] +=
        std::stod(linux::read_file(folder + "/schedstat").value_or("0")) / 1e9;
  }
  return seconds_by_name;
}

class Run {
 public:
  Run(Cluster& cluster, int nodes, Role role)
      : cluster_(cluster), nodes_(nodes), role_(role), fleet_(cluster, nodes, role) {}

  /// Returns the CPU time of the control plane, as a sum and for the threads of its first process.
  std::pair<double, std::map<std::string, double>> fill() {
    fmt::print(
        "| Phase | Seconds | CPU seconds | Simulated nodes, CPU seconds | Resident, MB | Requests of kubelets | p50, "
        "ms | p99, ms | Leases' p99, ms | 429 or 5xx | "
        "Watched, MB |\n"
        "|---|---|---|---|---|---|---|---|---|---|---|\n");
    for (int i = 0; i < kNamespaces; ++i) {
      create(api(), "/api/v1/namespaces", named_json(fmt::format("team-{}", i)));
      if (role_ != Role::kWholeNodeWithPolicies) continue;
      create(api(), fmt::format("/apis/networking.k8s.io/v1/namespaces/team-{}/networkpolicies", i),
             R"({"metadata":{"name":"own"},"spec":{"podSelector":{},"ingress":[{"from":[{"podSelector":{}}]}]}})");
    }
    phase(fmt::format("{} nodes join at once", nodes_), [&] {
      fleet_.start(seconds(0));
      await([&] { return tally().has_joined(nodes_); }, "the kubelets");
    });
    phase(fmt::format("{} Services, sent to every node", nodes_ / kDeploymentsPerService), [&] {
      load({}, 8, nodes_ / kDeploymentsPerService, [&](int i) {
        const int number = i * kDeploymentsPerService;
        create(api(), path_of("/api/v1", number, "services"), service_json(app_of(number)));
      });
    });
    phase(fmt::format("{} pods start", nodes_ * kReplicas), [&] { deploy(); });
    phase("heartbeats only", [] { std::this_thread::sleep_for(seconds(20)); });
    phase(fmt::format("{} Deployments roll out", nodes_ / kDeploymentsPerRollout), [&] { roll_out(); });
    peak_mb_ = usage_of(cluster_.processes()).peak_mb;
    return {usage_of(cluster_.processes()).cpu_seconds, threads_of(cluster_.processes().front())};
  }

  /// Returns how many nodes were marked as lost.
  int restart() {
    cluster_.stop_api_servers();
    await([&] { return tally().connected == 0; }, "the connections to end");
    phase("restart after SIGKILL, until all kubelets are back", [&] {
      cluster_.start_api_servers();
      await([&] { return tally().connected == nodes_; }, "the kubelets");
    });
    phase("after the restart", [] { std::this_thread::sleep_for(kAfterRestart); });
    fmt::print(
        "\nPeak of resident memory: {:.0f} MB before the restart, {:.0f} MB after it. Nodes marked as lost: {}. "
        "Watches that could not resume: {}.\n",
        peak_mb_, usage_of(cluster_.processes()).peak_mb, tally().lost.load(), tally().expired.load());
    return tally().lost;
  }

 private:
  net::Transport& api() { return cluster_.admin(); }
  /// Enough to saturate the server. A whole node makes eight requests for a pod, and a bare kubelet one.
  int pods_under_way() const { return role_ == Role::kKubelet ? 600 : 200; }
  Tally& tally() { return fleet_.tally(); }

  void phase(const std::string& name, const std::function<void()>& work) {
    const auto begun = Steady::now();
    std::map<pid_t, double> before;  // A server that is started in this phase has none.
    for (const pid_t id : cluster_.processes()) before[id] = usage_of({&id, 1}).cpu_seconds;
    const pid_t self = ::getpid();
    const double own_before = usage_of({&self, 1}).cpu_seconds;
    work();
    std::vector<double> cpu;
    std::vector<double> resident;
    for (const auto& ids : cluster_.accounts()) {
      const Usage after = usage_of(ids);
      cpu.push_back(after.cpu_seconds);
      for (const pid_t id : ids) cpu.back() -= before[id];
      resident.push_back(after.resident_mb);
    }
    const Latencies::Summary all = tally().requests.take();
    fmt::print("| {} | {:.0f} | {:.1f} | {:.1f} | {:.0f} | {} | {:.1f} | {:.0f} | {:.0f} | {} | {} |\n", name,
               milliseconds_since(begun) / 1000, fmt::join(cpu, ", "), usage_of({&self, 1}).cpu_seconds - own_before,
               fmt::join(resident, ", "), all.count, all.p50_ms, all.p99_ms, tally().renewals.take().p99_ms,
               tally().failed.exchange(0), tally().watched_bytes.exchange(0) >> 20);
    std::fflush(stdout);
  }

  /// As fast as the pods start.
  void deploy() {
    for (int i = 0; i < nodes_; ++i) {
      await([&] { return i * kReplicas - tally().started < pods_under_way(); }, "pods to start");
      create(api(), path_of("/apis/apps/v1", i, "deployments"), deployment_json(app_of(i), kReplicas));
    }
    await([&] { return tally().started >= nodes_ * kReplicas; }, "the last pods");
  }

  void roll_out() {
    int replaced = 0;
    for (int i = 0; i + kDeploymentsPerRollout <= nodes_; i += kDeploymentsPerRollout) {
      await([&] { return replaced - tally().removed < pods_under_way(); }, "rollouts to advance");
      net::Request patch = request(
          "PATCH", path_of("/apis/apps/v1", i, "deployments/" + app_of(i)),
          R"({"spec":{"template":{"spec":{"containers":[{"name":"main","image":"registry.example/team/app:1.1"}]}}}})");
      patch.headers.set("Content-Type", "application/strategic-merge-patch+json");
      expect(api(), patch, 200);
      replaced += kReplicas;
    }
    await([&] { return tally().removed >= replaced && tally().started >= nodes_ * kReplicas + replaced; },
          "the rollouts");
  }

  Cluster& cluster_;
  const int nodes_;
  const Role role_;
  Fleet fleet_;
  double peak_mb_ = 0;
};

int run(int argc, char** argv) {
  std::string system = "trireme";
  int nodes = 5000;
  std::string role = "kubelet";
  bool restart = true;
  FlagSet flags("fleet_bench TRIREME DIR [flags]");
  flags.add("system", &system, "trireme; etcd, for three Trireme servers on etcd; or upstream");
  flags.add("nodes", &nodes, "how many kubelets connect; each gets 30 pods");
  flags.add("role", &role, "kubelet; node, with proxy, DNS and overlay; or policies, for a node that enforces some");
  flags.add("restart", &restart, "kill the API servers at the end, and start them again");
  const std::vector<std::string> words = parse_arguments(flags, argc, argv, 2);
  const std::map<std::string, System> systems = {
      {"trireme", System::kTrireme}, {"etcd", System::kTriremeOnEtcd}, {"upstream", System::kUpstream}};
  if (!systems.contains(system) || nodes < 1) fail("--system is trireme, etcd or upstream, and --nodes at least 1");
  const std::map<std::string, Role> roles = {
      {"kubelet", Role::kKubelet}, {"node", Role::kWholeNode}, {"policies", Role::kWholeNodeWithPolicies}};
  if (!roles.contains(role)) fail("--role is kubelet, node or policies");

  Cluster cluster(systems.at(system), words[0], words[1], kPort);
  Run run(cluster, nodes, roles.at(role));
  auto [total, threads] = run.fill();
  const int lost = restart ? run.restart() : 0;
  if (system == "trireme") {
    fmt::print("\n| Threads, before the restart | Share of the CPU time |\n|---|---|\n");
    for (const char* name : {"http-loop", "store-writer", "store-watch", "informers", "scheduler", "event-queue"}) {
      fmt::print("| `{}` | {:.1f} % |\n", name, 100 * threads[name] / total);
    }
  }
  return lost == 0 ? 0 : 1;
}

}  // namespace
}  // namespace trireme::bench::fleet

int main(int argc, char** argv) { return trireme::bench::fleet::run(argc, argv); }
