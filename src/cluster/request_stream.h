#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/request.h"

/// A request and its reply on a pipe or socket. The request is a line of JSON, which an archive may follow. The reply
/// is any text, and then a last line of JSON. Each of the two has up to 16 MiB.
namespace trireme::cluster {

struct RequestLine {
  Request request;
  std::vector<std::string> environment = {};  ///< NAME=VALUE.

  static Result<RequestLine> parse(std::string_view json);
  /// Reads no byte beyond the line. The request's `input` is this descriptor.
  static Result<RequestLine> read(int descriptor);
  std::string to_json() const;
  /// Writes the line, and copies the request's `input`. A failure is not reported, because the reply has its cause.
  void send(int descriptor) const;
};

struct Reply {
  std::string printed;                   ///< The text before the last line.
  std::optional<Result<Answer>> answer;  ///< Empty if the other process has ended without one.

  /// Reads to the end of the stream.
  static Reply read(int descriptor);
};

Status send_reply(int descriptor, const Result<Answer>& answer);

}  // namespace trireme::cluster
