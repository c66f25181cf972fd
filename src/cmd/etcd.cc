// What test environments of operators start beside the API server: ours keeps its objects itself then.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <memory>

#include "base/host_port.h"
#include "base/text.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "controllers/all.h"
#include "controllers/runtime/manager.h"
#include "controlplane/open_store.h"
#include "linux/file.h"
#include "linux/process.h"
#include "net/server.h"
#include "process/command_line.h"
#include "process/component.h"
#include "simulator/fake_nodes.h"

namespace trireme::cmd {
namespace {

/// Without the last two, the finalizers of claims and volumes would keep them and their namespaces.
constexpr std::string_view kCleaningControllers = "garbagecollector,namespace,pvc-protection,pv-protection";

/// Says that all is well, and that there is nothing behind it.
class StandIn final : public net::Handler {
 public:
  void handle(std::shared_ptr<net::Exchange> exchange) override {
    const std::string_view path = exchange->request().path();
    const net::Headers json = {{"Content-Type", "application/json"}};
    if (path == "/health") return exchange->respond(200, json, R"({"health":"true","reason":""})");
    if (path == "/version") {
      return exchange->respond(200, json, fmt::format(R"({{"etcdserver":"{}"}})", controlplane::kMemoryStore));
    }
    exchange->respond(404, json, R"({"error":"this is `trireme etcd`, which only `trireme kube-apiserver` can use"})");
  }
};

/// Address and port of "http://127.0.0.1:2379".
Status read_url(const std::string& url, net::ServerOptions& options) {
  constexpr std::string_view kScheme = "http://";
  const std::string_view rest = std::string_view(url).substr(std::min(kScheme.size(), url.size()));
  const size_t colon = rest.rfind(':');
  const std::string_view port = colon == std::string_view::npos ? "" : rest.substr(colon + 1);
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), options.port);
  if (!url.starts_with(kScheme) || port.empty() || error != std::errc() || end != port.data() + port.size()) {
    return Status::bad_request(fmt::format("flag --listen-client-urls: \"{}\" is not http://ADDRESS:PORT", url));
  }
  options.address = rest.substr(0, colon);
  if (options.address == "localhost") options.address = "127.0.0.1";
  return {};
}

}  // namespace

int etcd(const std::vector<std::string>& words) {
  process::CommonOptions options;
  FlagSet flags("etcd [flags]");
  std::string url = "http://127.0.0.1:2379";
  flags.add("listen-client-urls", &url, "URL to serve");
  flags.add("v", &options.verbosity, "verbosity of the log");
  for (const char* ignored : {"advertise-client-urls", "data-dir", "listen-peer-urls", "log-level", "name"}) {
    flags.add_ignored(ignored);
  }
  flags.add_without_effect("unsafe-no-fsync", "nothing is written to disk").type = FlagSet::Type::kBool;
  if (const auto code = process::parse(flags, words, options, "etcd")) return *code;
  StandIn handler;
  std::unique_ptr<net::Server> server;
  const Status status = process::run_until_signal([&](const std::stop_token&) -> Status {
    net::ServerOptions serving;
    serving.workers = 1;
    TRY(read_url(url, serving));
    TRY_ASSIGN(server, net::Server::start(std::move(serving), handler));
    return {};
  });
  server.reset();
  return status.ok() ? 0 : process::fail("etcd", status);
}

int envtest(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme envtest DIR [flags]\n\nMakes a folder for KUBEBUILDER_ASSETS, by which operators' tests start an API "
      "server.");
  bool collects_garbage = false;
  std::vector<std::string> selection;
  int fake_nodes = 0;
  flags.add("collect-garbage", &collects_garbage, "delete the dependents of deleted owners, and deleted namespaces");
  flags.add("controllers", &selection, "controllers to run: * for all, name, -name");
  flags.add("fake-nodes", &fake_nodes,
            "run the scheduler, all controllers, and nodes that report their pods as running");
  if (process::print_help_if_asked(flags, words)) return 0;
  const auto arguments = flags.parse(words);
  if (!arguments.ok()) return process::fail("trireme", arguments.status());
  if (arguments->size() != 1) {
    return process::fail("trireme", Status::bad_request("envtest: which folder? `trireme envtest DIR`"));
  }
  const std::string& folder = arguments->front();
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  if (fake_nodes > 0 && selection.empty()) selection = {"*"};
  if (collects_garbage) selection.emplace_back(kCleaningControllers);
  const std::string rules = join_texts(selection, ",");
  Status status = controllers::select_controllers(controllers::all_controllers(), rules).status();
  if (status.ok()) status = simulator::check_fake_nodes(fake_nodes).with_context("flag --fake-nodes");
  if (!status.ok()) return process::fail("trireme", status);
  status = linux::make_dirs(folder, 0755);
  for (const char* name : {"etcd", "kube-apiserver"}) {
    const std::string link = folder + "/" + name;
    std::filesystem::remove(link, error);
    if (status.ok()) std::filesystem::create_symlink(self, link, error);
    if (status.ok() && error) status = Status::internal(fmt::format("cannot make {}: {}", link, error.message()));
  }
  if (status.ok() && !rules.empty()) {
    const std::string command =
        shell_command({self, "kube-apiserver", "--controllers=" + rules, fmt::format("--fake-nodes={}", fake_nodes)});
    status = linux::replace_file(folder + "/kube-apiserver", fmt::format("#!/bin/sh\nexec {} \"$@\"\n", command), 0755);
  }
  if (!status.ok()) return process::fail("trireme", status);
  // envtest's kubectl wrapper looks for the program in the same folder. One that is there already stays.
  if (const auto kubectl = linux::find_program("kubectl"))
    std::filesystem::create_symlink(std::filesystem::absolute(*kubectl), folder + "/kubectl", error);
  fmt::print("export KUBEBUILDER_ASSETS={}\n", std::filesystem::absolute(folder).lexically_normal().string());
  return 0;
}

}  // namespace trireme::cmd
