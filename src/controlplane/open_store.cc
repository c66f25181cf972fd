#include "controlplane/open_store.h"

#include <fmt/format.h>

#include <utility>

#include "api/value.h"
#include "base/log.h"
#include "base/text.h"
#include "controlplane/quick_store.h"
#include "net/transport.h"
#include "store/memory_store.h"

namespace trireme::controlplane {
namespace {

/// Only on this machine, where a test environment has just started it.
bool is_stand_in(const std::vector<std::string>& servers) {
  if (servers.size() != 1) return false;
  const std::string& url = servers.front();
  if (!url.starts_with("http://127.0.0.1:") && !url.starts_with("http://localhost:")) return false;
  net::HttpTransportOptions options;
  options.base_url = url;
  const auto transport = net::http_transport(std::move(options));
  if (!transport.ok()) return false;
  net::Request request;
  request.target = "/version";
  const auto answer = (*transport)->round_trip(request);
  if (!answer.ok() || answer->status != 200) return false;
  const auto version = api::parse_value(answer->body);
  const api::Value* server = version.ok() ? version->find("etcdserver") : nullptr;
  return server != nullptr && server->string_or_empty() == kMemoryStore;
}

}  // namespace

void add_etcd_flags(FlagSet& flags, store::EtcdOptions& options) {
  flags.section("Store");
  flags.add("etcd-servers", &options.servers, "URLs of etcd's members");
  flags.add("etcd-cafile", &options.ca_file, "CA of etcd's certificates");
  flags.add("etcd-certfile", &options.certificate_file, "client certificate for etcd");
  flags.add("etcd-keyfile", &options.key_file, "its key");
  flags.add("etcd-prefix", &options.prefix, "what the keys in etcd begin with");
  flags.add("etcd-compaction-interval", &options.compaction_interval,
            "time after which etcd forgets old revisions; 0: this server never asks it to");
}

Result<std::shared_ptr<store::Store>> open_etcd(store::EtcdOptions options, std::shared_ptr<Clock> clock) {
  if (is_stand_in(options.servers)) {
    log::info("Objects are kept in memory, since `trireme etcd` stands in for etcd");
    return std::shared_ptr<store::Store>(store::memory_store(std::move(clock)));
  }
  options.clock = std::move(clock);
  TRY_ASSIGN(auto opened, store::etcd_store(options));
  return quick_to_refuse(std::move(opened));
}

Result<std::vector<std::string>> event_servers(const std::vector<std::string>& overrides) {
  std::vector<std::string> named;
  for (const std::string& each : overrides) {
    const std::vector<std::string_view> parts = split(each, '#');
    const bool is_events = parts.size() == 2 && (parts[0] == "/events" || parts[0] == "events.k8s.io/events");
    const auto urls = is_events ? split_list(parts[1], ';') : std::vector<std::string_view>();
    if (urls.empty()) {
      return Status::bad_request(fmt::format(
          R"(flag --etcd-servers-overrides: "{}" is not /events#URL[;URL]; only events can have an etcd of their own)",
          each));
    }
    const std::vector<std::string> servers(urls.begin(), urls.end());
    if (&each != &overrides.front() && servers != named) {
      return Status::bad_request("flag --etcd-servers-overrides: events are stored once, so name one etcd for them");
    }
    named = servers;
  }
  return named;
}

Result<std::shared_ptr<store::Store>> open_event_store(std::vector<std::string> servers, store::EtcdOptions main,
                                                       std::shared_ptr<Clock> clock) {
  if (servers.empty()) return std::shared_ptr<store::Store>();
  main.servers = std::move(servers);
  return open_etcd(std::move(main), std::move(clock));
}

}  // namespace trireme::controlplane
