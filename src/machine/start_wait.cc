#include "machine/start_wait.h"

#include <utility>

#include "api/names.h"
#include "base/clock.h"
#include "base/doubling.h"
#include "base/log.h"
#include "health/problem.h"

namespace trireme::machine {

Status wait_to_start(const config::Machine& machine, health::PartName part, const std::string& remedy,
                     const std::function<Status()>& attempt, const std::stop_token& stop) {
  constexpr Duration kLongestStartPause = std::chrono::seconds(4);
  std::string reported;
  for (Duration pause = std::chrono::milliseconds(500);; pause = doubled(pause, kLongestStartPause)) {
    const Status outcome = attempt();
    if (outcome.ok()) return {};
    if (!stop.stop_requested() && std::exchange(reported, outcome.message()) != outcome.message()) {
      const health::Problem problem{machine.node_name, std::string(text_of(part)), reported, remedy};
      log::warning("The start waits", {{"problem", problem.text()}});
      static_cast<void>(health::write_problems_file(machine.problems_file(), {problem}));  // The log has it, too.
    }
    if (!real_clock()->sleep_for(jittered_down(pause, api::system_random()), stop))
      return Status::timeout("stopped while the start was waiting");
  }
}

}  // namespace trireme::machine
