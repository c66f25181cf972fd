#include "node/host_ports.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "api/value.h"
#include "base/base64.h"
#include "base/log.h"
#include "kubelet/cri/runtime.h"
#include "linux/file.h"
#include "linux/process.h"
#include "node/cni_state.h"

namespace trireme::node {
namespace {

namespace cri = kubelet::cri;
namespace nft = linux::nft;

/// A firewall's reload deletes several times in a row.
constexpr auto kSettle = std::chrono::milliseconds(500);
constexpr auto kPluginTimeout = std::chrono::seconds(30);

/// portmap puts at least one rule for each sandbox into this chain.
size_t count_entry_rules() {
  auto socket = nft::Socket::open();
  size_t count = 0;
  for (const nft::Family family : {nft::Family::kIp, nft::Family::kIp6}) {
    if (socket.ok()) count += socket->rules({family, "nat"}, "CNI-HOSTPORT-DNAT").value_or({}).size();
  }
  return count;
}

/// Unavailable while the runtime does not answer.
Result<bool> is_ready(cri::Runtime& runtime, const std::string& sandbox_id) {
  TRY_ASSIGN(const std::vector<cri::Sandbox> found, runtime.list_sandboxes({.id = sandbox_id}));
  return !found.empty() && found.front().state == cri::SandboxState::kReady;
}

Status run_portmap(const std::string& program_folder, const char* command, const PortmapCall& call) {
  const linux::Environment environment = {{"CNI_COMMAND", command},
                                          {"CNI_CONTAINERID", call.sandbox_id},
                                          {"CNI_NETNS", call.network_namespace},
                                          {"CNI_IFNAME", call.interface},
                                          {"CNI_PATH", program_folder}};
  return linux::run_program({program_folder + "/portmap"}, {call.input, environment, kPluginTimeout}).status();
}

Status restore_rules(cri::Runtime& runtime, const std::string& program_folder, const std::stop_token& stop) {
  std::vector<PortmapCall> calls;
  for (const std::string& name : linux::list_dir(kCniResultsFolder)) {
    auto call = portmap_call(linux::read_file(fmt::format("{}/{}", kCniResultsFolder, name)).value_or(""));
    if (!call) continue;
    TRY_ASSIGN(const bool ready, is_ready(runtime, call->sandbox_id));
    if (ready) calls.push_back(std::move(*call));
  }
  if (count_entry_rules() >= calls.size()) return {};
  log::info("Restoring the iptables rules of host ports", {{"pods", static_cast<int64_t>(calls.size())}});
  for (const PortmapCall& call : calls) {
    if (stop.stop_requested()) break;
    TRY(run_portmap(program_folder, "ADD", call));
    // The runtime stops a sandbox before it removes the rules, so this catches a removal that the call has overtaken.
    if (!is_ready(runtime, call.sandbox_id).value_or(true)) TRY(run_portmap(program_folder, "DEL", call));
  }
  return {};
}

}  // namespace

std::optional<PortmapCall> portmap_call(std::string_view cached_result) {
  const api::Value cached = api::parse_value(cached_result).value_or({});
  const api::Value* mappings = cached.at_path({"capabilityArgs", "portMappings"});
  const api::Value* result = cached.find("result");
  if (mappings == nullptr || !mappings->is_array() || mappings->as_array().empty() || result == nullptr) return {};
  const api::Value network = api::parse_value(base64_decode(cached.text_at({"config"})).value_or("")).value_or({});
  const api::Value* plugins = network.find("plugins");
  const api::Value* interfaces = result->find("interfaces");
  if (plugins == nullptr || !plugins->is_array() || interfaces == nullptr || !interfaces->is_array()) return {};
  const auto portmap = std::ranges::find_if(
      plugins->as_array(), [](const api::Value& plugin) { return plugin.text_at({"type"}) == "portmap"; });
  if (portmap == plugins->as_array().end()) return {};

  api::Value input = *portmap;
  input["name"] = network.text_at({"name"});
  input["cniVersion"] = network.text_at({"cniVersion"});
  input["runtimeConfig"] = api::Value::Map{{"portMappings", *mappings}};
  input["prevResult"] = *result;
  PortmapCall call{.sandbox_id = std::string(cached.text_at({"containerId"})),
                   .interface = std::string(cached.text_at({"ifName"})),
                   .input = api::to_json(input)};
  for (const api::Value& interface : interfaces->as_array()) {
    if (const std::string_view path = interface.text_at({"sandbox"}); !path.empty()) call.network_namespace = path;
  }
  return call.sandbox_id.empty() ? std::nullopt : std::optional(std::move(call));
}

Result<std::unique_ptr<nft::Watcher>> keep_host_ports(const std::string& runtime_endpoint,
                                                      const std::string& cni_program_folder,
                                                      std::shared_ptr<Clock> clock) {
  const auto restore = [=, clock = std::move(clock)](const auto& events, const std::stop_token& stop) {
    if (!nft::has_deletion(events, "nat")) return;
    const std::shared_ptr<cri::Runtime> runtime = cri::grpc_runtime(runtime_endpoint);
    Status status;
    for (Duration pause = kSettle; pause < kPluginTimeout && clock->sleep_for(pause, stop); pause *= 2) {
      status = restore_rules(*runtime, cni_program_folder, stop);
      if (status.ok()) return;
    }
    if (!stop.stop_requested()) log::error("The rules of host ports could not be restored", {{"error", status}});
  };
  return nft::Watcher::start("host-ports", 0, restore, nft::Watcher::First::kOverrun);
}

}  // namespace trireme::node
