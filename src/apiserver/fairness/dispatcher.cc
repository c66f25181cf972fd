#include "apiserver/fairness/dispatcher.h"

#include <fmt/format.h>

#include "api/status_convert.h"
#include "apiserver/webhook/waiting.h"
#include "base/log.h"

namespace trireme::apiserver::fairness {
namespace {

/// A quarter of upstream's time limit of a request.
constexpr Duration kLongestWait = std::chrono::seconds(15);
/// Limited requests beyond this number do not count as workers of the HTTP server, which stay free for other levels.
constexpr int kWorkersForLimited = 8;

trireme::metrics::Labels labels_of(const Flow& flow) { return {flow.schema->metadata.name, flow.level->name}; }

}  // namespace

/// A seat that has been taken, for as long as the calling thread executes its request.
class Dispatcher::Seat final : public webhook::Waiting::Lease {
 public:
  Seat(Dispatcher& owner, const Flow& flow) : owner_(owner), flow_(flow) {}
  ~Seat() override { owner_.release(flow_); }
  Seat(const Seat&) = delete;
  Seat& operator=(const Seat&) = delete;

  void suspend() override { owner_.release(flow_); }
  void resume() override {
    const std::lock_guard lock(owner_.mutex_);
    owner_.seats_.take(flow_);
  }

 private:
  Dispatcher& owner_;
  const Flow& flow_;
};

Dispatcher::Dispatcher(std::shared_ptr<Caches> caches, int seats, Execute execute)
    : clock_(caches->options().clock),
      execute_(std::move(execute)),
      classifier_(
          std::move(caches),
          {&api::resource_of<flowcontrol::FlowSchema>(), &api::resource_of<flowcontrol::PriorityLevelConfiguration>()},
          [seats](Caches& from) -> Result<Classifier> {
            TRY_ASSIGN(auto schemas, from.list<flowcontrol::FlowSchema>());
            TRY_ASSIGN(auto levels, from.list<flowcontrol::PriorityLevelConfiguration>());
            // A new cluster has the defaults before they are stored.
            if (schemas.empty() || levels.empty()) return Classifier::of_defaults(seats);
            return Classifier(std::move(schemas), std::move(levels), seats);
          }),
      dispatched_("apiserver_flowcontrol_dispatched_requests_total", "Requests that were executed.",
                  {"flow_schema", "priority_level"}),
      rejected_("apiserver_flowcontrol_rejected_requests_total", "Requests that were answered 429.",
                {"flow_schema", "priority_level", "reason"}),
      waited_("apiserver_flowcontrol_request_wait_duration_seconds", "Time that requests spent in a queue.",
              {"flow_schema", "priority_level"}, {0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30}) {}

void Dispatcher::dispatch(const std::shared_ptr<RequestContext>& context) {
  auto classifier = classifier_.get();
  if (!classifier.ok()) return execute_(context);  // Health checks must be answered while the store is down.
  Ticket ticket{.classifier = *classifier,
                .flow = (*classifier)->classify(context->info, context->user),
                .bytes = context->request().body.size(),
                .arrived = clock_->monotonic(),
                .request = context};
  context->flow_schema_uid = ticket.flow.schema->metadata.uid;
  context->priority_level_uid = ticket.flow.level->uid;
  if (ticket.flow.level->exempt) return execute(ticket);
  std::unique_lock lock(mutex_);
  if (!seats_.try_take(ticket)) {
    const std::string_view rejection = seats_.enqueue(ticket);
    lock.unlock();
    if (!rejection.empty()) reject(ticket, rejection);
    return;
  }
  const bool crowded = seats_.executing() > kWorkersForLimited;
  lock.unlock();
  const Seat seat(*this, ticket.flow);
  std::optional<TaskPool::Waiting> beside_the_workers;
  if (crowded) beside_the_workers.emplace();
  execute(ticket);
}

void Dispatcher::release(const Flow& flow) {
  std::vector<Ticket> admitted;
  {
    const std::lock_guard lock(mutex_);
    seats_.release(flow);
    while (auto ticket = seats_.next()) admitted.push_back(std::move(*ticket));
  }
  for (Ticket& each : admitted) {
    pool_.post([this, ticket = std::move(each)] {
      const Seat seat(*this, ticket.flow);
      const Duration waited = clock_->monotonic() - ticket.arrived;
      waited_.observe(labels_of(ticket.flow), waited);
      if (ticket.request->exchange()->closed()) return reject(ticket, "cancelled");
      if (waited > kLongestWait) return reject(ticket, "time-out");
      try {
        execute(ticket);
      } catch (const std::exception& error) {
        log::error("Handler threw", {{"error", error.what()}});  // The dropped exchange is answered with 500.
      }
    });
  }
}

void Dispatcher::execute(const Ticket& ticket) {
  dispatched_.add(labels_of(ticket.flow));
  execute_(ticket.request);
}

void Dispatcher::reject(const Ticket& ticket, std::string_view reason) {
  rejected_.add({ticket.flow.schema->metadata.name, ticket.flow.level->name, std::string(reason)});
  ticket.request->fail(
      api::too_many_requests(fmt::format("Too many requests, please try again later (priority level {}: {}).",
                                         ticket.flow.level->name, reason),
                             1));
}

void Dispatcher::print_metrics(std::string& out) {
  dispatched_.print(out);
  rejected_.print(out);
  waited_.print(out);
  const auto classifier = classifier_.get();
  if (!classifier.ok()) return;
  const std::lock_guard lock(mutex_);
  const auto gauge = [&](std::string_view suffix, std::string_view help, const auto& value_of) {
    const std::string name = fmt::format("apiserver_flowcontrol_{}", suffix);
    trireme::metrics::print_head(out, name, "gauge", help);
    for (const auto& [key, level] : (*classifier)->levels()) {
      out += fmt::format("{}{} {}\n", name, trireme::metrics::label_text({"priority_level"}, {key}), value_of(level));
    }
  };
  gauge("nominal_limit_seats", "Seats of a priority level.", [](const Level& level) { return level.seats; });
  gauge("current_executing_requests", "Requests that hold a seat.",
        [this](const Level& level) { return seats_.load_of(level.name).executing; });
  gauge("current_inqueue_requests", "Requests that wait for a seat.",
        [this](const Level& level) { return seats_.load_of(level.name).queued; });
}

}  // namespace trireme::apiserver::fairness
