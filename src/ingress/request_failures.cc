#include "ingress/request_failures.h"

#include <re2/re2.h>

#include <ctime>
#include <fstream>

#include "api/recent_failures.h"
#include "base/text.h"

namespace trireme::ingress {
namespace {

constexpr std::streamoff kErrorLogBytesRead = 256 << 10;

/// A reason with quotes does not match, because nginx quotes what a backend has sent.
void note_error_line(const std::string& line, int64_t now, api::RecentFailures& failures) {
  static const RE2 kError(
      R"re(^ \[error\] \S+ \*\d+ ([^"]*?)(?:: [\d+]+ bytes)?, client: \S+, server: (\S*), request: "\S+ (/[^?# ]*)\S* HTTP/[\d.]+")re"
      R"re((?:, upstream: "\w+://([^/" ]+)\S*")?, host: "([\w.-]+))re",
      RE2::Latin1);
  std::tm local{};
  local.tm_isdst = -1;
  const char* rest = ::strptime(line.c_str(), "%Y/%m/%d %T", &local);
  const int64_t time = rest == nullptr ? 0 : std::mktime(&local);
  std::string reason, server, path, backend, host;
  if (rest == nullptr || now - time >= api::kFailureSeconds ||
      !RE2::PartialMatch(rest, kError, &reason, &server, &path, &backend, &host))
    return;
  host = lowered(host);
  if (!backend.empty() || (reason.starts_with("client intended to send too large") && server == host))
    failures.note(backend.empty() ? host : backend, host + path, reason, time);
}

/// A line in the format `server_errors`. Its lists have an entry for each backend that was tried.
void note_answer_line(const std::string& line, int64_t now, api::RecentFailures& failures) {
  static const RE2 kAnswer(
      R"re((\d{1,12})\.\d+ answered (5\d\d) server "([^"]*)" upstream "(?:[^"]* )?([^" ]*)" header "(?:[^"]* )?([^" ]*)")re"
      R"re( host "([\w.-]+)" "(/[^?#"]*)[^"]*")re",
      RE2::Latin1);
  int64_t time = 0;
  std::string status, server, backend, header_time, host, path;
  if (!RE2::FullMatch(line, kAnswer, &time, &status, &server, &backend, &header_time, &host, &path) ||
      now - time >= api::kFailureSeconds)
    return;
  // If a backend has sent no header, nginx has also written an error that says why.
  if (backend == "-" && server == host) {
    failures.note(host, host + path, std::string(kAnsweredByIngress) + status, time);
  } else if (header_time != "-") {
    failures.note(backend, host + path, std::string(kAnsweredByBackend) + status, time);
  }
}

}  // namespace

api::Value request_failures(const std::string& folder, int64_t now) {
  api::RecentFailures failures;
  std::ifstream log(folder + "/error.log", std::ios::ate);
  std::streamoff left = std::min<std::streamoff>(log.tellg(), kErrorLogBytesRead);
  log.seekg(-left, std::ios::cur);
  // The read may begin inside a line, at text of a client.
  bool is_whole = left < kErrorLogBytesRead;
  for (std::string line; left > 0 && std::getline(log, line); left -= std::ssize(line) + 1) {
    if (!std::exchange(is_whole, true)) continue;
    note_error_line(line, now, failures);
    note_answer_line(line, now, failures);
  }
  return failures.list(now);
}

}  // namespace trireme::ingress
