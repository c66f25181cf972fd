#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "apiserver/fairness/classifier.h"
#include "apiserver/http/context.h"
#include "base/clock.h"

namespace trireme::apiserver::fairness {

/// A request that needs a seat.
struct Ticket {
  std::shared_ptr<const Classifier> classifier;  ///< Keeps `flow` valid.
  Flow flow;
  size_t bytes = 0;  ///< Of its body.
  Duration arrived{};
  std::shared_ptr<RequestContext> request;
};

/// Decides which requests are executed now, which wait and which are rejected. Each flow has a queue of its own, and
/// the flows of a level take turns, so that a flood delays another flow by one request at most. Used by one thread at a
/// time.
class Seats {
 public:
  /// The most seats of one flow. More would add threads, not throughput.
  static constexpr int kMostOfFlow = 16;
  /// The most bytes of bodies that wait in one flow, and in one level.
  static constexpr size_t kMostBytesOfFlow = size_t{16} << 20;
  static constexpr size_t kMostBytesOfLevel = size_t{128} << 20;

  /// Takes a seat if the request may be executed at once.
  bool try_take(const Ticket& ticket);
  /// Takes a seat even beyond the limits, for a request that has had one before.
  void take(const Flow& flow);
  void release(const Flow& flow);
  /// Queues the request. Else returns why it is rejected, and leaves `ticket` as it is.
  std::string_view enqueue(Ticket& ticket);
  /// A waiting request for which a seat has been taken.
  std::optional<Ticket> next();

  int executing() const { return executing_; }
  struct Load {
    int executing = 0;
    size_t queued = 0;
  };
  Load load_of(const std::string& level) const;

 private:
  struct FlowState {
    int executing = 0;
    size_t bytes = 0;
    std::list<Ticket> queue;
  };
  struct LevelState : Load {
    size_t bytes = 0;
    std::map<std::pair<std::string, std::string>, FlowState> flows;  ///< By schema and distinguisher; no idle ones.
    std::list<FlowState*> turns;                                     ///< The flows with a queue, the next one first.
  };

  FlowState& state_of(const Flow& flow);
  bool has_seat(const Ticket& ticket) const;
  void forget_if_idle(const Flow& flow);

  std::map<std::string, LevelState> levels_;
  int executing_ = 0;
};

}  // namespace trireme::apiserver::fairness
