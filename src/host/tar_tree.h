#pragma once

#include <string>
#include <vector>

#include "host/archive.h"

/// Folders in a pax stream that GNU tar reads and writes, too: with numeric owners, modes, times, links, holes, devices
/// and extended attributes, among which are the ACLs. No symbolic link is followed, also if a pod makes one meanwhile.
///
/// libarchive's own functions for the disk are not used, because they need libacl, whose licence does not allow a
/// static link into the portable program.
namespace trireme::host {

/// Writes a whole stream of these entries of `folder`. Sockets, and files that are deleted meanwhile, are left out.
Status pack_trees(const std::string& folder, const std::vector<std::string>& names, ByteSink sink);

/// Unpacks into the empty `folder`. BadRequest for a member that would lie outside it.
Status unpack_trees(ByteSource source, const std::string& folder);

}  // namespace trireme::host
