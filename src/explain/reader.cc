#include "explain/reader.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/types/authorizationv1.h"
#include "base/text.h"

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

Result<Policies> Reader::policies(std::string_view ns) {
  return list<api::networkingv1::NetworkPolicy, api::networkingv1::NetworkPolicyList>(ns);
}

const Objects<corev1::Service>& Reader::services(const std::string& ns) {
  if (!all_services_) all_services_ = list<corev1::Service, corev1::ServiceList>("");
  if (all_services_->ok()) return **all_services_;
  const auto [own, is_new] = services_.try_emplace(ns);
  if (is_new) own->second = list<corev1::Service, corev1::ServiceList>(ns).value_or({});
  return own->second;
}

const std::string& Reader::log_tail(const corev1::Pod& pod, const std::string& container, bool previous) {
  const std::string path =
      fmt::format("/api/v1/namespaces/{}/pods/{}/log?container={}&previous={}&tailLines=40&limitBytes=262144",
                  pod.metadata.namespace_, pod.metadata.name, container, previous);
  if (std::exchange(log_path_, path) != path) log_ = raw().get_path(path, {}, "*/*").value_or("");
  return log_;
}

std::string Reader::last_output(const corev1::Pod& pod, const std::string& container, bool previous) {
  constexpr size_t kLongestQuotedLine = 200;
  std::vector<std::string> lines;
  for (const std::string_view line : split_list(log_tail(pod, container, previous), '\n')) {
    size_t size = std::min(line.size(), kLongestQuotedLine);
    while (size > 0 && size < line.size() && (line[size] & 0xC0) == 0x80) --size;  // Not inside a character of UTF-8.
    lines.emplace_back(line.substr(0, size));
  }
  // Advice or a stack trace may follow the error, so the last error and the line after it are quoted, too.
  static const RE2 kError(R"((?i)(error|exception)[:\]]|\b(error|fatal|panic|emerg)\b)");
  const auto tail = lines.end() - std::min<ptrdiff_t>(3, std::ssize(lines));
  auto first = tail;
  for (auto line = lines.begin(); line != lines.end(); ++line) {
    if (RE2::PartialMatch(*line, kError)) first = std::min(line, tail);
  }
  std::vector<std::string> quoted(first, first + std::min<ptrdiff_t>(2, tail - first));
  if (tail - first > 2) quoted.emplace_back("...");
  quoted.insert(quoted.end(), tail, lines.end());
  return join_texts(quoted, " | ");
}

bool Reader::may_list_pods(const std::string& ns) {
  return raw()
      .list(api::resource_of<corev1::Pod>(), ns, {.field_selector = kWholeObjects, .limit = 1, .metadata_only = true})
      .ok();
}

bool Reader::may_proxy_to(const std::string& ns, const std::string& service) {
  api::authorizationv1::SelfSubjectAccessReview review;
  auto& attributes = review.spec.resource_attributes.emplace();
  attributes.namespace_ = ns;
  attributes.verb = "get";
  attributes.resource = "services";
  attributes.subresource = "proxy";
  attributes.name = service;
  return client_.create(review).value_or({}).status.allowed;
}

const Objects<corev1::Node>& Reader::nodes() {
  if (!nodes_) nodes_ = list_by_helper<corev1::Node, corev1::NodeList>().value_or({});
  return *nodes_;
}

const corev1::Node* Reader::node(const std::string& name) {
  const auto found = std::ranges::find_if(nodes(), [&](const auto& each) { return each->metadata.name == name; });
  return found == nodes().end() ? nullptr : found->get();
}

Events Reader::events(std::string_view ns, const std::string& uid) {
  return Events(
      list<corev1::Event, corev1::EventList>(ns, {.field_selector = "involvedObject.uid=" + uid}).value_or({}));
}

}  // namespace trireme::explain
