#include "apiserver/http/metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>

#include "api/scheme.h"
#include "base/metrics.h"
#include "base/process_metrics.h"

namespace trireme::apiserver {

namespace {

std::string upper(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return out;
}

/// The verb label as upstream writes it: LIST, WATCH and DELETECOLLECTION, otherwise the HTTP method.
std::string verb_label(const RequestInfo& info) {
  if (info.verb == "create") return "POST";
  if (info.verb == "update") return "PUT";
  constexpr std::string_view kKnown[] = {"get",  "list", "watch", "patch",  "delete", "deletecollection",
                                         "post", "put",  "head",  "options"};
  return std::ranges::count(kKnown, info.verb) > 0 ? upper(info.verb) : "other";
}

/// Labels name only what is served, so that no client can fill the table with series.
bool is_served(const RequestInfo& info, bool custom) {
  if (!info.is_resource || info.verb.empty()) return false;
  if (custom) return info.subresource.empty() || info.subresource == "status" || info.subresource == "scale";
  const api::ResourceInfo* resource = api::find_resource(info.group, info.version, info.resource);
  if (resource == nullptr) return false;
  return info.subresource.empty() ? std::ranges::count(resource->verbs, info.verb) > 0
                                  : std::ranges::count(resource->subresources, info.subresource) > 0;
}

}  // namespace

void Metrics::finished(const RequestInfo& info, bool custom, int code, Duration took) {
  Key key{.verb = verb_label(info)};
  if (is_served(info, custom)) {
    key.group = info.group;
    key.version = info.version;
    key.resource = info.resource;
    key.subresource = info.subresource;
    key.scope = !info.name.empty() ? "resource" : !info.ns.empty() ? "namespace" : "cluster";
  }
  const bool is_custom = custom && !key.resource.empty();
  double seconds = std::chrono::duration<double>(took).count();
  size_t bucket = 0;
  while (bucket < kBounds.size() && seconds > kBounds[bucket]) ++bucket;

  std::scoped_lock lock(mutex_);
  auto found = series_.find(key);
  if (found == series_.end()) {
    if (series_.size() >= kMaxSeries) return;
    found = series_.emplace(std::move(key), Series{.is_custom = is_custom}).first;
  }
  ++found->second.by_code[code];
  ++found->second.durations.counts[bucket];
  found->second.durations.sum += seconds;
}

void Metrics::drop_undefined(const std::function<bool(std::string_view, std::string_view)>& is_defined) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(series_, [&](const auto& entry) {
    return entry.second.is_custom && !is_defined(entry.first.group, entry.first.resource);
  });
}

std::string Metrics::text() const {
  std::string out;
  auto sink = std::back_inserter(out);
  {
    std::scoped_lock lock(mutex_);
    auto labels = [](const Key& key) {
      return fmt::format(R"(group="{}",resource="{}",scope="{}",subresource="{}",verb="{}",version="{}")", key.group,
                         key.resource, key.scope, key.subresource, key.verb, key.version);
    };
    out +=
        "# HELP apiserver_request_total Requests by verb, resource and HTTP response code.\n"
        "# TYPE apiserver_request_total counter\n";
    for (const auto& [key, series] : series_) {
      for (const auto& [code, count] : series.by_code) {
        fmt::format_to(sink, "apiserver_request_total{{code=\"{}\",{}}} {}\n", code, labels(key), count);
      }
    }
    trireme::metrics::print_head(out, "apiserver_request_terminations_total", "counter",
                                 "Requests that the server refused because of its load.");
    for (const auto& [key, series] : series_) {
      const auto refused = series.by_code.find(429);
      if (refused == series.by_code.end() || key.subresource == "eviction") continue;
      fmt::format_to(sink, "apiserver_request_terminations_total{{code=\"429\",{}}} {}\n", labels(key),
                     refused->second);
    }
    // Alerting rules use the second name. Unlike upstream's, it includes the time that webhooks and queues take.
    for (const std::string_view name :
         {"apiserver_request_duration_seconds", "apiserver_request_sli_duration_seconds"}) {
      trireme::metrics::print_head(out, name, "histogram",
                                   "Time until the answer (or its head, for streams) was sent.");
      for (const auto& [key, series] : series_) {
        const std::string text = labels(key);
        uint64_t total = 0;
        for (size_t i = 0; i < kBounds.size(); ++i) {
          total += series.durations.counts[i];
          fmt::format_to(sink, "{}_bucket{{{},le=\"{}\"}} {}\n", name, text, kBounds[i], total);
        }
        total += series.durations.counts.back();
        fmt::format_to(sink, "{0}_bucket{{{1},le=\"+Inf\"}} {2}\n{0}_sum{{{1}}} {3}\n{0}_count{{{1}}} {2}\n", name,
                       text, total, series.durations.sum);
      }
    }
  }
  trireme::metrics::print_head(out, "apiserver_current_inflight_requests", "gauge", "Requests being executed.");
  fmt::format_to(sink, "{0}{{request_kind=\"mutating\"}} {1}\n{0}{{request_kind=\"readOnly\"}} {2}\n",
                 "apiserver_current_inflight_requests", mutating_.load(), reading_.load());
  fmt::format_to(sink,
                 "# HELP apiserver_longrunning_requests Watches being served.\n"
                 "# TYPE apiserver_longrunning_requests gauge\napiserver_longrunning_requests{{verb=\"WATCH\"}} {}\n",
                 watches_.load());
  trireme::metrics::print_process(out, started_);
  for (const auto& collect : collectors_) collect(out);
  return out;
}

}  // namespace trireme::apiserver
