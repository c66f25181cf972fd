#pragma once

#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "net/tls.h"

namespace trireme::process {

/// NAME.crt and NAME.key in `folder`, for a server whose flags name no certificate: what is there, if it is good for a
/// month, else a new self-signed pair.
Status ensure_self_signed(const std::string& folder, const std::string& name, const std::string& address, Clock& clock,
                          net::TlsServerOptions& tls);

}  // namespace trireme::process
