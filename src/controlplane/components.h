#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/leader_guard.h"
#include "controllers/runtime/manager.h"
#include "controlplane/served_api.h"
#include "scheduler/scheduler.h"

/// The controllers and the scheduler for an API server in the same process. The caller starts and stops them.
namespace trireme::controlplane {

/// `guard` is null unless the controllers work only while they lead.
std::unique_ptr<controllers::Manager> make_controllers(
    ServedApi& api, const std::shared_ptr<client::RawClient>& raw, std::shared_ptr<const client::LeaderGuard> guard,
    const std::vector<const controllers::ControllerDescriptor*>& selected, controllers::ControllerOptions options,
    std::shared_ptr<controllers::Credentials> credentials, const std::shared_ptr<Clock>& clock);

std::unique_ptr<scheduler::Scheduler> make_scheduler(const std::shared_ptr<client::RawClient>& raw,
                                                     const api::Level& level, const std::shared_ptr<Clock>& clock);

}  // namespace trireme::controlplane
