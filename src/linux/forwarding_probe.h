#pragma once

#include "base/clock.h"
#include "base/ip_address.h"
#include "base/result.h"

namespace trireme::linux {

/// Hands the default gateway of a network namespace a UDP packet from and to `address`, which is the namespace's own,
/// and waits for its return. That tests the gateway's forwarding and its filters without a second machine. Fails if the
/// packet cannot be sent, as without CAP_NET_RAW.
Result<bool> gateway_forwards(int net_namespace, const IpAddress& address, Duration timeout);

}  // namespace trireme::linux
