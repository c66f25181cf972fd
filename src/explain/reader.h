#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "api/types/networkingv1.h"
#include "base/clock.h"
#include "client/client.h"
#include "explain/evidence.h"
#include "explain/explanation.h"
#include "explain/node_checks.h"

namespace trireme::explain {

template <typename T>
using Objects = std::vector<std::shared_ptr<const T>>;
using Policies = Objects<api::networkingv1::NetworkPolicy>;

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
  /// Both clients speak JSON. `helper` asks kubelets, and reads nodes, Ingresses and their settings, which decide
  /// what is checked and are not shown. Without one, the user's own rights must do.
  Reader(std::shared_ptr<client::RawClient> client, WallTime now, std::shared_ptr<client::RawClient> helper = nullptr)
      : client_(client),
        helper_(helper ? std::move(helper) : std::move(client)),
        checks_(helper_.raw_pointer()),
        now_(now) {}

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
    return list_by<T, List>(client_, ns, options);
  }

  /// The objects of all namespaces, or those of `ns` if the user may not list them all. Empty if neither is allowed.
  template <typename T, typename List>
  Objects<T> list_widest(std::string_view ns) {
    auto all = list<T, List>("");
    return (all.ok() || ns.empty() ? std::move(all) : list<T, List>(ns)).value_or({});
  }

  /// The objects of all namespaces, by the helper. They must not be shown.
  template <typename T, typename List>
  Result<Objects<T>> list_by_helper() {
    return list_by<T, List>(helper_, "", {});
  }

  Result<Objects<api::corev1::Pod>> pods(std::string_view ns, std::string label_selector = {});
  Result<Policies> policies(std::string_view ns);
  Events events(std::string_view ns, const std::string& uid);
  /// Those of all namespaces, or those of `ns` if the user may not list them all. They are read once.
  const Objects<api::corev1::Service>& services(const std::string& ns);
  /// The last 40 lines of a container's log; empty if they cannot be read. The last answer is reused.
  const std::string& log_tail(const api::corev1::Pod& pod, const std::string& container, bool previous);
  /// The last of those lines and their last error, on one line.
  std::string last_output(const api::corev1::Pod& pod, const std::string& container, bool previous);
  bool may_list_pods(const std::string& ns);
  bool may_proxy_to(const std::string& ns, const std::string& service);

  client::Client& helper() { return helper_; }
  NodeChecks& checks() { return checks_; }
  Evidence& evidence() { return evidence_; }
  /// By the helper.
  const Objects<api::corev1::Node>& nodes();
  const api::corev1::Node* node(const std::string& name);

  /// Whether a check may connect to a program. Some count each connection that does not log in.
  bool may_connect() const { return may_connect_; }
  void forbid_connections() { may_connect_ = false; }

 private:
  template <typename T, typename List>
  static Result<Objects<T>> list_by(client::Client& client, std::string_view ns, const client::ListOptions& options) {
    Objects<T> objects;
    if (client.raw().local()) {
      TRY_ASSIGN(const client::LocalList list, client.raw().list_local(api::resource_of<T>(), ns, options));
      for (const net::LocalPart& part : list.items) objects.push_back(std::static_pointer_cast<const T>(part.value));
      return objects;
    }
    TRY_ASSIGN(List list, (client.list<T, List>(ns, options)));
    for (T& item : list.items) objects.push_back(std::make_shared<const T>(std::move(item)));
    return objects;
  }

  client::Client client_;
  client::Client helper_;
  NodeChecks checks_;
  Evidence evidence_{helper_.raw(), checks_};
  std::optional<Objects<api::corev1::Node>> nodes_;
  std::optional<Result<Objects<api::corev1::Service>>> all_services_;
  std::map<std::string, Objects<api::corev1::Service>> services_;  ///< By namespace.
  std::string log_path_;
  std::string log_;
  bool may_connect_ = true;
  const WallTime now_;
};

}  // namespace trireme::explain
