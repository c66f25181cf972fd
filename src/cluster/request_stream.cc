#include "cluster/request_stream.h"

#include <unistd.h>

#include "api/value.h"
#include "cluster/json_lists.h"
#include "linux/file.h"
#include "linux/write_all.h"

namespace trireme::cluster {
namespace {

using api::Value;
using cluster::to_array;

constexpr size_t kMaxMessageBytes = 16 << 20;

constexpr std::pair<const char*, std::string Request::*> kRequestTexts[] = {{"action", &Request::action},
                                                                            {"cluster", &Request::cluster},
                                                                            {"context", &Request::context},
                                                                            {"snapshot", &Request::snapshot},
                                                                            {"option", &Request::option}};

}  // namespace

Result<RequestLine> RequestLine::parse(std::string_view json) {
  TRY_ASSIGN(const Value encoded, api::parse_value(json));
  RequestLine line{.request = {.nodes = texts_at(encoded, "nodes"),
                               .arguments = texts_at(encoded, "arguments"),
                               .has_default_name = encoded.find("defaultName") != nullptr},
                   .environment = texts_at(encoded, "environment")};
  for (const auto& [key, member] : kRequestTexts) line.request.*member = encoded.text_at({key});
  return line;
}

Result<RequestLine> RequestLine::read(int descriptor) {
  std::string json;
  for (char byte = 0; ::read(descriptor, &byte, 1) == 1 && byte != '\n'; json += byte) {
    if (json.size() == kMaxMessageBytes) return Status::bad_request("the request is larger than 16 MiB");
  }
  TRY_ASSIGN(RequestLine line, parse(json));
  line.request.input = descriptor;
  return line;
}

std::string RequestLine::to_json() const {
  Value encoded = Value::Map{{"nodes", to_array(request.nodes)},
                             {"arguments", to_array(request.arguments)},
                             {"environment", to_array(environment)}};
  for (const auto& [key, member] : kRequestTexts) encoded[key] = request.*member;
  if (request.has_default_name) encoded["defaultName"] = true;
  return api::to_json(encoded);
}

void RequestLine::send(int descriptor) const {
  const auto write = [&](std::string_view piece) { return linux::write_all(descriptor, "the request", piece); };
  if (write(to_json() + "\n").ok() && request.input >= 0) static_cast<void>(linux::read_pieces(request.input, write));
}

Reply Reply::read(int descriptor) {
  std::string text;
  // A socket that its peer closes with unread data fails after the reply has been read.
  static_cast<void>(linux::read_pieces(descriptor, [&](std::string_view piece) {
    return text.append(piece).size() <= kMaxMessageBytes ? Status() : Status::internal("the reply is too large");
  }));
  const size_t last = text.rfind('\n');
  const Value encoded = api::parse_value(text.substr(last + 1)).value_or({});
  const bool has_failed = encoded.find("message") != nullptr;
  if (last == std::string::npos || (!has_failed && encoded.find("answer") == nullptr))
    return {std::move(text), std::nullopt};
  text.resize(last);
  if (!has_failed) return {std::move(text), Result<Answer>(texts_at(encoded, "answer"))};
  const Status failure(reason_from_string(encoded.text_at({"reason"})), std::string(encoded.text_at({"message"})));
  return {std::move(text), Result<Answer>(failure)};
}

Status send_reply(int descriptor, const Result<Answer>& answer) {
  const Value encoded =
      answer.ok() ? Value::Map{{"answer", to_array(*answer)}}
                  : Value::Map{{"reason", to_string(answer.status().reason())}, {"message", answer.status().message()}};
  return linux::write_all(descriptor, "the answer", "\n" + api::to_json(encoded));
}

}  // namespace trireme::cluster
