#include <fmt/format.h>

#include "apiserver/streaming/forwarded_headers.h"
#include "apiserver/streaming/kubelets.h"
#include "apiserver/streaming/links.h"
#include "apiserver/streaming/proxy_target.h"
#include "apiserver/streaming/streaming.h"
#include "base/text.h"
#include "net/paced_writer.h"
#include "net/pass_on.h"

namespace trireme::apiserver {

namespace {

// Larger pages are passed on as they are.
constexpr size_t kMostHtml = 4 << 20;

/// The request's path, still encoded, cut behind ".../proxy".
std::pair<std::string_view, std::string_view> split_at_proxy(std::string_view path, bool namespaced) {
  // /api/v1/namespaces/NS/pods/NAME/proxy or /api/v1/nodes/NAME/proxy
  size_t at = 0;
  for (int segments = namespaced ? 7 : 5; segments > 0; --segments) at = std::min(path.find('/', at + 1), path.size());
  return {path.substr(0, at), path.substr(at)};
}

/// An HTML page whose links are rewritten when it is whole.
class PageStream final : public net::ResponseStream {
 public:
  PageStream(std::unique_ptr<net::ResponseStream> page, LinkPrefix prefix)
      : page_(std::move(page)), prefix_(std::move(prefix)), headers_(page_->headers()) {
    headers_.remove("Content-Length");
  }

  int status() const override { return page_->status(); }
  const net::Headers& headers() const override { return headers_; }
  Result<std::string> read(std::stop_token stop, Duration idle_timeout) override {
    if (std::exchange(read_, true)) return page_->read(std::move(stop), idle_timeout);
    std::string html;
    while (html.size() <= kMostHtml) {
      TRY_ASSIGN(const std::string part, page_->read(stop, idle_timeout));
      if (part.empty()) return rewrite_links(html, prefix_);
      html += part;
    }
    return html;
  }

 private:
  const std::unique_ptr<net::ResponseStream> page_;
  const LinkPrefix prefix_;
  net::Headers headers_;
  bool read_ = false;
};

void answer(const std::shared_ptr<RequestContext>& context, net::Transport& transport, const net::Request& request,
            const LinkPrefix& prefix, const std::stop_token& stop) {
  std::unique_ptr<net::ResponseStream> stream;
  {
    const net::PacedWriter client(context->exchange(), stop);
    auto opened = transport.open(request, client.gone());
    if (!opened.ok()) {
      return context->fail(Status::unavailable("error trying to reach service: " + opened.status().message()));
    }
    stream = std::move(*opened);
  }
  if (const Status status = net::check_upgrade(request, stream->status()); !status.ok()) return context->fail(status);
  if (stream->headers().get("Content-Type").starts_with("text/html") && request.method != "HEAD") {
    stream = std::make_unique<PageStream>(std::move(stream), prefix);
  }
  const Status passed = net::pass_on(context->exchange(), *stream, stop, [&](int code, net::Headers& headers) {
    // Which pages may read this server's answers is not for others to say.
    for (std::string_view name : {"Origin", "Credentials", "Headers", "Methods"}) {
      headers.remove(fmt::format("Access-Control-Allow-{}", name));
    }
    if (headers.has("Location")) headers.set("Location", prefix.rewrite(headers.get("Location")));
    headers = context->begin(code, std::move(headers));
  });
  if (!passed.ok()) context->fail(passed);
}

}  // namespace

void Streaming::proxy(const Context& context, const api::ResourceInfo& resource) {
  const net::Request& asked = context->request();
  const auto [before, path] = split_at_proxy(asked.path(), resource.namespaced);
  const std::string query = asked.query().empty() ? "" : "?" + std::string(asked.query());
  if (path.empty() && (asked.method == "GET" || asked.method == "HEAD") && !net::asks_for_upgrade(asked)) {
    // Relative links of a server's first page need the slash.
    return context->respond(301, "", {}, {{"Location", std::string(before) + "/" + query}});
  }
  std::shared_ptr<net::Transport> transport;
  LinkPrefix prefix{
      .path = std::string(before), .target_host = {}, .request_host = std::string(asked.headers.get("Host"))};
  auto prepare = [&]() -> Status {
    TRY_ASSIGN(const ProxyTarget target,
               find_proxy_target(*options_.caches, resource, context->info.ns, context->info.name, options_.random));
    if (target.base_url.empty()) {
      TRY_ASSIGN(transport, connect_to_kubelet(options_, target.node));
      return {};
    }
    prefix.target_host = target.base_url.substr(target.base_url.find("://") + 3);
    net::HttpTransportOptions options;
    options.base_url = target.base_url;
    if (options_.pod_connectors && !target.node.empty()) options.connector = options_.pod_connectors(target.node);
    options.upgraded_bytes_per_second = options_.max_connection_bytes_per_second;
    options.timeout = Duration::zero();       // the client decides how long it waits
    options.tls.insecure_skip_verify = true;  // a pod's certificate is for names that its own clients use
    TRY_ASSIGN(transport, net::http_transport(std::move(options)));
    return {};
  };
  if (Status status = prepare(); !status.ok()) return context->fail(status);
  net::Request request;
  request.method = asked.method;
  request.target = (path.empty() ? "/" : std::string(path)) + query;
  request.headers = forwarded_headers(asked, options_);
  request.body = context->exchange()->take_body();
  const Status started = streams_.start(
      context->user, [context, transport, request = std::move(request), prefix](const std::stop_token& stop) {
        answer(context, *transport, request, prefix, stop);
      });
  if (!started.ok()) context->fail(started);
}

}  // namespace trireme::apiserver
