#pragma once

#include <memory>

#include "net/tls.h"

namespace grpc {
class ChannelCredentials;
}

namespace trireme::store::etcd {

/// Credentials of a gRPC channel that verifies the server by net/trust.h, as all other clients do.
std::shared_ptr<grpc::ChannelCredentials> tls_credentials(const net::TlsClientOptions& tls);

}  // namespace trireme::store::etcd
