#include "kubelet/pods/stop_record.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/value.h"
#include "base/log.h"
#include "kubelet/cri/unanswered.h"
#include "kubelet/support/pod_files.h"
#include "linux/file.h"

namespace trireme::kubelet {

StopRecord::StopRecord(const std::string& root_dir, const std::string& pod_uid, const std::string& container_id,
                       const Clock& clock)
    : folder_(fmt::format("{}/pods/{}/stopping/{}", root_dir, pod_uid, container_id)), clock_(clock) {
  const auto text = linux::read_file(folder_ + "/grace.json");
  if (!text.ok()) return;
  const auto record = api::parse_value(*text);
  if (!record.ok()) return;
  has_begun_ = true;
  began_ = Duration(integer_of(*record, "began"));
  deadline_ = Duration(integer_of(*record, "deadline"));
  if (const api::Value* failure = record->find("failure")) {
    failure_ = PodFailure{std::string(failure->text_at({"reason"})), std::string(failure->text_at({"message"})),
                          failure->find("disruption") != nullptr};
  }
}

void StopRecord::begin(Duration grace, const std::optional<PodFailure>& failure) {
  const Duration deadline = clock_.monotonic() + grace;
  deadline_ = has_begun_ ? std::min(deadline_, deadline) : deadline;
  has_begun_ = true;
  if (failure) failure_ = failure;
  api::Value record = api::Value::Map{{"began", static_cast<int64_t>(began_.count())},
                                      {"deadline", static_cast<int64_t>(deadline_.count())}};
  if (failure_) {
    record["failure"] = api::Value::Map{{"reason", failure_->reason}, {"message", failure_->message}};
    if (failure_->disruption) record["failure"]["disruption"] = true;
  }
  Status written = linux::make_dirs(folder_, 0750);
  if (written.ok()) written = linux::write_file(folder_ + "/grace.json", api::to_json(record));
  if (!written.ok()) log::warning("A restart would begin a container's grace period again", {{"error", written}});
}

void StopRecord::finish_hook() const { (void)linux::write_file(folder_ + "/hook-finished", ""); }

bool StopRecord::is_hook_finished() const { return linux::exists(folder_ + "/hook-finished"); }

void StopRecord::remove() const { (void)linux::remove_tree(folder_); }

bool StopRecord::permits_force(const Status& stopped) const {
  return stopped.ok() || (!cri::is_unanswered(stopped) && remaining() == Seconds(0));
}

Seconds StopRecord::remaining() const {
  return std::chrono::ceil<Seconds>(std::max(deadline_ - clock_.monotonic(), Duration::zero()));
}

}  // namespace trireme::kubelet
