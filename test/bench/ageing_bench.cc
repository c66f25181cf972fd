// Ages a control plane whose size stays constant: Jobs run, and other objects come and go under new names. Each row
// shows what the server holds after another tenth. Events and old revisions are kept for seconds instead of minutes, so
// that their histories are full early.
//
//   ageing_bench TRIREME DIR [--etcd] [--jobs=100000] [--tenants=1]
#include <filesystem>

#include "bench/cluster.h"
#include "bench/growth_shapes.h"

namespace trireme::bench::ageing {
namespace {

using growth::count_objects;

constexpr int kPort = 22780;
constexpr int kClients = 4;
constexpr int kJobsPerRound = 100;
constexpr std::chrono::seconds kHistory{10};
constexpr const char* kJobs = "/apis/batch/v1/namespaces/default/jobs";

void run_jobs(net::Transport& api, int first) {
  load({}, kClients, kJobsPerRound, [&](int i) {
    create(api, kJobs,
           fmt::format(R"({{"metadata":{{"name":"job-{}"}},"spec":{{"ttlSecondsAfterFinished":0,"template":
        {{"spec":{{"restartPolicy":"Never","containers":[{{"name":"main","image":"task:{}"}}]}}}}}}}})",
                       first + i, first + i));
  });
}

/// Creates, uses and deletes one object of each kind that the server keeps derived state for.
void pass_tenant(net::Transport& api, int number) {
  const std::string name = fmt::format("tenant-{}", number);
  const std::string core = "/api/v1/namespaces/" + name;
  growth::add_tenant(api, number);
  create(api, core + "/serviceaccounts", named_json(name));
  create(api, fmt::format("{}/serviceaccounts/{}/token", core, name), "{}");
  create(api, core + "/services", service_json(name));
  create(api, fmt::format("/apis/apps/v1/namespaces/{}/deployments", name), deployment_json(name, 1));
  create(api, fmt::format("/apis/networking.k8s.io/v1/namespaces/{}/networkpolicies", name),
         fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{"podSelector":{{}}}}}})", name));

  std::vector<std::string> made = {core};
  const auto add = [&](const std::string& path, const std::string& object, std::string json) {
    create(api, path, std::move(json));
    made.push_back(path + "/" + object);
  };
  add("/api/v1/nodes", name,
      fmt::format(R"({{"metadata":{{"name":"{0}","labels":{{"topology.kubernetes.io/zone":"{0}"}}}}}})", name));
  const std::string admission = "/apis/admissionregistration.k8s.io/v1/";
  add(admission + "validatingadmissionpolicies", name,
      fmt::format(
          R"({{"metadata":{{"name":"{0}"}},"spec":{{"validations":[{{"expression":"object.metadata.name != '{0}'"}}],
      "matchConstraints":{{"resourceRules":[{{"apiGroups":["{0}.example.com"],"apiVersions":["*"],
      "operations":["CREATE"],"resources":["*"]}}]}}}}}})",
          name));
  add(admission + "validatingadmissionpolicybindings", name,
      fmt::format(R"({{"metadata":{{"name":"{0}"}},"spec":{{"policyName":"{0}","validationActions":["Deny"]}}}})",
                  name));
  add("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", fmt::format("widgets.{}.example.com", name),
      fmt::format(R"({{"metadata":{{"name":"widgets.{0}.example.com"}},"spec":{{"group":"{0}.example.com",
      "scope":"Cluster","names":{{"plural":"widgets","kind":"Widget"}},"versions":[{{"name":"v1","served":true,
      "storage":true,"schema":{{"openAPIV3Schema":{{"type":"object"}}}}}}]}}}})",
                  name));
  const std::string widgets = fmt::format("/apis/{}.example.com/v1/widgets", name);
  await([&] { return must(api.round_trip(request("GET", widgets))).status == 200; }, widgets);
  create(api, widgets,
         fmt::format(R"({{"apiVersion":"{}.example.com/v1","kind":"Widget","metadata":{{"name":"a"}}}})", name));
  for (const std::string& path : made) expect(api, request("DELETE", path), 200);
}

uintmax_t bytes_below(const std::string& folder) {
  uintmax_t bytes = 0;
  std::error_code gone;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
    if (const uintmax_t size = entry.file_size(gone); !gone) bytes += size;
  }
  return bytes;
}

class Run {
 public:
  Run(const std::string& trireme, const std::string& dir, bool on_etcd)
      : cluster_(System::kTrireme, trireme, dir, kPort, flags_for(on_etcd)),
        namespaces_(count_objects(api(), "/api/v1/namespaces")) {}

  void age(int jobs, int tenants_per_round) {
    for (const int end = jobs_ + jobs; jobs_ < end; jobs_ += kJobsPerRound) {
      run_jobs(api(), jobs_);
      for (int i = 0; i < tenants_per_round; ++i) pass_tenant(api(), tenants_++);
      // Jobs wait a second between their steps, so several rounds overlap.
      await([&] { return count_objects(api(), kJobs) <= 6 * kJobsPerRound; }, "Jobs to finish");
    }
    await(
        [&] {
          return count_objects(api(), kJobs) + count_objects(api(), "/api/v1/pods") == 0 &&
                 count_objects(api(), "/api/v1/namespaces") == namespaces_;
        },
        "the last objects to go");
  }

  void print_row() {
    const std::string process = fmt::format("/proc/{}", cluster_.processes().front());
    const std::string metrics = must(api().round_trip(request("GET", "/metrics"))).body;
    const pid_t etcd = std::stoi(linux::read_file(cluster_.data_dir() + "/etcd/etcd.pid").value_or("0"));
    const auto files = std::filesystem::recursive_directory_iterator(cluster_.data_dir());
    fmt::print("| {} | {} | {:.0f}{} | {} | {} | {} | {} | {} |\n", jobs_, tenants_,
               usage_of(cluster_.processes()).resident_mb,
               etcd == 0 ? "" : fmt::format(" + {:.0f}", usage_of({&etcd, 1}).resident_mb),
               linux::list_dir(process + "/task").size(), linux::list_dir(process + "/fd").size(),
               std::ranges::count(metrics, '\n'), std::distance(begin(files), end(files)),
               bytes_below(cluster_.data_dir()) >> 20);
    std::fflush(stdout);
  }

  /// Returns the milliseconds until the server is ready.
  double restart() {
    cluster_.stop_api_servers();
    const auto begun = std::chrono::steady_clock::now();
    cluster_.start_api_servers();
    return milliseconds_since(begun);
  }

 private:
  static std::vector<std::string> flags_for(bool on_etcd) {
    std::vector<std::string> flags = {"--fake-nodes=20", fmt::format("--event-ttl={}s", kHistory.count()),
                                      fmt::format("--etcd-compaction-interval={}s", kHistory.count())};
    if (on_etcd) flags.emplace_back("--etcd");
    return flags;
  }
  net::Transport& api() { return cluster_.admin(); }

  Cluster cluster_;
  const int namespaces_;
  int jobs_ = 0;
  int tenants_ = 0;
};

int run(int argc, char** argv) {
  bool on_etcd = false;
  int jobs = 100'000;
  int tenants = 1;
  FlagSet flags("ageing_bench TRIREME DIR [flags]");
  flags.add("etcd", &on_etcd, "use the server's own etcd, on its usual ports");
  flags.add("jobs", &jobs, "how many Jobs run");
  flags.add("tenants", &tenants, "how many tenants come and go with each hundred Jobs");
  const std::vector<std::string> words = parse_arguments(flags, argc, argv, 2);

  Run run(words[0], words[1], on_etcd);
  run.age(jobs / 10, tenants);
  const double early_restart = run.restart();
  fmt::print(
      "| Jobs | Tenants | Resident, MB | Threads | Descriptors | Lines of metrics | Files | Data folder, MB |\n"
      "|---|---|---|---|---|---|---|---|\n");
  for (int tenth = 2; tenth <= 10; ++tenth) {
    run.age(jobs / 10, tenants);
    run.print_row();
  }
  fmt::print("\nA restart takes {:.0f} ms after the first tenth, and {:.0f} ms at the end.\n", early_restart,
             run.restart());
  return 0;
}

}  // namespace
}  // namespace trireme::bench::ageing

int main(int argc, char** argv) { return trireme::bench::ageing::run(argc, argv); }
