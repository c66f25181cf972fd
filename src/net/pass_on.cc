#include "net/pass_on.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/log.h"
#include "base/text.h"
#include "net/paced_writer.h"

namespace trireme::net {
namespace {

// Smaller answers are sent whole, with their length.
constexpr size_t kWhole = 256 * 1024;

bool is_short(const Headers& headers) {
  const std::string_view text = headers.get("Content-Length");
  size_t length = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), length);
  return !text.empty() && error == std::errc() && end == text.data() + text.size() && length <= kWhole;
}

}  // namespace

bool is_hop_by_hop(std::string_view name) {
  constexpr std::array<std::string_view, 9> kNames = {
      "Connection", "Keep-Alive", "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authorization",
      "TE",         "Trailer",    "Upgrade",          "Transfer-Encoding"};
  return std::any_of(kNames.begin(), kNames.end(),
                     [&](std::string_view each) { return same_ignoring_case(name, each); });
}

Headers end_to_end(const Headers& headers) {
  Headers kept;
  for (const auto& [name, value] : headers) {
    if (!is_hop_by_hop(name)) kept.add(name, value);
  }
  return kept;
}

bool asks_for_upgrade(const Request& request) {
  if (!request.headers.has("Upgrade")) return false;
  for (const std::string_view line : request.headers.all("Connection")) {
    for (const std::string_view option : split_list(line)) {
      if (same_ignoring_case(option, "upgrade")) return true;
    }
  }
  return false;
}

Status check_upgrade(const Request& request, int status) {
  if (status == 101 || status >= 400 || !asks_for_upgrade(request)) return {};
  return Status::internal(fmt::format("invalid upgrade response: status code {}", status));
}

Headers upgrade_fields(const Headers& headers) {
  Headers kept;
  for (const auto& [name, value] : headers) {
    const bool wanted = same_ignoring_case(name, "Connection") || same_ignoring_case(name, "Upgrade") ||
                        same_ignoring_case(name, "X-Stream-Protocol-Version") ||
                        same_ignoring_case(name.substr(0, 14), "Sec-WebSocket-");
    if (wanted) kept.add(name, value);
  }
  return kept;
}

Status pass_on(const std::shared_ptr<Exchange>& exchange, Transport& transport, const Request& request,
               const std::stop_token& stop, const std::function<void(int, Headers&)>& on_head) {
  std::unique_ptr<ResponseStream> answer;
  {
    // Only for its sight of the client while the server has not answered yet.
    const PacedWriter writer(exchange, stop);
    TRY_ASSIGN(answer, transport.open(request, writer.gone()));
    TRY(check_upgrade(request, answer->status()));
  }
  return pass_on(exchange, *answer, stop, on_head);
}

Status pass_on(const std::shared_ptr<Exchange>& exchange, ResponseStream& answer, const std::stop_token& stop,
               const std::function<void(int, Headers&)>& on_head) {
  const int status = answer.status();
  Headers headers = end_to_end(answer.headers());
  if (on_head) on_head(status, headers);
  if (status == 101) {
    const Status joined = answer.join(exchange, stop);
    if (joined.is(Reason::kBadRequest)) return joined;
    if (!joined.ok()) log::debug("An upgraded connection broke off", {{"error", joined}});
    return {};
  }
  PacedWriter writer(exchange, stop);
  const bool bodiless = exchange->request().method == "HEAD" || status == 204 || status == 304;
  if (bodiless || is_short(answer.headers())) {
    std::string body;
    while (!bodiless) {
      auto part = answer.read(writer.gone());
      if (!part.ok()) {
        exchange->abort();
        return {};
      }
      if (part->empty()) break;
      body += *part;
    }
    exchange->respond(status, std::move(headers), std::move(body));
    return {};
  }
  exchange->start(status, std::move(headers));
  for (;;) {
    auto part = answer.read(writer.gone());
    if (part.ok() && part->empty()) {
      exchange->finish();
      return {};
    }
    if (!part.ok() || !writer.write(std::move(*part))) {
      if (!writer.gone().stop_requested()) log::warning("A stream was interrupted", {{"error", part.status()}});
      exchange->abort();
      return {};
    }
  }
}

}  // namespace trireme::net
