#include "apiserver/fairness/seats.h"

#include <algorithm>

namespace trireme::apiserver::fairness {

Seats::Load Seats::load_of(const std::string& level) const {
  const auto found = levels_.find(level);
  return found == levels_.end() ? Load() : Load(found->second);
}

Seats::FlowState& Seats::state_of(const Flow& flow) {
  return levels_[flow.level->name].flows[{flow.schema->metadata.name, flow.distinguisher}];
}

void Seats::forget_if_idle(const Flow& flow) {
  const FlowState& state = state_of(flow);
  if (state.executing > 0 || !state.queue.empty()) return;
  auto& flows = levels_[flow.level->name].flows;
  flows.erase({flow.schema->metadata.name, flow.distinguisher});
  if (flows.empty()) levels_.erase(flow.level->name);
}

bool Seats::has_seat(const Ticket& ticket) const {
  const Level& own = *ticket.flow.level;
  const int executing = load_of(own.name).executing;
  // As upstream, a level without shares still executes one request at a time.
  if (executing < std::max(own.seats, 1)) return true;
  if (executing >= own.most_seats) return false;
  int idle = 0;  // lendable seats that neither their levels nor borrowers use
  for (const auto& [name, level] : ticket.classifier->levels())
    idle += std::min(level.lendable, level.seats - load_of(name).executing);
  return idle > 0;
}

bool Seats::try_take(const Ticket& ticket) {
  const FlowState& state = state_of(ticket.flow);
  const bool free = state.queue.empty() && state.executing < kMostOfFlow && has_seat(ticket);
  if (free) take(ticket.flow);
  if (!free) forget_if_idle(ticket.flow);
  return free;
}

void Seats::take(const Flow& flow) {
  ++state_of(flow).executing;
  ++levels_[flow.level->name].executing;
  ++executing_;
}

void Seats::release(const Flow& flow) {
  --state_of(flow).executing;
  --levels_[flow.level->name].executing;
  --executing_;
  forget_if_idle(flow);
}

std::string_view Seats::enqueue(Ticket& ticket) {
  const Level& limits = *ticket.flow.level;
  if (limits.most_queued == 0) return "concurrency-limit";
  FlowState& state = state_of(ticket.flow);
  LevelState& level = levels_[limits.name];
  if (state.queue.size() >= limits.most_queued_of_flow || level.queued >= limits.most_queued ||
      state.bytes + ticket.bytes > kMostBytesOfFlow || level.bytes + ticket.bytes > kMostBytesOfLevel) {
    forget_if_idle(ticket.flow);
    return "queue-full";
  }
  if (state.queue.empty()) level.turns.push_back(&state);
  ++level.queued;
  level.bytes += ticket.bytes;
  state.bytes += ticket.bytes;
  state.queue.push_back(std::move(ticket));
  return {};
}

std::optional<Ticket> Seats::next() {
  for (auto& [name, level] : levels_) {
    const auto turn =
        std::ranges::find_if(level.turns, [](const FlowState* each) { return each->executing < kMostOfFlow; });
    if (turn == level.turns.end() || !has_seat((*turn)->queue.front())) continue;
    FlowState& state = **turn;
    Ticket ticket = std::move(state.queue.front());
    state.queue.pop_front();
    level.turns.erase(turn);
    if (!state.queue.empty()) level.turns.push_back(&state);
    --level.queued;
    level.bytes -= ticket.bytes;
    state.bytes -= ticket.bytes;
    take(ticket.flow);
    return ticket;
  }
  return std::nullopt;
}

}  // namespace trireme::apiserver::fairness
