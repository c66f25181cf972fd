#include "kubelet/server/runtime_streams.h"

#include <fmt/format.h>

#include <charconv>

#include "kubelet/server/idle_timeout.h"
#include "net/pass_on.h"
#include "net/query.h"
#include "net/transport.h"
#include "net/url.h"

namespace trireme::kubelet {
namespace {

void refuse(net::Exchange& exchange, const Status& status) {
  exchange.respond(status.code(), {{"Content-Type", "text/plain; charset=utf-8"}}, status.message());
}

/// What a query asks for, by the kubelet's own names.
struct Asked {
  cri::StreamOptions streams;
  std::vector<std::string> command;
  std::vector<int32_t> ports;
};

Result<Asked> read_query(std::string_view query) {
  Asked asked;
  const net::Query given(query);
  asked.streams.in = given.flag("input");
  asked.streams.out = given.flag("output");
  asked.streams.err = given.flag("error");
  asked.streams.tty = given.flag("tty");
  asked.command = given.all("command");
  for (const std::string& value : given.all("port")) {
    uint16_t port = 0;
    const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), port);
    if (error != std::errc() || end != value.data() + value.size() || port == 0) {
      return Status::bad_request(fmt::format("invalid port \"{}\"", value));
    }
    asked.ports.push_back(port);
  }
  // A terminal has one output; clients that ask for both get it there.
  if (asked.streams.tty) asked.streams.err = false;
  return asked;
}

}  // namespace

bool RuntimeStreams::serves(const std::vector<std::string>& path) const {
  if (path.empty()) return false;
  // With the pod's uid before the container's name, too, as upstream's kubelet has it.
  if (path[0] == "exec" || path[0] == "attach") return path.size() == 4 || path.size() == 5;
  return path[0] == "portForward" && (path.size() == 3 || path.size() == 4);
}

Result<std::string> RuntimeStreams::prepare(const std::vector<std::string>& path, std::string_view query) {
  TRY_ASSIGN(const Asked asked, read_query(query));
  const auto worker = pods_.find(path[1], path[2]);
  if (!worker) return Status::not_found("pod does not exist");
  TRY_ASSIGN(const RuntimePod runtime, node_.observer.observe(worker->pod()->metadata.uid));
  if (path[0] == "portForward") {
    const cri::SandboxStatus* sandbox = runtime.newest_sandbox();
    if (sandbox == nullptr) return Status::not_found(fmt::format("pod not found (\"{}_{}\")", path[2], path[1]));
    return node_.runtime->port_forward(sandbox->id, asked.ports);
  }
  if (!asked.streams.in && !asked.streams.out && !asked.streams.err) {
    return Status::bad_request("you must specify at least 1 of stdin, stdout, stderr");
  }
  const cri::ContainerStatus* container = runtime.latest(path.back());
  if (container == nullptr || container->state != cri::ContainerState::kRunning) {
    return Status::internal(fmt::format("container not found (\"{}\")", path.back()));
  }
  if (path[0] == "attach") {
    // A process has a terminal from its start or never.
    cri::StreamOptions streams = asked.streams;
    const auto spec = find_any_container(*worker->pod(), path.back());
    streams.tty = spec && spec->tty;
    if (streams.tty) streams.err = false;
    return node_.runtime->attach(container->id, streams);
  }
  return node_.runtime->exec(container->id, asked.command, asked.streams);
}

void RuntimeStreams::serve(const std::shared_ptr<net::Exchange>& exchange, const std::vector<std::string>& path,
                           std::stop_token stop) {
  if (!net::asks_for_upgrade(exchange->request())) {
    return refuse(*exchange, Status::bad_request("Upgrade request required"));
  }
  sessions_.post([this, exchange, path, stop = std::move(stop)] {
    const auto run = [&]() -> Status {
      TRY_ASSIGN(const std::string prepared, prepare(path, exchange->request().query()));
      TRY_ASSIGN(const net::Url url, net::Url::parse(prepared));
      net::Request request;
      request.method = exchange->request().method;
      request.target = url.target();
      request.headers = net::upgrade_fields(exchange->request().headers);
      TRY_ASSIGN(const auto transport, net::http_transport({.base_url = url.origin()}));
      const auto limited = with_idle_timeout(exchange, node_.clock, node_.options.streaming_connection_idle_timeout);
      return net::pass_on(limited, *transport, request, stop);
    };
    if (const Status status = run(); !status.ok()) refuse(*exchange, status);
  });
}

}  // namespace trireme::kubelet
