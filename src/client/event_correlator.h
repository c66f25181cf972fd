#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "client/lru_map.h"

namespace trireme::client {

/// Turns a stream of events into few API objects, by client-go's rules and numbers. Not synchronised.
///
/// Events of the older form: equal ones become one whose count rises; from ten similar ones on (same all but the
/// message, within ten minutes) they are combined into one; and an object that brings more than 25 at once is cut to
/// one event in five minutes.
///
/// Events of the newer form, which have an eventTime: those that tell the same action and reason of the same objects
/// become a series, until six minutes pass without one. None is dropped.
/// https://github.com/kubernetes/enhancements/tree/master/keps/sig-instrumentation/383-new-event-api-ga-graduation
class EventCorrelator {
 public:
  /// The hash of what makes events equal or similar. The texts themselves would take megabytes.
  using Key = size_t;

  struct Verdict {
    bool drop = false;
    bool patch = false;        ///< The event exists by this name: only what tells of its repetition changed.
    api::corev1::Event event;  ///< With its name and count.
    Key cache_key = 0;         ///< For `written`.
  };

  /// `event` is complete but for name and count; its lastTimestamp or eventTime tells when it happened. `now` and
  /// `wall` are the present.
  Verdict correlate(api::corev1::Event event, Duration now, WallTime wall);
  /// The server has stored `event` so.
  void written(Key cache_key, const api::corev1::Event& event);

 private:
  struct Similar {
    std::vector<Key> messages;  ///< Different ones, the oldest first.
    Duration last{};
  };
  struct Observed {
    int32_t count = 0;
    std::string name;
    WallTime first{};
    Duration last{};  ///< Of a series.
  };
  struct Bucket {
    bool used = false;
    double tokens = 0;
    Duration at{};
  };
  static constexpr size_t kRemembered = 4096;

  Verdict correlate_series(api::corev1::Event event, Duration now, WallTime wall);
  bool spam(const api::corev1::Event& event, Duration now);
  std::string new_name(const api::corev1::Event& event, WallTime wall);

  LruMap<Similar, Key> similar_{kRemembered};
  LruMap<Observed, Key> observed_{kRemembered};
  LruMap<Bucket, Key> buckets_{kRemembered};
  int64_t last_name_ = 0;  ///< The nanoseconds in the newest name: no two events get the same.
};

}  // namespace trireme::client
