#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "client/client.h"

namespace trireme::explain {

template <typename T>
using Objects = std::vector<std::shared_ptr<const T>>;

/// A field selector that selects everything. With it, the right to reduced pods (api/slim_pod.h) does not pass for the
/// right to list pods.
inline constexpr const char* kWholeObjects = "metadata.name!=";

/// The events of one object, oldest first.
class Events {
 public:
  Events() = default;
  explicit Events(Objects<api::corev1::Event> events);

  /// Null when no event fits.
  template <typename Fits>
  const api::corev1::Event* newest(Fits fits) const {
    const auto found = std::find_if(events_.rbegin(), events_.rend(), [&](const auto& each) { return fits(*each); });
    return found == events_.rend() ? nullptr : found->get();
  }
  const api::corev1::Event* newest_of(std::initializer_list<std::string_view> reasons) const;

 private:
  Objects<api::corev1::Event> events_;
};

WallTime last_seen(const api::corev1::Event& event);

/// Reads a cluster with the rights of one user. What that user may not read counts as unknown, never as missing.
class Reader {
 public:
  /// `client` speaks JSON.
  Reader(std::shared_ptr<client::RawClient> client, WallTime now) : client_(std::move(client)), now_(now) {}

  WallTime now() const { return now_; }
  client::RawClient& raw() { return client_.raw(); }

  template <typename T>
  Result<T> get(std::string_view ns, std::string_view name) {
    return client_.get<T>(ns, name);
  }

  template <typename T>
  bool is_missing(std::string_view ns, std::string_view name) {
    return raw().get_metadata(api::resource_of<T>(), ns, name).status().is(Reason::kNotFound);
  }

  /// Inside the API server's process the objects are those of its cache, not copies.
  template <typename T, typename List>
  Result<Objects<T>> list(std::string_view ns, const client::ListOptions& options = {}) {
    Objects<T> objects;
    if (raw().local()) {
      TRY_ASSIGN(const client::LocalList list, raw().list_local(api::resource_of<T>(), ns, options));
      for (const net::LocalPart& part : list.items) objects.push_back(std::static_pointer_cast<const T>(part.value));
      return objects;
    }
    TRY_ASSIGN(List list, (client_.list<T, List>(ns, options)));
    for (T& item : list.items) objects.push_back(std::make_shared<const T>(std::move(item)));
    return objects;
  }

  Result<Objects<api::corev1::Pod>> pods(std::string_view ns, std::string label_selector = {});
  Events events(std::string_view ns, const std::string& uid);

 private:
  client::Client client_;
  const WallTime now_;
};

}  // namespace trireme::explain
