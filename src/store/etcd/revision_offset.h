#pragma once

#include <memory>
#include <string_view>

#include "base/result.h"
#include "store/etcd/client.h"

/// A number in etcd that is added to all of etcd's revisions (docs/adr/0029-revisions-never-repeat.md). It is raised
/// when a history is replaced, so that no revision is used twice. It is 0 while its key is absent.
namespace trireme::store::etcd {

inline constexpr std::string_view kRevisionOffsetKey = "trireme-revision-offset";

/// InternalError if `text`, the key's value, is no offset.
Result<Revision> parse_revision_offset(std::string_view text);

/// Returns a client whose revisions include the offset. Revisions up to the offset count as compacted. The client reads
/// the offset before its first call and at each watch; a watch that finds another offset fails.
std::shared_ptr<Client> with_revision_offset(std::shared_ptr<Client> plain);

/// Raises the offset to `at_least`, and to at least `gap` above the newest revision.
Status raise_revision_offset(Client& plain, Revision at_least, Revision gap);

}  // namespace trireme::store::etcd
