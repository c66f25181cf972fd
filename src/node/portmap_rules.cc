#include "node/portmap_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "api/value.h"
#include "base/base64.h"
#include "base/first_failure.h"
#include "base/log.h"
#include "base/text.h"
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

/// portmap deletes by network and sandbox, but does nothing without a mapping.
constexpr const char* kDeletionInput = R"({"type": "portmap", "name": "trireme", "cniVersion": "0.4.0",
    "runtimeConfig": {"portMappings": [{"hostPort": 1, "containerPort": 1, "protocol": "tcp"}]}})";
/// portmap puts at least one rule for each sandbox into this chain.
constexpr const char* kEntryChain = "CNI-HOSTPORT-DNAT";

Result<std::string> run_firewall_tool(std::vector<std::string> words, std::string input = {}) {
  words[0] = linux::find_program(words[0], {"/usr/sbin", "/sbin"}).value_or(words[0]);
  return linux::run_program(words, {.input = std::move(input), .timeout = kPluginTimeout});
}

/// Deletes portmap's chains and the jumps to them. `family` is "ip" or "ip6". Beside other rules it deletes nothing,
/// because iptables might still refuse the table, and the host ports would be lost.
Status delete_portmap_rules(const std::string& family) {
  TRY_ASSIGN(const std::string listing, run_firewall_tool({"nft", "--handle", "list", "table", family, "nat"}));
  const auto is_of_portmap = [](std::string_view name) {
    return name.starts_with("CNI-HOSTPORT-") || name.starts_with("CNI-DN-");
  };
  std::string rules, chains;
  std::string_view chain;
  for (const std::string_view line : split_list(listing, '\n')) {
    const std::vector<std::string_view> words = split_list(line, ' ');
    if (line.starts_with("chain ")) {
      chain = words[1];
      if (!is_of_portmap(chain)) continue;
      rules += fmt::format("flush chain {} nat {}\n", family, chain);
      chains += fmt::format("delete chain {} nat {}\n", family, chain);
    } else if (!is_of_portmap(chain) && line.contains("jump CNI-HOSTPORT-")) {
      rules += fmt::format("delete rule {} nat {} handle {}\n", family, chain, words.back());
    } else if (!is_of_portmap(chain) && !chain.empty() && line.contains("# handle")) {
      return Status::unavailable("it also has other rules; load them with iptables, or move them to another table");
    }
  }
  return run_firewall_tool({"nft", "-f", "-"}, rules + chains).status();
}

/// The network of each sandbox that has rules. iptables cannot read rules that nft has saved and loaded, and portmap
/// then fails for every pod. Such rules are deleted if `may_delete`.
Result<std::map<std::string, std::string>> sandboxes_with_rules(bool may_delete) {
  TRY_ASSIGN(nft::Socket socket, nft::Socket::open());
  std::map<std::string, std::string> networks;
  for (const auto& [family, name] : {std::pair(nft::Family::kIp, "ip"), std::pair(nft::Family::kIp6, "ip6")}) {
    if (!socket.chain({family, "nat"}, kEntryChain).ok()) continue;
    const auto listing = run_firewall_tool({fmt::format("{}tables", name), "--wait", "-t", "nat", "-S"});
    if (!listing.ok()) {
      if (!may_delete || !listing.status().message().contains("incompatible")) return listing.status();
      TRY(delete_portmap_rules(name).with_context("iptables cannot read the table nat, which nft has loaded"));
      continue;
    }
    // -A CNI-HOSTPORT-DNAT -p tcp -m comment --comment "dnat name: \"NETWORK\" id: \"SANDBOX\"" ...
    const std::string unescaped = replace_all(*listing, "\\", "");
    for (const std::string_view line : split_list(unescaped, '\n')) {
      const std::vector<std::string_view> parts = split(line, '"');
      if (parts.size() > 4 && parts[1] == "dnat name: ") networks.emplace(parts[4], parts[2]);
    }
  }
  return networks;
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
  bool has_other_user = false;  // Another runtime, such as Podman, shares portmap's chains.
  for (const std::string& name : linux::list_dir(kCniResultsFolder)) {
    auto call = portmap_call(linux::read_file(fmt::format("{}/{}", kCniResultsFolder, name)).value_or(""));
    if (!call) continue;
    TRY_ASSIGN(const bool ready, is_ready(runtime, call->sandbox_id));
    has_other_user |= !ready && linux::exists(call->network_namespace);
    if (ready) calls.push_back(std::move(*call));
  }
  TRY_ASSIGN(const auto installed, sandboxes_with_rules(!has_other_user));
  // An older saved firewall has rules of sandboxes that are gone, which would take their successors' traffic.
  bool is_intact =
      std::ranges::all_of(calls, [&](const PortmapCall& call) { return installed.contains(call.sandbox_id); });
  FirstFailure failure;
  for (const auto& [id, network] : installed) {
    TRY_ASSIGN(const std::vector<cri::Sandbox> found, runtime.list_sandboxes({.id = id}));
    if (network != "trireme" || !found.empty()) continue;
    is_intact = false;
    failure.note(run_portmap(program_folder, "DEL", {.sandbox_id = id, .interface = "eth0", .input = kDeletionInput}));
  }
  if (is_intact) return {};
  log::info("Restoring the iptables rules of host ports", {{"pods", static_cast<int64_t>(calls.size())}});
  for (const PortmapCall& call : calls) {
    if (stop.stop_requested()) break;
    failure.note(run_portmap(program_folder, "ADD", call));
    // The runtime stops a sandbox before it removes the rules, so this catches a removal that the call has overtaken.
    if (!is_ready(runtime, call.sandbox_id).value_or(true)) failure.note(run_portmap(program_folder, "DEL", call));
  }
  return failure.status();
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

Result<std::unique_ptr<nft::Watcher>> keep_portmap_rules(const std::string& runtime_endpoint,
                                                         const std::string& cni_program_folder,
                                                         std::shared_ptr<Clock> clock,
                                                         std::shared_ptr<nft::Journal> journal) {
  const auto restore = [=, clock = std::move(clock), journal = std::move(journal)](const auto& events,
                                                                                   const std::stop_token& stop) {
    journal->restore();
    if (!nft::has_deletion(events, "nat")) return;
    const std::shared_ptr<cri::Runtime> runtime = cri::grpc_runtime(runtime_endpoint);
    Status status;
    for (Duration pause = kSettle; pause < kPluginTimeout && clock->sleep_for(pause, stop); pause *= 2) {
      status = restore_rules(*runtime, cni_program_folder, stop);
      if (status.ok()) return;
    }
    if (!stop.stop_requested()) log::error("The rules of host ports could not be restored", {{"error", status}});
  };
  return nft::Watcher::start("portmap", 0, restore, nft::Watcher::First::kOverrun);
}

}  // namespace trireme::node
