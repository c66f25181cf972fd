#pragma once

#include <string>

namespace trireme::diagnosis {

/// The process that listens on a TCP port of this network namespace, as "nginx (process 12)"; "a process" when it
/// cannot be found out, and empty when the port is free.
std::string listener_on(int port);

}  // namespace trireme::diagnosis
