#include "controlplane/components.h"

#include <fmt/format.h>

#include "base/host_name.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"

namespace trireme::controlplane {

std::unique_ptr<controllers::Manager> make_controllers(
    ServedApi& api, const std::shared_ptr<client::RawClient>& raw, std::shared_ptr<const client::LeaderGuard> guard,
    const std::vector<const controllers::ControllerDescriptor*>& selected, controllers::ControllerOptions options,
    std::shared_ptr<controllers::Credentials> credentials, const std::shared_ptr<Clock>& clock) {
  controllers::ControllerContext context{client::Client(raw), std::make_shared<client::InformerFactory>(raw, clock),
                                         std::make_shared<client::EventBroadcaster>(client::Client(raw), clock), clock,
                                         std::move(options)};
  context.credentials = std::move(credentials);
  // Within the process a caller needs no token to be a service account.
  context.connect_as = [&api, guard = std::move(guard), agent = raw->user_agent()](std::string_view account) {
    auto own = api.transport(fmt::format("system:serviceaccount:kube-system:{}", account),
                             {"system:serviceaccounts", "system:serviceaccounts:kube-system"});
    return client::Client(
        std::make_shared<client::RawClient>(guard ? client::guarded_transport(own, guard) : own, agent));
  };
  auto manager = std::make_unique<controllers::Manager>(std::move(context));
  for (const auto* descriptor : selected) manager->add(*descriptor);
  return manager;
}

std::unique_ptr<scheduler::Scheduler> make_scheduler(const std::shared_ptr<client::RawClient>& raw,
                                                     const api::Level& level, const std::shared_ptr<Clock>& clock) {
  scheduler::SchedulerOptions options;
  options.host = host_name();
  options.level = level;
  return scheduler::Scheduler::create({client::Client(raw), std::make_shared<client::InformerFactory>(raw, clock),
                                       std::make_shared<client::EventBroadcaster>(client::Client(raw), clock), clock,
                                       std::move(options)});
}

}  // namespace trireme::controlplane
