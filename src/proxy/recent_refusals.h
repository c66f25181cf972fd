#pragma once

#include <vector>

#include "api/value.h"
#include "linux/nft.h"

/// The kernel notes the new connections that the proxy refuses, in sets of bounded size whose elements expire.
namespace trireme::proxy {

/// Notes a packet, and returns. It has no verdict, so a full set changes nothing for the packet.
inline constexpr const char* kNoteRefusalChain = "note-refusal";

std::vector<linux::nft::Rule> note_refusal_rules(bool ip6);

/// The sets are no part of the table's schema, so that a table without them is taken over with its affinities.
void add_refusal_sets(linux::nft::Batch& batch, const linux::nft::Table& table);

/// A list of api::RequestFailure. The subject is the sender's address, the target the address that it has called, and
/// the reason "80/TCP".
api::Value recent_refusals(int64_t now);

}  // namespace trireme::proxy
