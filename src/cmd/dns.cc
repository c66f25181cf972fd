#include "node/dns.h"

#include <memory>

#include "base/log.h"
#include "client/informer_factory.h"
#include "cmd/commands.h"
#include "linux/file.h"
#include "process/component.h"
#include "process/connect.h"
#include "proxy/yielder.h"

namespace trireme::cmd {

int dns(const std::vector<std::string>& words) {
  process::CommonOptions options;
  FlagSet flags = process::common_flags("dns --kubeconfig FILE [flags]", options);
  node::NodeDnsOptions dns_options;
  dns_options.folder = "/var/lib/trireme/dns";
  dns_options.addresses = {"10.96.0.10"};
  dns_options.ranges = {"10.96.0.0/16", "10.244.0.0/16"};
  bool remove = false;
  bool fallback = false;
  std::string ready_file;
  flags.add("cluster-dns", &dns_options.addresses, "addresses to serve; they are put on the loopback interface");
  flags.add("cluster-domain", &dns_options.domain, "domain of the cluster");
  flags.add("reverse-ranges", &dns_options.ranges, "networks of services and pods");
  flags.add("resolv-conf", &dns_options.resolv_conf, "file that names the servers for all other names");
  flags.add("dns-upstream", &dns_options.upstreams, "ask these servers instead");
  flags.add("dns-stub-domain", &dns_options.stub_domains, "DOMAIN=ADDRESS[,ADDRESS]; may be repeated");
  flags.add("dns-host", &dns_options.hosts, "NAME=ADDRESS or *.DOMAIN=ADDRESS; may be repeated");
  flags.add("state-dir", &dns_options.folder, "folder of the saved names and the assigned addresses");
  flags.add("fallback", &fallback, "serve only the saved names, without an API server");
  flags.add("ready-file", &ready_file, "create this file when names are served");
  flags.add("remove", &remove, "remove the addresses from the interface, and exit");
  if (const auto code = process::parse(flags, words, options, "dns")) return *code;
  if (remove) {
    Status removed = node::remove_node_dns(dns_options.folder);
    return removed.ok() ? 0 : process::fail("dns", removed);
  }
  std::unique_ptr<client::InformerFactory> informers;
  std::unique_ptr<node::NodeDns> running;
  Result<std::jthread> yielder = std::jthread();
  Status status = process::run_until_signal([&](const std::stop_token&) -> Status {
    if (!fallback) {
      TRY_ASSIGN(auto raw, process::connect_by_kubeconfig(options.kubeconfig, "trireme-dns"));
      informers = std::make_unique<client::InformerFactory>(raw, real_clock());
    }
    TRY_ASSIGN(running, node::NodeDns::start(dns_options, informers.get(), real_clock()));
    if (informers) informers->start();
    // The fallback runs exactly while the node's announcer does not.
    if (fallback) yielder = proxy::yield_announced_addresses();
    if (!yielder.ok())
      log::warning("This node keeps its load balancer addresses until it starts", {{"error", yielder.status()}});
    // A full disk does not keep names from being served.
    if (!ready_file.empty()) static_cast<void>(linux::write_file(ready_file, ""));
    return {};
  });
  running.reset();
  informers.reset();
  return status.ok() ? 0 : process::fail("dns", status);
}

}  // namespace trireme::cmd
