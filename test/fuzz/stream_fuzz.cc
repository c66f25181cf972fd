// What arrives in streams: WebSocket frames of a client and SPDY frames of a runtime, through a tunnel; the frames of a
// watch; a container's log; a proxied page.
#include <memory>
#include <string>
#include <utility>

#include "apiserver/streaming/links.h"
#include "apiserver/streaming/spdy_tunnels.h"
#include "client/watch_frames.h"
#include "fuzz.h"
#include "kubelet/logs/cri_log.h"
#include "net/server_exchange.h"
#include "net/websocket.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {
    "\x82\x83mask\x6d\x01\x02\x89\x81maskp\x88\x82mask\x6e\x89",
    "\x02\xfe\x01\x01mask rest of a long frame",
    "\x80\x03\x01\x06\x01\x01\x01\x04ping",
    "{\"type\":\"ADDED\",\"object\":{\"kind\":\"Pod\"}}\n{\"type\":\"ERROR\",\"object\":{}}\n",
    "2026-01-02T03:04:05.123456789+01:00 stdout P a line",
    "<a href='/x'><!-- <img src=/y> --><script>a<b</script><form action=\"//pod/z\">",
    nullptr};

namespace {

void pass_through(std::unique_ptr<net::Tunnel> tunnel, std::string_view bytes) {
  const net::Request request{.headers = {{"Connection", "Upgrade"},
                                         {"Upgrade", "websocket"},
                                         {"Sec-WebSocket-Version", "13"},
                                         {"Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="}}};
  const auto client = std::make_shared<net::ServerExchange>(request, std::weak_ptr<net::Waker>(), 0);
  client->allow_upgrade();
  const auto exchange = net::tunnel_exchange(client, "protocol", std::move(tunnel));
  require(exchange->upgrade({}, [](std::string_view) { return true; }), "the upgrade is accepted");
  for (const std::string_view part : {bytes.substr(0, bytes.size() / 3), bytes.substr(bytes.size() / 3)}) {
    if (part.empty()) continue;
    exchange->write(share(std::string(part)));
    client->deliver(part);
  }
  client->deliver({});
  exchange->finish();
  client->close();
}

}  // namespace
}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  const std::string_view text = fuzz::text_of(data, size);
  fuzz::pass_through(apiserver::command_tunnel(apiserver::Query("stdin=1&stdout=1&stderr=1&tty=1")), text);
  fuzz::pass_through(apiserver::port_forward_tunnel(), text);
  for (const auto format : {client::WatchFrames::Format::kJson, client::WatchFrames::Format::kProtobuf}) {
    client::WatchFrames frames(format);
    frames.append(text);
    for (auto event = frames.next(); event.ok() && *event;) event = frames.next();
  }
  (void)client::decode_status(text);
  (void)kubelet::parse_log_line(text);
  const std::string page = apiserver::rewrite_links(text, {"/proxy", "pod", "server"});
  fuzz::require(text.contains('<') || page == text, "text without tags stays as it is");
  return 0;
}
