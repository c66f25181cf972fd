#include "controlplane/etcd_metrics_route.h"

#include <fmt/format.h>

#include <utility>

#include "controlplane/routes.h"
#include "net/transport.h"

namespace trireme::controlplane {
namespace {

class EtcdMetricsRoute final : public apiserver::PathHandler {
 public:
  explicit EtcdMetricsRoute(EtcdMemberOptions member) : member_(std::move(member)) {}

  void handle(apiserver::Call call) override { respond(call, scrape()); }

 private:
  /// Each scrape opens a new connection, so it always has the current certificate.
  Result<net::Response> scrape() const {
    constexpr Duration kScrapeTimeout = std::chrono::seconds(5);
    TRY_ASSIGN(net::TlsClientOptions tls, etcd_client_tls(member_.files));
    TRY_ASSIGN(const auto etcd, net::http_transport({.base_url = member_.client_url(),
                                                     .tls = std::move(tls),
                                                     .connect_timeout = kScrapeTimeout,
                                                     .timeout = kScrapeTimeout}));
    auto answer = etcd->round_trip({.method = "GET", .target = "/metrics"});
    if (!answer.ok() || answer->status != 200) {
      return Status::unavailable(
          fmt::format("this machine's member of etcd gives no metrics: {}",
                      answer.ok() ? fmt::format("it answers {}", answer->status) : answer.status().message()));
    }
    return net::Response{.headers = {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}},
                         .body = std::move(answer->body)};
  }

  const EtcdMemberOptions member_;
};

}  // namespace

std::shared_ptr<apiserver::PathHandler> etcd_metrics_route(EtcdMemberOptions member) {
  return std::make_shared<EtcdMetricsRoute>(std::move(member));
}

}  // namespace trireme::controlplane
