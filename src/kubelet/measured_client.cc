#include "kubelet/measured_client.h"

#include <chrono>
#include <string>

namespace trireme::kubelet {
namespace {

class MeasuredTransport final : public net::Transport {
 public:
  MeasuredTransport(std::shared_ptr<client::RawClient> inner, std::shared_ptr<KubeletMetrics> metrics)
      : inner_(std::move(inner)), metrics_(std::move(metrics)) {}

  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    const auto began = std::chrono::steady_clock::now();
    auto response = inner_->transport().round_trip(request, std::move(stop));
    metrics_->request_durations.observe({request.method}, std::chrono::steady_clock::now() - began);
    metrics_->requests.add({response.ok() ? std::to_string(response->status) : "<error>", request.method});
    return response;
  }

  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    auto stream = inner_->transport().open(request, std::move(stop));
    metrics_->requests.add({stream.ok() ? std::to_string((*stream)->status()) : "<error>", request.method});
    return stream;
  }

  bool local() const override { return inner_->local(); }

 private:
  const std::shared_ptr<client::RawClient> inner_;
  const std::shared_ptr<KubeletMetrics> metrics_;
};

}  // namespace

std::shared_ptr<client::RawClient> measured_client(std::shared_ptr<client::RawClient> inner,
                                                   std::shared_ptr<KubeletMetrics> metrics) {
  const client::RawClient& settings = *inner;
  auto transport = std::make_shared<MeasuredTransport>(std::move(inner), std::move(metrics));
  return std::make_shared<client::RawClient>(transport, settings.user_agent(), settings.protobuf());
}

}  // namespace trireme::kubelet
