#include "base/status.h"

#include <array>
#include <atomic>
#include <utility>

namespace trireme {
namespace {

struct ReasonRow {
  Reason reason;
  std::string_view text;
  int code;
};

constexpr std::array<ReasonRow, 20> kReasons{{
    {Reason::kUnknown, "", 500},
    {Reason::kBadRequest, "BadRequest", 400},
    {Reason::kUnauthorized, "Unauthorized", 401},
    {Reason::kForbidden, "Forbidden", 403},
    {Reason::kNotFound, "NotFound", 404},
    {Reason::kAlreadyExists, "AlreadyExists", 409},
    {Reason::kConflict, "Conflict", 409},
    {Reason::kGone, "Gone", 410},
    {Reason::kInvalid, "Invalid", 422},
    {Reason::kServerTimeout, "ServerTimeout", 500},
    {Reason::kStoreReadError, "StorageReadError", 500},
    {Reason::kTimeout, "Timeout", 504},
    {Reason::kTooManyRequests, "TooManyRequests", 429},
    {Reason::kMethodNotAllowed, "MethodNotAllowed", 405},
    {Reason::kNotAcceptable, "NotAcceptable", 406},
    {Reason::kRequestEntityTooLarge, "RequestEntityTooLarge", 413},
    {Reason::kUnsupportedMediaType, "UnsupportedMediaType", 415},
    {Reason::kInternalError, "InternalError", 500},
    {Reason::kExpired, "Expired", 410},
    {Reason::kServiceUnavailable, "ServiceUnavailable", 503},
}};

const ReasonRow& row(Reason reason) {
  for (const ReasonRow& candidate : kReasons) {
    if (candidate.reason == reason) return candidate;
  }
  return kReasons[0];
}

}  // namespace

std::string_view to_string(Reason reason) { return row(reason).text; }

Reason reason_from_string(std::string_view text) {
  for (const ReasonRow& candidate : kReasons) {
    if (candidate.text == text) return candidate.reason;
  }
  return Reason::kUnknown;
}

int http_code(Reason reason) { return row(reason).code; }

struct Status::Failure {
  Reason reason;
  int code;
  std::string message;
  StatusDetails details;
  mutable std::atomic<size_t> owners = 1;
};

Status::Status(Reason reason, std::string message) : Status(reason, std::move(message), {}) {}

Status::Status(Reason reason, std::string message, StatusDetails details)
    : Status(reason, http_code(reason), std::move(message), std::move(details)) {}

Status::Status(Reason reason, int code, std::string message, StatusDetails details)
    : failure_(new Failure{reason, code, std::move(message), std::move(details)}) {}

void Status::retain() const noexcept { failure_->owners.fetch_add(1, std::memory_order_relaxed); }

void Status::release() const noexcept {
  if (failure_->owners.fetch_sub(1, std::memory_order_acq_rel) == 1) delete failure_;
}

Status Status::bad_request(std::string message) { return {Reason::kBadRequest, std::move(message)}; }
Status Status::unauthorized(std::string message) { return {Reason::kUnauthorized, std::move(message)}; }
Status Status::not_found(std::string message) { return {Reason::kNotFound, std::move(message)}; }
Status Status::internal(std::string message) { return {Reason::kInternalError, std::move(message)}; }
Status Status::unavailable(std::string message) { return {Reason::kServiceUnavailable, std::move(message)}; }
Status Status::timeout(std::string message) { return {Reason::kTimeout, std::move(message)}; }

Reason Status::reason() const { return failure_ ? failure_->reason : Reason::kUnknown; }

int Status::code() const { return failure_ ? failure_->code : 200; }

const std::string& Status::message() const {
  static const std::string empty;
  return failure_ ? failure_->message : empty;
}

const StatusDetails& Status::details() const {
  static const StatusDetails empty;
  return failure_ ? failure_->details : empty;
}

Status Status::with_code(int code) const { return ok() ? *this : Status(reason(), code, message(), details()); }

Status Status::with_details(StatusDetails details) const {
  return ok() ? *this : Status(reason(), code(), message(), std::move(details));
}

Status Status::with_context(std::string_view context) const {
  return ok() ? *this : Status(reason(), code(), std::string(context) + ": " + message(), details());
}

std::string Status::to_string() const {
  if (ok()) return "OK";
  std::string_view reason = trireme::to_string(failure_->reason);
  return std::string(reason.empty() ? "Unknown" : reason) + ": " + failure_->message;
}

}  // namespace trireme
