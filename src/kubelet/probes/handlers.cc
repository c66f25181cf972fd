#include "kubelet/probes/handlers.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstring>

#include "base/cut_off.h"
#include "base/descriptor.h"
#include "base/host_port.h"
#include "base/poll_timeout.h"
#include "base/text.h"
#include "base/wakeup.h"
#include "net/transport.h"
#include "net/web_client.h"

namespace trireme::kubelet {
namespace {

constexpr size_t kMaxOutput = 10 * 1024;
constexpr std::chrono::days kNoHookLimit{7};  // The HTTP client needs a timeout.
constexpr Seconds kHookRetry{1};
constexpr const char* kHookUserAgent = "kube-lifecycle/1.36";

std::string clipped(std::string text) {
  if (text.size() > kMaxOutput) text.resize(kMaxOutput);
  return text;
}

bool valid_port(int port) { return port > 0 && port < 65536; }

/// Connects without blocking beyond `timeout`; returns 0 or an errno.
int connect_within(const addrinfo& address, Duration timeout, const std::stop_token& stop) {
  const Descriptor fd(::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return errno;
  int error = 0;
  if (::connect(fd.get(), address.ai_addr, address.ai_addrlen) != 0) {
    error = errno;
    if (error == EINPROGRESS) {
      const Wakeup stopped;
      const std::stop_callback wake(stop, [&] { stopped.notify(); });
      pollfd waiting[] = {{fd.get(), POLLOUT, 0}, {stopped.fd(), POLLIN, 0}};
      const int ready = ::poll(waiting, 2, poll_timeout(timeout));
      socklen_t size = sizeof(error);
      if (ready == 0 || stop.stop_requested()) {
        error = ETIMEDOUT;
      } else {
        ::getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &size);
      }
    }
  }
  // One second, as upstream: zero would end the connection with a reset, which servers log as an error.
  const linger brief{1, 1};
  ::setsockopt(fd.get(), SOL_SOCKET, SO_LINGER, &brief, sizeof(brief));
  return error;
}

struct HttpAnswer {
  int status = 0;
  std::string location;
  std::string body;
};

Result<HttpAnswer> http_get(const net::Url& url, const net::Headers& headers, Duration timeout,
                            const std::stop_token& stop) {
  if (timeout <= Duration::zero()) return Status::timeout("context deadline exceeded");
  net::HttpTransportOptions options;
  options.base_url = url.origin();
  options.tls.insecure_skip_verify = true;
  options.connect_timeout = timeout;
  options.timeout = timeout;
  options.max_response_bytes = kMaxOutput;
  options.max_idle_connections = 0;
  TRY_ASSIGN(const auto transport, net::http_transport(options));
  net::Request request;
  request.target = url.target();
  request.headers = headers;
  TRY_ASSIGN(const auto stream, transport->open(request, stop));
  HttpAnswer answer{stream->status(), std::string(stream->headers().get("Location")), {}};
  while (answer.body.size() < kMaxOutput) {
    auto chunk = stream->read(stop, timeout);
    if (!chunk.ok() || chunk->empty()) break;
    answer.body += *chunk;
  }
  return answer;
}

HandlerOutcome not_sent(std::string reason) { return {.output = std::move(reason), .errored = true}; }

HandlerOutcome outcome_of(const Result<cri::ExecResult>& result, const api::corev1::ExecAction& action,
                          Seconds timeout) {
  if (result.ok()) return {result->exit_code == 0, clipped(result->output + result->error_output)};
  if (!result.status().is(Reason::kTimeout)) return {false, result.status().message(), true};
  return {false, fmt::format("command timed out: \"{}\" timed out after {}s", join_texts(action.command, " "),
                             timeout.count())};
}

/// Runs the command again whenever the runtime is lost before its answer. Only `limit` and `stop` end that.
HandlerOutcome run_exec_hook(cri::Runtime& runtime, Clock& clock, const std::string& container_id,
                             const api::corev1::ExecAction& action, Seconds limit, const std::stop_token& stop) {
  std::stop_source ends;
  const auto end = [&] { ends.request_stop(); };
  const std::stop_callback on_stop(stop, end);
  // The runtime gets a moment to enforce the limit itself, because it then also kills the command.
  const auto timer = limit.count() > 0 ? clock.call_after(limit + kHookRetry, end) : nullptr;
  for (;;) {
    const auto result = runtime.exec_sync(container_id, action.command, limit, ends.get_token());
    if (!result.status().is(Reason::kServiceUnavailable) || is_cut_off() ||
        !clock.sleep_for(kHookRetry, ends.get_token()))
      return outcome_of(result, action, limit);
  }
}

}  // namespace

int resolve_port(const api::IntOrString& port, const api::corev1::Container& container) {
  if (port.is_int()) return port.int_value();
  const std::string& name = port.string_value();
  for (const auto& candidate : container.ports) {
    if (candidate.name == name) return candidate.container_port;
  }
  int number = 0;
  auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  return error == std::errc() && end == name.data() + name.size() ? number : 0;
}

HandlerOutcome run_exec(cri::Runtime& runtime, const std::string& container_id, const api::corev1::ExecAction& action,
                        Seconds timeout, std::stop_token stop) {
  return outcome_of(runtime.exec_sync(container_id, action.command, timeout, std::move(stop)), action, timeout);
}

HandlerOutcome run_http_get(const api::corev1::HTTPGetAction& action, const api::corev1::Container& container,
                            const std::string& default_host, Duration timeout, const char* user_agent,
                            const std::stop_token& stop) {
  int port = resolve_port(action.port, container);
  if (!valid_port(port)) return not_sent("invalid port number: " + action.port.to_string());
  const std::string host = action.host.empty() ? default_host : action.host;
  const auto first =
      net::Url::parse(fmt::format("{}://{}{}{}", action.scheme == "HTTPS" ? "https" : "http", host_port(host, port),
                                  action.path.starts_with('/') ? "" : "/", action.path));
  if (!first.ok()) return not_sent(first.status().message());
  net::Url url = *first;
  net::Headers headers;
  for (const auto& header : action.http_headers) headers.add(header.name, header.value);
  if (!headers.has("User-Agent")) headers.add("User-Agent", user_agent);
  if (!headers.has("Accept")) headers.add("Accept", "*/*");
  for (const char* name : {"User-Agent", "Accept"}) {
    if (headers.get(name).empty()) headers.remove(name);
  }
  if (!headers.has("Connection")) headers.add("Connection", "close");
  const auto end = std::chrono::steady_clock::now() + timeout;
  for (int requests = 1;; ++requests) {
    auto answer = http_get(url, headers, end - std::chrono::steady_clock::now(), stop);
    if (!answer.ok()) return {false, fmt::format("Get \"{}\": {}", url.to_string(), answer.status().message())};
    if (answer->status < 200 || answer->status >= 400) {
      return {.output = fmt::format("HTTP probe failed with statuscode: {}", answer->status), .answered = true};
    }
    if (answer->status < 300) return {true, clipped(std::move(answer->body))};
    auto next = url.resolve(answer->location);
    if (!net::is_redirect(answer->status) || answer->location.empty() || !next.ok() || next->host() != first->host()) {
      HandlerOutcome outcome{true, clipped("Probe terminated redirects, Response body: " + answer->body)};
      outcome.warning = true;
      return outcome;
    }
    if (requests == net::kMaxRedirects) {
      return {false, fmt::format("Get \"{}\": stopped after {} redirects", answer->location, net::kMaxRedirects)};
    }
    if (!next->has_origin_of(url)) headers.remove("Host");  // It was the other server's.
    url = std::move(*next);
  }
}

HandlerOutcome run_tcp_socket(const api::corev1::TCPSocketAction& action, const api::corev1::Container& container,
                              const std::string& default_host, Duration timeout, const std::stop_token& stop) {
  int port = resolve_port(action.port, container);
  if (!valid_port(port)) return not_sent("invalid port number: " + action.port.to_string());
  std::string host = action.host.empty() ? default_host : action.host;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* addresses = nullptr;
  if (int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &addresses); error != 0) {
    return {false, fmt::format("dial tcp: lookup {}: {}", host, ::gai_strerror(error))};
  }
  int error = connect_within(*addresses, timeout, stop);
  ::freeaddrinfo(addresses);
  if (error == 0) return {true, {}};
  return {false, fmt::format("dial tcp {}: {}", host_port(host, port),
                             error == ETIMEDOUT ? "i/o timeout" : std::strerror(error))};
}

HandlerOutcome run_hook(cri::Runtime& runtime, Clock& clock, const api::corev1::LifecycleHandler& handler,
                        const api::corev1::Container& container, const std::string& container_id,
                        const std::string& host, Seconds limit, const std::stop_token& stop, Duration elapsed) {
  if (handler.exec) return run_exec_hook(runtime, clock, container_id, *handler.exec, limit, stop);
  if (handler.http_get) {
    const Duration timeout = limit.count() > 0 ? std::min<Seconds>(limit, kNoHookLimit) : kNoHookLimit;
    api::corev1::HTTPGetAction request = *handler.http_get;
    HandlerOutcome outcome = run_http_get(request, container, host, timeout, kHookUserAgent, stop);
    if (!outcome.success && !outcome.answered && request.scheme == "HTTPS" &&
        outcome.output.contains("wrong version number")) {
      // The server speaks plain HTTP. Upstream repeats the request then, without its credentials.
      request.scheme = "HTTP";
      std::erase_if(request.http_headers,
                    [](const auto& header) { return same_ignoring_case(header.name, "Authorization"); });
      outcome = run_http_get(request, container, host, timeout, kHookUserAgent, stop);
    }
    outcome.success |= outcome.answered;  // Unlike a probe, a hook succeeds with any status.
    return outcome;
  }
  if (handler.sleep) {
    Duration duration = Seconds(handler.sleep->seconds) - elapsed;
    if (limit.count() > 0) duration = std::min<Duration>(duration, limit);
    if (duration > Duration::zero()) clock.sleep_for(duration, stop);
    return {true, {}};
  }
  return {true, {}};
}

}  // namespace trireme::kubelet
