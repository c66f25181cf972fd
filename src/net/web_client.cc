#include "net/web_client.h"

#include <fmt/format.h>

namespace trireme::net {
namespace {

class WebTransport final : public Transport {
 public:
  WebTransport(WebClient client, Url base) : client_(std::move(client)), base_(std::move(base)) {}
  Result<Response> round_trip(const Request& request, std::stop_token stop) override {
    TRY_ASSIGN(const Url url, url_of(request));
    return client_.send(url, request, stop);
  }
  Result<std::unique_ptr<ResponseStream>> open(const Request& request, std::stop_token stop) override {
    TRY_ASSIGN(const Url url, url_of(request));
    Request moved = request;
    moved.target = url.target();
    return client_.home().open(moved, std::move(stop));
  }

 private:
  Result<Url> url_of(const Request& request) const {
    return Url::parse(base_.origin() + (base_.path == "/" ? "" : base_.path) + request.target);
  }

  const WebClient client_;
  const Url base_;
};

}  // namespace

bool is_redirect(int status) { return (status >= 301 && status <= 303) || status == 307 || status == 308; }

Result<Response> follow_redirects(Url url, Request request,
                                  const std::function<Result<Response>(const Url&, Request)>& send) {
  for (int requests = 0; requests < kMaxRedirects; ++requests) {
    request.target = url.target();
    TRY_ASSIGN(Response response, send(url, request));
    if (!is_redirect(response.status) || !response.headers.has("Location")) return response;
    auto next = url.resolve(response.headers.get("Location"));
    if (!next.ok()) return Status::unavailable("the redirect is not valid: " + next.status().message());
    if (url.scheme == "https" && next->scheme != "https")
      return Status::unavailable("the redirect does not lead to an https URL");
    if (!next->has_origin_of(url)) request.headers.remove("Authorization");
    if (response.status < 307 && request.method != "HEAD") {
      request.method = "GET";
      request.body.clear();
      request.headers.remove("Content-Type");
    }
    url = std::move(*next);
  }
  return Status::unavailable(fmt::format("stopped after {} redirects", kMaxRedirects));
}

Result<WebClient> WebClient::create(const Url& home, HttpTransportOptions options) {
  WebClient client;
  options.base_url = home.origin();
  options.use_proxy = true;
  TRY_ASSIGN(client.transport_, http_transport(options));
  client.home_ = home;
  client.options_ = std::move(options);
  return client;
}

Result<Response> WebClient::send(const Url& url, Request request, const std::stop_token& stop) const {
  return follow_redirects(url, std::move(request), [&](const Url& to, const Request& each) -> Result<Response> {
    if (to.has_origin_of(home_)) return transport_->round_trip(each, stop);
    TRY_ASSIGN(const WebClient other, create(to, options_));
    return other.transport_->round_trip(each, stop);
  });
}

Result<std::unique_ptr<Transport>> web_transport(HttpTransportOptions options) {
  TRY_ASSIGN(Url base, Url::parse(options.base_url));
  TRY_ASSIGN(WebClient client, WebClient::create(base, std::move(options)));
  return std::unique_ptr<Transport>(std::make_unique<WebTransport>(std::move(client), std::move(base)));
}

Result<Response> fetch(std::string_view url, HttpTransportOptions options, const std::stop_token& stop) {
  TRY_ASSIGN(const Url parsed, Url::parse(url));
  TRY_ASSIGN(const WebClient client, WebClient::create(parsed, std::move(options)));
  return client.send(parsed, {}, stop);
}

}  // namespace trireme::net
