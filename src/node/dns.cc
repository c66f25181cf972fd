#include "node/dns.h"

#include <fmt/format.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <sstream>

#include "api/dns_service.h"
#include "api/types/corev1.h"
#include "base/log.h"
#include "base/text.h"
#include "client/get_or_create.h"
#include "client/informer_factory.h"
#include "dns/dns_server.h"
#include "linux/file.h"
#include "linux/netlink_client.h"
#include "linux/netlink_monitor.h"
#include "node/dns_fallback.h"
#include "node/dns_redirect.h"

namespace trireme::node {
namespace {

constexpr const char* kLoopback = "lo";
constexpr size_t kLargestNamesFile = size_t{256} << 20;

std::string record_file(const std::string& folder) { return folder + "/addresses"; }
std::string names_file(const std::string& folder) { return folder + "/names"; }

/// Without a sync, because a file that a power cut has torn is ignored, and flash memory wears.
void save_names(const std::string& file, std::string_view state) {
  const std::string unfinished = file + ".new";
  Status status = linux::write_file(unfinished, state);
  if (status.ok() && ::rename(unfinished.c_str(), file.c_str()) != 0)
    status = linux::errno_status("write", file, errno);
  if (!status.ok()) log::warning("The cluster's names could not be saved", {{"error", status}});
}

std::vector<std::string> fallback_command(const NodeDnsOptions& options) {
  std::vector<std::string> words = {options.fallback_program,
                                    "dns",
                                    "--fallback",
                                    "--ready-file=" + DnsFallback::ready_file(options.folder),
                                    "--state-dir=" + options.folder,
                                    "--cluster-domain=" + options.domain,
                                    "--resolv-conf=" + options.resolv_conf};
  for (const auto& [flag, values] :
       {std::pair("cluster-dns", &options.addresses), std::pair("reverse-ranges", &options.ranges),
        std::pair("dns-upstream", &options.upstreams), std::pair("dns-stub-domain", &options.stub_domains),
        std::pair("dns-host", &options.hosts)}) {
    for (const std::string& value : *values) words.push_back(fmt::format("--{}={}", flag, value));
  }
  return words;
}

Result<linux::Address> loopback_address(linux::Netlink& netlink, const std::string& text) {
  const auto parsed = IpAddress::parse(text);
  if (!parsed) return Status::bad_request(fmt::format("\"{}\" is no address", text));
  TRY_ASSIGN(const linux::Link link, netlink.link(kLoopback));
  linux::Address address;
  address.link = link.index;
  address.prefix = IpPrefix::host(*parsed);
  // No duplicate can be on the loopback interface: an IPv6 address counts at once.
  if (parsed->is_ipv6()) address.flags = IFA_F_NODAD;
  return address;
}

Status assign(const std::vector<std::string>& addresses) {
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  for (const std::string& text : addresses) {
    TRY_ASSIGN(const linux::Address address, loopback_address(netlink, text));
    Status status = netlink.add_address(address);
    if (!status.ok() && !status.is(Reason::kAlreadyExists)) return status;
  }
  return {};
}

}  // namespace

dns::DnsOptions server_options(const NodeDnsOptions& options) {
  return {.addresses = options.addresses,
          .port = kDnsListenPort,
          .public_port = kDnsPort,
          .domain = options.domain,
          .reverse_ranges = options.ranges,
          .resolv_conf = options.resolv_conf,
          .upstreams = options.upstreams,
          .stub_domains = options.stub_domains,
          .hosts = options.hosts};
}

NodeDns::NodeDns() = default;

NodeDns::~NodeDns() {
  if (server_) server_->save_now();  // The fallback reads the names next.
}

void NodeDns::end_fallback() {
  if (fallback_) fallback_->cancel();
}

Result<std::unique_ptr<NodeDns>> NodeDns::start(const NodeDnsOptions& options, client::InformerFactory* informers,
                                                std::shared_ptr<Clock> clock,
                                                std::shared_ptr<api::RecentFailures> failures) {
  TRY(linux::make_dirs(options.folder, 0755));
  std::vector<std::string> recorded = options.addresses;
  if (auto before = linux::read_file(record_file(options.folder)); before.ok()) {
    std::istringstream lines(*before);
    for (std::string line; std::getline(lines, line);) {
      if (std::find(recorded.begin(), recorded.end(), line) == recorded.end()) recorded.push_back(line);
    }
  }
  // Written before anything is assigned: a crash must not leave an address that nobody knows of.
  if (informers != nullptr) {
    TRY(linux::update_file(record_file(options.folder), fmt::format("{}\n", join_texts(recorded, "\n")), 0644));
  }
  TRY(assign(options.addresses));

  std::unique_ptr<NodeDns> node(new NodeDns());
  dns::DnsOptions server = server_options(options);
  const std::string names = names_file(options.folder);
  dns::DnsDeps deps{informers, std::move(clock), linux::read_file(names, kLargestNamesFile).value_or("")};
  if (informers != nullptr) deps.save = [names](std::string_view state) { save_names(names, state); };
  deps.failures = std::move(failures);
  if (informers == nullptr) server.metrics_port = -1;
  auto started = dns::DnsServer::start(std::move(server), std::move(deps));
  if (!started.ok())
    return started.status().with_context("the cluster's DNS server (--cluster-dns=none leaves it out)");
  node->server_ = std::move(*started);
  if (!options.fallback_program.empty()) {
    auto fallback = DnsFallback::start(options.folder, fallback_command(options));
    if (fallback.ok()) {
      node->fallback_ = std::move(*fallback);
    } else {
      log::warning("Pods will resolve no names while this process is down", {{"error", fallback.status()}});
    }
  }
  TRY_ASSIGN(node->redirect_, DnsRedirect::start(options.addresses));
  if (informers != nullptr && options.yields) node->redirect_->yield_to_pods(*informers);
  TRY_ASSIGN(node->monitor_,
             linux::NetlinkMonitor::start([addresses = options.addresses](const linux::NetlinkMessage& message) {
               const auto* change = std::get_if<linux::Address>(&message.object);
               const bool lost = std::holds_alternative<std::monostate>(message.object);
               const bool ours =
                   change != nullptr && message.removed &&
                   std::find(addresses.begin(), addresses.end(), change->prefix.address.to_string()) != addresses.end();
               if (!ours && !lost) return;
               if (ours) {
                 log::warning("An address of the cluster's DNS was taken away; it is put back",
                              {{"address", change->prefix.to_string()}});
               }
               if (Status status = assign(addresses); !status.ok()) {
                 log::error("The cluster's DNS has lost its address", {{"error", status}});
               }
             }));
  return node;
}

Status remove_node_dns(const std::string& folder) {
  auto recorded = linux::read_file(record_file(folder));
  if (!recorded.ok()) return recorded.status().is(Reason::kNotFound) ? Status() : recorded.status();
  DnsFallback::end(folder);
  TRY(remove_dns_redirect());
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  std::istringstream lines(*recorded);
  for (std::string line; std::getline(lines, line);) {
    if (line.empty()) continue;
    TRY_ASSIGN(const linux::Address address, loopback_address(netlink, line));
    Status status = netlink.delete_address(address);
    if (!status.ok() && !status.is(Reason::kNotFound)) return status;
  }
  return linux::remove_tree(folder);
}

Status ensure_dns_service(client::Client client, const std::vector<std::string>& addresses) {
  using api::corev1::Service;
  Service service;
  service.metadata.namespace_ = api::kDnsServiceNamespace;
  service.metadata.name = api::kDnsServiceName;
  service.metadata.labels["k8s-app"] = "kube-dns";
  service.metadata.labels["kubernetes.io/cluster-service"] = "true";
  service.metadata.labels["kubernetes.io/name"] = "CoreDNS";
  service.metadata.labels[api::kServiceProxyName] = api::kBuiltInDnsProxy;
  service.metadata.annotations["prometheus.io/port"] = "9153";
  service.metadata.annotations["prometheus.io/scrape"] = "true";
  service.spec.cluster_ip = addresses.front();
  service.spec.cluster_ips = addresses;
  if (addresses.size() > 1) {
    service.spec.ip_family_policy = "RequireDualStack";
    for (const std::string& address : addresses) {
      service.spec.ip_families.emplace_back(address.contains(':') ? "IPv6" : "IPv4");
    }
  }
  const auto port = [&](const char* name, const char* protocol, int number) {
    auto& each = service.spec.ports.emplace_back();
    each.name = name;
    each.protocol = protocol;
    each.port = number;
  };
  port("dns", "UDP", 53);
  port("dns-tcp", "TCP", 53);
  port("metrics", "TCP", 9153);
  const auto present = client::get_or_create(client, service);
  TRY(present.status().with_context("service kube-system/kube-dns"));
  if (present->spec.cluster_ip != addresses.front()) {
    log::warning("The service kube-dns has another address than the nodes' DNS server",
                 {{"service", present->spec.cluster_ip}, {"server", addresses.front()}});
  }
  return {};
}

Status release_dns_service(client::Client client) {
  using api::corev1::Service;
  auto service = client.get<Service>(api::kDnsServiceNamespace, api::kDnsServiceName);
  if (!service.ok()) return service.status().is(Reason::kNotFound) ? Status() : service.status();
  if (service->metadata.labels.get(api::kServiceProxyName) != api::kBuiltInDnsProxy) return {};
  if (service->spec.selector.empty())
    return client.remove<Service>(api::kDnsServiceNamespace, api::kDnsServiceName, {.uid = service->metadata.uid});
  service->metadata.labels.erase(api::kServiceProxyName);
  return client.update(*service).status();
}

}  // namespace trireme::node
