#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "dns/responder.h"

namespace trireme::client {
class InformerFactory;
}

namespace trireme::dns {

/// Fills the records: first from the state that an earlier server saved, then from the informers. Saved objects that
/// the informers' first lists lack are dropped. Thread-safe.
class RecordFeed {
 public:
  using Save = std::function<void(std::string_view state)>;

  /// Without `informers` the records stay as saved. A `saved_state` that is empty or damaged is ignored. `save` may be
  /// empty; else it is called a few seconds after a change, on a thread of the feed, and by the destructor.
  RecordFeed(client::InformerFactory* informers, std::string_view saved_state, Save save, uint32_t serial);
  ~RecordFeed();
  RecordFeed(const RecordFeed&) = delete;
  RecordFeed& operator=(const RecordFeed&) = delete;

  SharedRecords& records() const;
  /// Whether the informers have delivered their first lists.
  bool synced() const;
  /// Whether a name that the records lack can be reported as absent: they are synced, or were loaded.
  bool complete() const { return loaded_ || synced(); }
  /// Saves a change that has not been saved yet.
  void save_now();

 private:
  struct State;
  void run(const std::stop_token& stop);

  const std::shared_ptr<State> state_;  ///< Shared with the informers' handlers, which outlive the feed.
  const Save save_;
  bool loaded_ = false;
  std::jthread thread_;
};

}  // namespace trireme::dns
