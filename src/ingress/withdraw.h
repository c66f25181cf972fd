#pragma once

#include "client/client.h"

namespace trireme::ingress {

/// Removes what the built-in ingress has written to the API: its IngressClass, and the addresses in the status of the
/// Ingresses that it has served.
Status withdraw(client::Client client);

}  // namespace trireme::ingress
