// The API server beside upstream's: the same client puts the same load on `trireme apiserver` and on kube-apiserver
// with etcd, and prints both figures and their ratio. Upstream's figures are of both its programs together.
//
//   upstream_bench TRIREME DIR [--rounds 3] [--port 22600] [--up] [--alone]
//
// Each round measures one after the other; the medians are printed, since another program on the machine disturbs
// single figures. kube-apiserver comes from TRIREME_UPSTREAM_DIR, PATH or tools/fetch_upstream_programs.sh, etcd from
// PATH. --up measures `trireme up --no-node`: with all controllers and the scheduler in the same process, which
// upstream's figures do not have. --alone measures Trireme only. All traffic stays on loopback, on the four ports from
// --port on.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "api/value.h"
#include "base/base64.h"
#include "bench/api_server.h"
#include "linux/process.h"
#include "net/server.h"
#include "net/x509.h"

namespace trireme::bench {
namespace {

constexpr int kPods = 3000;
constexpr int kGets = 8000;
constexpr int kLists = 30;
constexpr int kSelectiveLists = 200;

struct Settings {
  std::string trireme;
  std::string dir;
  std::string kube_apiserver;
  std::string etcd;
  int port = 22600;
  int rounds = 3;
  bool up = false;
  bool alone = false;
};

struct Figures {
  std::string version;
  double ready_seconds = 0;
  double idle_mb = 0;
  double loaded_mb = 0;
  double create_ms = 0;
  double get_ms = 0;
  double list_ms = 0;
  double selective_list_ms = 0;
  double cached_list_ms = 0;
  double cached_selective_list_ms = 0;
  double patch_ms = 0;
  double apply_ms = 0;
  double delete_ms = 0;
  double admitted_ms = 0;
};

Server start_trireme(const Settings& settings, const std::string& dir) {
  Server server;
  std::vector<std::string> arguments = {settings.trireme,
                                        settings.up ? "up" : "apiserver",
                                        "--data-dir=" + dir + "/data",
                                        "--bind-address=127.0.0.1",
                                        "--advertise-address=127.0.0.1",
                                        fmt::format("--https-port={}", settings.port),
                                        "--token-auth-file=" + dir + "/tokens.csv"};
  if (settings.up) arguments.emplace_back("--no-node");
  server.start(std::move(arguments), dir + "/trireme.log");
  return server;
}

Server start_upstream(const Settings& settings, const std::string& dir) {
  write(dir + "/accounts.key", must(net::generate_rsa_key()));
  Server server;
  server.start(etcd_command(dir, settings.port + 2), dir + "/etcd.log");
  std::vector<std::string> words = api_server_flags(dir, settings.port + 2);
  words.insert(words.begin(),
               {settings.kube_apiserver, "--bind-address=127.0.0.1", fmt::format("--secure-port={}", settings.port + 1),
                "--cert-dir=" + dir + "/certificates", "--token-auth-file=" + dir + "/tokens.csv"});
  server.start(std::move(words), dir + "/kube-apiserver.log");
  return server;
}

std::string version_of(net::Transport& transport) {
  auto answer = transport.round_trip(request("GET", "/version"));
  if (!answer.ok()) fail(answer.status().message());
  const std::string_view body = answer->body;
  constexpr std::string_view kLabel = "\"gitVersion\":";
  const size_t label = body.find(kLabel);
  if (label == std::string_view::npos) return "of unknown version";
  const size_t start = body.find('"', label + kLabel.size()) + 1;
  return std::string(body.substr(start, body.find('"', start) - start));
}

/// An admission webhook that allows everything.
class Webhook final : public net::Handler {
 public:
  explicit Webhook(const std::string& dir) {
    const WallTime now = real_clock()->now();
    const WallTime later = now + std::chrono::hours(1);
    authority_ = *net::create_authority("bench", now, later);
    const auto own = *net::issue_certificate(
        authority_, {.common_name = "webhook", .ip_addresses = {"127.0.0.1"}, .not_before = now, .not_after = later});
    write(dir + "/webhook.crt", own.certificate_pem);
    write(dir + "/webhook.key", own.key_pem);
    server_ = *net::Server::start({.tls = net::TlsServerOptions{dir + "/webhook.crt", dir + "/webhook.key"}}, *this);
  }

  void handle(std::shared_ptr<net::Exchange> exchange) override {
    api::Value review = *api::parse_value(exchange->take_body());
    review["response"] = api::Value::Map{{"uid", review["request"]["uid"]}, {"allowed", true}};
    review.erase("request");
    exchange->respond(200, {{"Content-Type", "application/json"}}, api::to_json(review));
  }

  std::string client_config() const {
    return fmt::format(R"({{"url":"https://127.0.0.1:{}/","caBundle":"{}"}})", server_->port(),
                       base64_encode(authority_.certificate_pem));
  }

 private:
  net::CertifiedKey authority_;
  std::unique_ptr<net::Server> server_;
};

/// Has one policy and one validating webhook look at each new pod.
void guard_pods(net::Transport& transport, const Webhook& webhook) {
  constexpr std::string_view kRules =
      R"([{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],"resources":["pods"]}])";
  const auto create = [&](std::string_view resource, const std::string& members) {
    const auto answer =
        transport.round_trip(request("POST", fmt::format("/apis/admissionregistration.k8s.io/v1/{}", resource),
                                     fmt::format(R"({{"metadata":{{"name":"a"}},{}}})", members)));
    if (!answer.ok() || answer->status != 201) fail(answer.ok() ? answer->body : answer.status().message());
  };
  create("validatingadmissionpolicies", fmt::format(R"cel("spec":{{"matchConstraints":{{"resourceRules":{}}},
      "validations":[{{"expression":"object.spec.containers.all(c, !c.image.endsWith(':latest'))"}}]}})cel",
                                                    kRules));
  create("validatingadmissionpolicybindings", R"("spec":{"policyName":"a","validationActions":["Deny"]})");
  create("validatingwebhookconfigurations", fmt::format(R"("webhooks":[{{"name":"a.example.com","sideEffects":"None",
      "admissionReviewVersions":["v1"],"rules":{},"clientConfig":{}}}])",
                                                        kRules, webhook.client_config()));
  std::this_thread::sleep_for(std::chrono::seconds(2));  // Upstream compiles policies once a second.
}

Figures measure(const Settings& settings, const std::string& dir, int port,
                Server (*start)(const Settings& settings, const std::string& dir)) {
  std::filesystem::remove_all(dir);
  std::filesystem::create_directories(dir);
  write_token_file(dir);
  Figures figures;
  const auto begun = std::chrono::steady_clock::now();
  Server server = start(settings, dir);
  server.transport = connect(port);
  await_ready(server, dir);
  figures.ready_seconds = milliseconds_since(begun) / 1000;
  net::Transport& transport = *server.transport;
  figures.version = version_of(transport);
  std::this_thread::sleep_for(std::chrono::seconds(5));
  figures.idle_mb = usage_of(server.ids).resident_mb;

  create_default_account(transport);
  const std::string pods(kPodsPath);
  figures.create_ms =
      load(server.ids, transport, 8, kPods, 201, [&](int i) { return request("POST", pods, pod_json(i)); }).cpu_ms;
  figures.get_ms = load(server.ids, transport, 16, kGets, 200, [&](int i) {
                     return request("GET", fmt::format("{}/load-{}", pods, i % kPods));
                   }).cpu_ms;
  const auto list = [&](int count, std::string_view query, bool by_label) {
    return load(server.ids, transport, 4, count, 200,
                [&](int i) {
                  return request("GET", fmt::format("{}?{}{}", pods, query,
                                                    by_label ? fmt::format("&labelSelector=shard%3D{}", i % 50) : ""));
                })
        .cpu_ms;
  };
  figures.list_ms = list(kLists, "", false);
  figures.selective_list_ms = list(kSelectiveLists, "", true);
  figures.cached_list_ms = list(kLists, "resourceVersion=0", false);
  figures.cached_selective_list_ms = list(kSelectiveLists, "resourceVersion=0", true);
  figures.loaded_mb = usage_of(server.ids).resident_mb;
  figures.patch_ms = load(server.ids, transport, 8, kPods, 200, [&](int i) {
                       net::Request patch = request("PATCH", fmt::format("{}/load-{}", pods, i),
                                                    R"({"metadata":{"labels":{"patched":"yes"}}})");
                       patch.headers.set("Content-Type", "application/strategic-merge-patch+json");
                       return patch;
                     }).cpu_ms;
  figures.apply_ms =
      load(server.ids, transport, 8, kPods, 200, [&](int i) {
        net::Request apply = request(
            "PATCH", fmt::format("{}/load-{}?fieldManager=bench", pods, i),
            fmt::format(
                R"({{"apiVersion":"v1","kind":"Pod","metadata":{{"name":"load-{}","labels":{{"applied":"yes"}}}}}})",
                i));
        apply.headers.set("Content-Type", "application/apply-patch+yaml");
        return apply;
      }).cpu_ms;
  figures.delete_ms = load(server.ids, transport, 8, kPods, 200, [&](int i) {
                        return request("DELETE", fmt::format("{}/load-{}", pods, i), R"({"gracePeriodSeconds":0})");
                      }).cpu_ms;
  const Webhook webhook(dir);
  guard_pods(transport, webhook);
  figures.admitted_ms =
      load(server.ids, transport, 8, kPods, 201, [&](int i) { return request("POST", pods, pod_json(i)); }).cpu_ms;
  server.stop();
  std::filesystem::remove_all(dir);
  return figures;
}

double median_of(const std::vector<Figures>& rounds, double Figures::*figure) {
  std::vector<double> values;
  for (const Figures& round : rounds) values.push_back(round.*figure);
  return median(std::move(values));
}

Settings parse(int argc, char** argv) {
  if (argc < 3) fail("usage: upstream_bench TRIREME DIR [--rounds 3] [--port 22600] [--up] [--alone]");
  Settings settings{.trireme = argv[1], .dir = argv[2], .kube_apiserver = {}, .etcd = {}};
  for (int i = 3; i < argc; ++i) {
    const std::string_view word = argv[i];
    if (word == "--up") {
      settings.up = true;
    } else if (word == "--alone") {
      settings.alone = true;
    } else if (word == "--port" && i + 1 < argc) {
      settings.port = std::atoi(argv[++i]);
    } else if (word == "--rounds" && i + 1 < argc) {
      settings.rounds = std::max(std::atoi(argv[++i]), 1);
    } else {
      fail(fmt::format("unknown argument {}", word));
    }
  }
  return settings;
}

int run(int argc, char** argv) {
  Settings settings = parse(argc, argv);
  if (!settings.alone) {
    settings.kube_apiserver = upstream_program("kube-apiserver");
    settings.etcd = linux::find_program("etcd").value_or("");
    if (settings.etcd.empty()) fail("no etcd on PATH");
  }
  std::vector<Figures> ours;
  std::vector<Figures> theirs;
  for (int round = 0; round < settings.rounds; ++round) {
    ours.push_back(measure(settings, settings.dir + "/trireme", settings.port, start_trireme));
    if (settings.alone) continue;
    theirs.push_back(measure(settings, settings.dir + "/upstream", settings.port + 1, start_upstream));
  }

  fmt::print("Trireme {} ({}), median of {}", ours[0].version, settings.up ? "up --no-node" : "apiserver",
             settings.rounds);
  if (!settings.alone) {
    const std::string etcd = linux::run_program({settings.etcd, "--version"}).value_or("etcd");
    fmt::print(", beside kube-apiserver {} with {}", theirs[0].version, etcd.substr(0, etcd.find('\n')));
  }
  fmt::print("\n\n{:<50} {:>9}", "", "Trireme");
  fmt::print("{}\n", settings.alone ? "" : "  upstream     ratio");
  const auto print = [&](std::string_view what, std::string_view unit, int digits, double Figures::*figure) {
    const double our = median_of(ours, figure);
    fmt::print("{:<50} {:>9.{}f}", what, our, digits);
    if (!settings.alone) {
      const double their = median_of(theirs, figure);
      fmt::print(" {:>9.{}f} {:<3} {:>5.1f}", their, digits, unit, their / our);
    }
    fmt::print("\n");
  };
  print("first start to /readyz", "s", 2, &Figures::ready_seconds);
  print("resident, idle", "MB", 0, &Figures::idle_mb);
  print(fmt::format("resident after {} pods and these reads", kPods), "MB", 0, &Figures::loaded_mb);
  print("CPU to create a pod of 1.3 KB, 8 clients, durable", "ms", 3, &Figures::create_ms);
  print("CPU to patch a label of a pod, 8 clients, durable", "ms", 3, &Figures::patch_ms);
  print("CPU to apply a label, server-side", "ms", 3, &Figures::apply_ms);
  print("CPU to create a pod with a policy and a webhook", "ms", 3, &Figures::admitted_ms);
  print("CPU to delete a pod, 8 clients, durable", "ms", 3, &Figures::delete_ms);
  print("CPU to get a pod, 16 connections", "ms", 3, &Figures::get_ms);
  print(fmt::format("CPU to list {} pods", kPods), "ms", 2, &Figures::list_ms);
  print(fmt::format("CPU to list the {} pods that have a label", kPods / 50), "ms", 3, &Figures::selective_list_ms);
  // Older releases of etcd cannot tell kube-apiserver that its cache is up to date: it then reads them for each list.
  print("the same two with resourceVersion=0: all", "ms", 2, &Figures::cached_list_ms);
  print("  and by label", "ms", 3, &Figures::cached_selective_list_ms);
  return 0;
}

}  // namespace
}  // namespace trireme::bench

int main(int argc, char** argv) { return trireme::bench::run(argc, argv); }
