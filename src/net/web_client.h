#pragma once

#include <functional>
#include <memory>
#include <stop_token>

#include "net/transport.h"
#include "net/url.h"

/// Calls to servers outside the cluster's own components: webhooks, identity providers, extenders. They follow
/// redirects and use proxies as Go's client does.
namespace trireme::net {

/// As many requests as Go's client makes for one call.
inline constexpr int kMaxRedirects = 10;

bool is_redirect(int status);

/// Sends `request` to `url` by `send`, which makes one round trip, and again to wherever the answer redirects. 307 and
/// 308 keep method and body; the others continue with GET. Another origin gets no Authorization header. A redirect
/// from https to http fails.
Result<Response> follow_redirects(Url url, Request request,
                                  const std::function<Result<Response>(const Url&, Request)>& send);

/// Keeps connections to the origin that it was created for. Copies share them. Thread-safe.
class WebClient {
 public:
  /// `options.base_url` is not read.
  static Result<WebClient> create(const Url& home, HttpTransportOptions options);
  Result<Response> send(const Url& url, Request request, const std::stop_token& stop = {}) const;

  Transport& home() const { return *transport_; }

 private:
  Url home_;
  HttpTransportOptions options_;
  std::shared_ptr<Transport> transport_;
};

/// The same as a transport, whose requests' targets are appended to `options.base_url`. Streams are not redirected.
Result<std::unique_ptr<Transport>> web_transport(HttpTransportOptions options);

/// One GET.
Result<Response> fetch(std::string_view url, HttpTransportOptions options, const std::stop_token& stop = {});

}  // namespace trireme::net
