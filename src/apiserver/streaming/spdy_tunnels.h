#pragma once

#include <memory>
#include <string_view>

#include "apiserver/http/request_info.h"
#include "net/websocket.h"

namespace trireme::apiserver {

/// kubectl's WebSocket protocols, which container runtimes before containerd 2 do not know. Every runtime speaks SPDY.
inline constexpr std::string_view kCommandProtocol = "v5.channel.k8s.io";
inline constexpr std::string_view kPortForwardProtocol = "SPDY/3.1+portforward.k8s.io";

/// Carries the channels of kCommandProtocol over SPDY streams of v4.channel.k8s.io. `options` are those of exec or
/// attach.
/// https://github.com/kubernetes/enhancements/tree/master/keps/sig-api-machinery/4006-transition-spdy-to-websockets
std::unique_ptr<net::Tunnel> command_tunnel(const Query& options);

/// For kPortForwardProtocol, whose messages are the bytes of a SPDY connection.
std::unique_ptr<net::Tunnel> port_forward_tunnel();

}  // namespace trireme::apiserver
