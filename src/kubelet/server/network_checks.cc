#include "kubelet/server/network_checks.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "base/base64.h"
#include "dns/lookup.h"
#include "kubelet/pods/container_runner.h"
#include "kubelet/spec/resources.h"
#include "linux/file.h"
#include "linux/reach.h"
#include "net/first_answer.h"

namespace trireme::kubelet {
namespace {

constexpr int kMostChecksAtOnce = 8;
constexpr size_t kMostCheckBytes = 16 << 10;
constexpr size_t kLargestSocketTable = 16 << 20;
/// Long enough for one repetition of a lost SYN.
constexpr auto kCheckPatience = std::chrono::seconds(2);

Result<IpAddress> address_to_check(const api::Value& request) {
  const auto address = IpAddress::parse(request.text_at({"address"}));
  if (!address || !address->is_global_unicast())
    return Status::bad_request("address: not that of a node, pod or service");
  return *address;
}

Result<api::Value> list_listeners(const std::string& process, bool is_udp) {
  api::Value listeners = api::Value::array();
  for (const char* family : {"", "6"}) {
    const auto table =
        linux::read_file(fmt::format("{}/net/{}{}", process, is_udp ? "udp" : "tcp", family), kLargestSocketTable);
    if (!table.ok() && *family == '\0') return table.status();
    for (const linux::Listener& each : linux::parse_listeners(table.ok() ? *table : "", is_udp))
      listeners.push_back(api::Value::Map{{"address", each.address.to_string()}, {"port", int64_t{each.port}}});
  }
  return listeners;
}

Result<api::Value> try_connection(const linux::Origin& origin, const api::Value& request) {
  TRY_ASSIGN(const IpAddress address, address_to_check(request));
  const api::Value* port = request.find("port");
  if (port == nullptr || !port->is_int()) return Status::bad_request("port: required");
  const linux::Attempt attempt =
      linux::connect_once(origin, SOCK_STREAM, address, static_cast<uint16_t>(port->as_int()), kCheckPatience);
  if (attempt.error != 0) return api::Value(api::Value::Map{{"failure", std::strerror(attempt.error)}});
  const net::FirstAnswer first =
      net::read_first_answer(attempt.socket.get(), request.find("tls") != nullptr,
                             std::string(request.text_at({"tls"})), request.text_at({"send"}));
  return api::Value(api::Value::Map{{"certificate", first.certificate_pem},
                                    {"bytes", base64_encode(first.bytes)},
                                    {"timedOut", first.has_timed_out}});
}

Result<api::Value> ask_cluster_dns(const linux::Origin& origin, const KubeletOptions& options,
                                   const api::Value& request) {
  const auto server = IpAddress::parse(options.cluster_dns.empty() ? "" : options.cluster_dns.front());
  if (!server) return Status::unavailable("the kubelet has no cluster DNS");
  std::string text(request.text_at({"name"}));
  if (text.ends_with(".svc")) text += "." + options.cluster_domain;
  TRY_ASSIGN(const auto addresses,
             dns::look_up(origin, *server, text, request.find("ipv6") != nullptr, kCheckPatience));
  api::Value answer =
      api::Value::Map{{"name", text}, {"server", server->to_string()}, {"addresses", api::Value::array()}};
  if (!addresses) return answer;
  answer["answered"] = true;
  for (const IpAddress& address : *addresses) answer["addresses"].push_back(address.to_string());
  return answer;
}

/// The running containers that have lost a process for lack of memory. With cgroup v2 the whole container is killed.
api::Value killed_processes(const NodeServices& node, const PodManager& pods) {
  api::Value kills = api::Value::array();
  if (!node.cgroups || node.cgroups->v2()) return kills;
  for (const api::corev1::Pod& pod : pods.pods()) {
    for (const api::corev1::ContainerStatus& container : pod.status.container_statuses) {
      const size_t scheme = container.container_id.find("://");
      if (!container.state.running || scheme == std::string::npos) continue;
      const std::string group = container_cgroup(*node.cgroups, pod_cgroup(node.options.cgroup_root, pod),
                                                 container.container_id.substr(scheme + 3));
      if (node.cgroups->memory_limit(group) == 0) continue;
      if (const auto count = static_cast<int64_t>(node.cgroups->details(group).oom_kills); count > 0)
        kills.push_back(api::Value::Map{{"subject", pod.metadata.uid}, {"target", container.name}, {"count", count}});
    }
  }
  return kills;
}

}  // namespace

Result<std::string> NetworkChecks::process_folder(const api::Value& request) {
  if (request.text_at({"pod"}).empty()) return std::string("/proc/self");
  const auto worker = pods_.find(request.text_at({"namespace"}), request.text_at({"pod"}));
  if (!worker) return Status::not_found("the pod has no control group on its node");
  return process_folder_of(node_, *worker->pod());
}

Result<api::Value> NetworkChecks::sandboxes() {
  TRY_ASSIGN(const std::vector<cri::Sandbox> listed, node_.runtime->list_sandboxes({}));
  const std::scoped_lock lock(addresses_mutex_);
  auto known = std::exchange(addresses_, {});
  api::Value ready = api::Value::array();
  for (const cri::Sandbox& each : listed) {
    if (each.state != cri::SandboxState::kReady) continue;
    std::vector<std::string>& ips = addresses_[each.id] = std::move(known[each.id]);
    if (ips.empty()) ips = node_.runtime->sandbox_status(each.id).value_or({}).ips;
    ready.push_back(api::Value::Map{{"namespace", each.metadata.ns},
                                    {"pod", each.metadata.name},
                                    {"since", int64_t{each.created_at / std::nano::den}},
                                    {"addresses", api::Value::Array(ips.begin(), ips.end())}});
  }
  return ready;
}

Result<api::Value> NetworkChecks::answer(const std::string& kind, const api::Value& request) {
  if (kind == "failures" && node_.network.recent_failures) {
    api::Value failures = node_.network.recent_failures();
    failures["sandboxes"] = sandboxes().value_or({});
    failures["memory"] = killed_processes(node_, pods_);
    return failures;
  }
  if (kind == "path") {
    TRY_ASSIGN(const IpAddress address, address_to_check(request));
    TRY_ASSIGN(const linux::PacketSizes sizes, linux::measure_path(address));
    return api::Value(api::Value::Map{{"mtu", int64_t{sizes.mtu}}, {"largest", int64_t{sizes.largest}}});
  }
  TRY_ASSIGN(const std::string process, process_folder(request));
  if (kind == "listeners") return list_listeners(process, request.text_at({"protocol"}) == "UDP");
  const Descriptor space(::open((process + "/ns/net").c_str(), O_RDONLY | O_CLOEXEC));
  if (!space.valid()) return linux::errno_status("open the network namespace of", process, errno);
  const linux::Origin origin{space.get(), IpAddress::parse(request.text_at({"source"})).value_or(IpAddress())};
  if (kind == "connection") return try_connection(origin, request);
  if (kind == "name") return ask_cluster_dns(origin, node_.options, request);
  return Status::not_found("there is no such check");
}

Result<std::string> NetworkChecks::run(const std::string& kind, const std::string& body) {
  if (body.size() > kMostCheckBytes) return Status::bad_request("the request is too large");
  TRY_ASSIGN(const api::Value request, api::parse_value(body));
  const Result<api::Value> answered = ++running_ > kMostChecksAtOnce
                                          ? Status(Reason::kTooManyRequests, "too many checks run on this node")
                                          : answer(kind, request);
  --running_;
  TRY(answered.status());
  return api::to_json(*answered);
}

}  // namespace trireme::kubelet
