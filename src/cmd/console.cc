#include "console/console.h"

#include <fmt/format.h>

#include "api/status_convert.h"
#include "cmd/commands.h"
#include "cmd/user_commands.h"
#include "process/command_line.h"

namespace trireme::cmd {
namespace {

Result<std::string> login_link(const process::UserConnection& connection) {
  const net::Request request{.method = "POST",
                             .target = std::string(console::kLinksPath),
                             .headers = {{"Content-Type", "application/json"}},
                             .body = "{}"};
  TRY_ASSIGN(const net::Response response, connection.client->transport().round_trip(request));
  if (response.status != 200) {
    const Status refusal = api::parse_status(response.status, response.body, "post", {"", ""}, "");
    // The console refuses no authenticated user, so these are the answers to an unknown path.
    if (refusal.is(Reason::kForbidden) || refusal.is(Reason::kNotFound) || refusal.is(Reason::kMethodNotAllowed))
      return Status::not_found(connection.server + " serves no console: check its setting `disable`, and its version");
    return refusal;
  }
  TRY_ASSIGN(const api::Value answer, api::parse_value(response.body));
  // A browser does not send a fragment, so the ticket reaches no log.
  return fmt::format("{}/console/#ticket={}&ns={}", connection.server, answer.text_at({"ticket"}),
                     net::percent_encode(connection.ns));
}

}  // namespace

int console_command(const std::vector<std::string>& words) {
  UserFlags user;
  FlagSet flags(
      "trireme console [flags]\n\nPrints a link that logs a browser in to the web console, with your rights. The link "
      "works once, within a minute.");
  user.add_to(flags);
  if (process::print_help_if_asked(flags, words)) return 0;
  const auto arguments = parse_arguments(flags, words, 0);
  const auto connection = arguments.ok() ? user.connect() : arguments.status();
  const auto link = connection.ok() ? login_link(*connection) : connection.status();
  if (link.ok()) fmt::print("{}\n", *link);
  return exit_code(link.status());
}

}  // namespace trireme::cmd
