#pragma once

#include <map>
#include <string>

#include "base/flags.h"
#include "base/result.h"

/// The security settings that all servers of a cluster must share, because a client may choose among the servers.
namespace trireme::controlplane {

/// By the name of each flag that differs from its default: a SHA-256 of its value, or of its file's content.
using SecurityDigests = std::map<std::string, std::string>;

/// `unset` has the same flags with their defaults. Fails, naming the flag, when a file cannot be read.
Result<SecurityDigests> security_digests(const FlagSet& flags, const FlagSet& unset);

/// Conflict, naming each flag that differs between a server that joins and the cluster.
Status check_same_security(const SecurityDigests& joining, const SecurityDigests& cluster);

/// Takes the digest of --encryption-provider-config again, because a rotation changes that file while the server runs.
Status refresh_encryption_digest(SecurityDigests& digests, const std::string& file);

}  // namespace trireme::controlplane
