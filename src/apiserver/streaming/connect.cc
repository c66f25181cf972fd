#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "api/types/corev1.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/streaming/containers.h"
#include "apiserver/streaming/kubelets.h"
#include "apiserver/streaming/spdy_tunnels.h"
#include "apiserver/streaming/streaming.h"
#include "base/text.h"
#include "net/pass_on.h"

namespace trireme::apiserver {

namespace {

namespace corev1 = api::corev1;

Status check_node(const corev1::Pod& pod) {
  if (!pod.spec.node_name.empty()) return {};
  return Status::bad_request(fmt::format("pod {} does not have a host assigned", pod.metadata.name));
}

/// The pod's part of a kubelet's path.
std::string path_of(const corev1::Pod& pod) {
  return net::percent_encode(pod.metadata.namespace_) + "/" + net::percent_encode(pod.metadata.name);
}

/// The exchange to join with the kubelet's answer to `request`. Turns the request into one for SPDY when the client
/// offers a WebSocket protocol that this server translates.
std::shared_ptr<net::Exchange> translated(const RequestContext& context, net::Request& request) {
  const bool forwards = context.info.subresource == "portforward";
  const std::string_view protocol = forwards ? kPortForwardProtocol : kCommandProtocol;
  const auto offers = [&](std::string_view line) { return std::ranges::count(split_list(line), protocol) > 0; };
  if (!net::asks_for_websocket(request) ||
      std::ranges::none_of(request.headers.all("Sec-WebSocket-Protocol"), offers)) {
    return context.exchange();
  }
  request.method = "POST";
  request.headers = {{"Connection", "Upgrade"},
                     {"Upgrade", "SPDY/3.1"},
                     {"X-Stream-Protocol-Version", forwards ? "portforward.k8s.io" : "v4.channel.k8s.io"}};
  return net::tunnel_exchange(context.exchange(), std::string(protocol),
                              forwards ? port_forward_tunnel() : command_tunnel(context.query));
}

}  // namespace

void Streaming::connect(const Context& context, const std::string& node, std::string path) {
  if (!net::asks_for_upgrade(context->request())) {
    return context->fail(Status::bad_request("Upgrade request required"));
  }
  auto transport = connect_to_kubelet(options_, node);
  if (!transport.ok()) return context->fail(transport.status());
  net::Request request;
  request.method = context->request().method;
  request.target = std::move(path);
  request.headers = net::upgrade_fields(context->request().headers);
  authn::remove_credentials(request.headers);
  const auto client = translated(*context, request);
  // One session may last for days: not on one of the server's workers.
  const Status started =
      streams_.start(context->user, [context, client, transport = *transport, request](const std::stop_token& stop) {
        const Status passed = net::pass_on(client, *transport, request, stop, [&](int code, net::Headers& headers) {
          headers = context->begin(code, std::move(headers));
        });
        if (passed.is(Reason::kBadRequest) || passed.is(Reason::kInternalError)) return context->fail(passed);
        if (!passed.ok()) context->fail(Status::internal("error dialing backend: " + passed.message()));
      });
  if (!started.ok()) context->fail(started);
}

void Streaming::run(const Context& context) {
  std::string node;
  std::string path;
  auto prepare = [&]() -> Status {
    const Query& query = context->query;
    TRY_ASSIGN(const auto pod, options_.caches->get<corev1::Pod>(context->info.ns, context->info.name));
    TRY_ASSIGN(const std::string container, choose_container(*pod, query.get("container")));
    TRY(check_node(*pod));
    node = pod->spec.node_name;
    path = fmt::format("/{}/{}/{}", context->info.subresource, path_of(*pod), net::percent_encode(container));
    // The kubelet has had names of its own for these since its first days.
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kStreams = {
        {{"stdin", "input"}, {"stdout", "output"}, {"stderr", "error"}, {"tty", "tty"}}};
    char separator = '?';
    for (const auto& [ours, theirs] : kStreams) {
      if (!query.flag(ours)) continue;
      path += fmt::format("{}{}=1", separator, theirs);
      separator = '&';
    }
    for (const std::string& word : query.all("command")) {
      path += fmt::format("{}command={}", separator, net::percent_encode(word));
      separator = '&';
    }
    return {};
  };
  if (Status status = prepare(); !status.ok()) return context->fail(status);
  connect(context, node, std::move(path));
}

void Streaming::port_forward(const Context& context) {
  std::string node;
  std::string path;
  auto prepare = [&]() -> Status {
    TRY_ASSIGN(const auto pod, options_.caches->get<corev1::Pod>(context->info.ns, context->info.name));
    TRY(check_node(*pod));
    node = pod->spec.node_name;
    path = "/portForward/" + path_of(*pod);
    char separator = '?';
    // Only clients that speak WebSocket say them here.
    for (const std::string& port : context->query.all("ports")) {
      path += fmt::format("{}port={}", separator, net::percent_encode(port));
      separator = '&';
    }
    return {};
  };
  if (Status status = prepare(); !status.ok()) return context->fail(status);
  connect(context, node, std::move(path));
}

}  // namespace trireme::apiserver
