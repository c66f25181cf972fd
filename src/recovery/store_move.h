#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"

/// Makes a move between the stores all or nothing. The state is first copied, which leaves the old store in force. One
/// file, written by `commit_move`, then decides the move; the renames that follow are completed by whichever command or
/// start comes next. The caller of each function holds the data folder's lock.
namespace trireme::recovery {

/// Where a new embedded store is written before the move is committed.
std::string unfinished_store_folder(const config::DataFolder& data);

/// Records that the etcd with these flags is about to get a copy of the state, for `is_target_of_unfinished_move`.
Status begin_move(const config::DataFolder& data, const std::vector<std::string>& etcd);
bool is_target_of_unfinished_move(const config::DataFolder& data, const std::vector<std::string>& etcd);

/// Decides that the state is in the etcd with these flags or, without flags, in the unfinished store.
Status commit_move(const config::DataFolder& data, std::vector<std::string> etcd);

/// Completes a committed move, and returns the folder to which the old store was renamed; empty if there is none. Of a
/// move that was not committed, it stops the cluster's own etcd and renames that one's folder.
Result<std::string> settle_move(const config::DataFolder& data);

}  // namespace trireme::recovery
