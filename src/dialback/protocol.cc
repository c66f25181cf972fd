#include "dialback/protocol.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "api/value.h"
#include "net/query.h"

namespace trireme::dialback {

std::string Call::line() const {
  return api::to_json(api::Value::Map{
             {"ticket", ticket}, {"server", server}, {"address", target.address}, {"port", int64_t{target.port}}}) +
         "\n";
}

Result<Call> Call::parse(std::string_view line) {
  if (line.size() > kMaxCallBytes) return Status::bad_request("the call is too long");
  TRY_ASSIGN(const api::Value value, api::parse_value(line));
  const api::Value* port = value.at_path({"port"});
  if (value.text_at({"ticket"}).empty() || port == nullptr || !port->is_int() || port->as_int() < 0 ||
      port->as_int() > std::numeric_limits<uint16_t>::max())
    return Status::bad_request("the call lacks its ticket or port");
  return Call{std::string(value.text_at({"ticket"})),
              std::string(value.text_at({"server"})),
              {std::string(value.text_at({"address"})), static_cast<uint16_t>(port->as_int())}};
}

net::Headers upgrade_headers() { return {{"Connection", "Upgrade"}, {"Upgrade", "trireme-dial-back"}}; }

net::Request answer_request(const std::string& node, const Call& call) {
  net::Request request{.target = fmt::format("{}?ticket={}&server={}", kAnswerPath, net::percent_encode(call.ticket),
                                             net::percent_encode(call.server)),
                       .headers = upgrade_headers()};
  request.headers.add(kNodeHeader, node);
  return request;
}

net::Request failure_request(const std::string& node, const Call& call, const Status& failure) {
  return {.method = "POST",
          .target = answer_request(node, call).target + (failure.is(Reason::kForbidden) ? "&forbidden" : ""),
          .headers = {{kNodeHeader, node}},
          .body = failure.message()};
}

Status reported_failure(const net::Request& request) {
  // The text reaches logs and users' terminals.
  std::string text = request.body.substr(0, kMaxCallBytes);
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return {net::Query(request.query()).has("forbidden") ? Reason::kForbidden : Reason::kNotFound, std::move(text)};
}

}  // namespace trireme::dialback
