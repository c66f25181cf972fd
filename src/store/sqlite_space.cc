#include <fmt/format.h>

#include "store/sqlite_writer.h"

// The ledger's counts are saved now and then, with their revision. A start adds the rows after it, which a release
// without a ledger may have written. Only if those have been swept since does it read the whole file.

namespace trireme::store::sqlite {

Status Writer::save_space() {
  if (!space_) return {};
  return save_space_.bind(1, current()).bind(2, space_->current_bytes()).bind(3, space_->old_bytes()).run();
}

Status Writer::load_space() {
  const auto saved = [&](std::string_view name) {
    return db_->number(fmt::format("SELECT max(value) FROM meta WHERE name = '{}'", name));
  };
  const auto bytes_of = [&](const std::string& rows) {
    return db_->number(fmt::format("SELECT sum(length(key) + ifnull(length(value), 0) + {}) FROM history WHERE {}",
                                   SpaceLedger::kRowBytes, rows));
  };
  TRY_ASSIGN(const Revision counted, saved("counted"));
  if (counted == 0 || counted < swept_ || counted > current()) {
    TRY_ASSIGN(const int64_t all, bytes_of("true"));
    TRY_ASSIGN(const int64_t live, bytes_of("create_rev <> 0 AND rev IN (SELECT max(rev) FROM history GROUP BY key)"));
    space_->committed(current(), all, all - live);
    return {};
  }
  TRY_ASSIGN(const int64_t live, saved("current_bytes"));
  TRY_ASSIGN(const int64_t old, saved("old_bytes"));
  TRY_ASSIGN(const int64_t added, bytes_of(fmt::format("rev > {}", counted)));
  TRY_ASSIGN(const int64_t deletions, bytes_of(fmt::format("rev > {} AND create_rev = 0", counted)));
  TRY_ASSIGN(const int64_t replaced,
             bytes_of(fmt::format("rev IN (SELECT prev_rev FROM history WHERE rev > {})", counted)));
  space_->committed(current(), live + old + added, old + deletions + replaced);
  space_saved_at_ = counted;
  return {};
}

}  // namespace trireme::store::sqlite
