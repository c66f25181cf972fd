#include "explain/reader.h"

namespace trireme::explain {

namespace corev1 = api::corev1;

WallTime last_seen(const corev1::Event& event) {
  if (event.series) return event.series->last_observed_time.wall();
  if (event.last_timestamp) return event.last_timestamp.wall();
  return event.event_time ? event.event_time.wall() : WallTime();
}

Events::Events(Objects<corev1::Event> events) : events_(std::move(events)) {
  std::stable_sort(events_.begin(), events_.end(),
                   [](const auto& a, const auto& b) { return last_seen(*a) < last_seen(*b); });
}

const corev1::Event* Events::newest_of(std::initializer_list<std::string_view> reasons) const {
  return newest([&](const corev1::Event& event) { return std::ranges::count(reasons, event.reason) > 0; });
}

Result<Objects<corev1::Pod>> Reader::pods(std::string_view ns, std::string label_selector) {
  return list<corev1::Pod, corev1::PodList>(
      ns, {.label_selector = std::move(label_selector), .field_selector = kWholeObjects});
}

Events Reader::events(std::string_view ns, const std::string& uid) {
  return Events(
      list<corev1::Event, corev1::EventList>(ns, {.field_selector = "involvedObject.uid=" + uid}).value_or({}));
}

}  // namespace trireme::explain
