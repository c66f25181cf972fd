#pragma once

#include <memory>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"

namespace trireme::proxy {

struct AnnouncerDependencies {
  /// Must outlive the announcer; may be shared.
  client::InformerFactory& informers;
  std::shared_ptr<Clock> clock;
  std::shared_ptr<client::EventBroadcaster> events;
  std::string settings_file = {};  ///< See Layer2::open.
};

/// Answers for the addresses of load balancers that it is this node's turn to answer for (announce_plan.h, layer2.h),
/// and tells the link when it takes one over. Does nothing while no service wants that. The kernel keeps answering
/// without an API server and after a stop, because the rules keep serving and no other node takes over from a Ready
/// one (see yielder.h). A stop withdraws only the api-address, whose server ends with the process.
class Announcer {
 public:
  static Result<std::unique_ptr<Announcer>> start(std::string node_name, AnnouncerDependencies dependencies);
  virtual ~Announcer() = default;
};

}  // namespace trireme::proxy
