#include "controlplane/write_evidence.h"

#include <utility>

#include "store/sqlite_db.h"

namespace trireme::controlplane {

Status try_commit(store::Store& store, std::string_view key) {
  const auto leftover = store.get(key);
  if (!leftover.ok() && !leftover.status().is(Reason::kNotFound)) return leftover.status();
  TRY_ASSIGN(const store::Revision written, store.put(key, share("{}"), leftover.ok() ? leftover->mod_revision : 0));
  return store.remove(key, written).status();
}

Result<store::Revision> WriteEvidence::put(std::string_view key, SharedBytes value, store::Revision expected,
                                           store::LeaseId lease) {
  ++begun_;
  return note_end(inner_->put(key, std::move(value), expected, lease));
}

Result<store::Revision> WriteEvidence::remove(std::string_view key, store::Revision expected) {
  ++begun_;
  return note_end(inner_->remove(key, expected));
}

Result<store::Revision> WriteEvidence::note_end(Result<store::Revision> outcome) {
  ++ended_;
  if (outcome.ok()) {
    has_failed_ = false;
  } else if (const Status& status = outcome.status(); status.is(Reason::kServiceUnavailable) ||
                                                      status.is(Reason::kTimeout) ||
                                                      status.is(Reason::kInternalError)) {
    has_failed_ = true;
  }
  return outcome;
}

Status WriteEvidence::check() {
  const bool is_stalled = ended_ < std::exchange(begun_at_check_, begun_);
  if (!has_failed_ && !is_stalled) return {};
  const Status committed = try_commit(*this, kProbeKey);
  return committed.ok() || store::sqlite::is_disk_full(committed) ? Status()
                                                                  : committed.with_context("writes to the store fail");
}

}  // namespace trireme::controlplane
