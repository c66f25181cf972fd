#pragma once

#include "cel/value.h"

namespace trireme::cel {

/// The error of a function that does not take such arguments.
inline Status no_overload() { return Status::bad_request("no such overload"); }

/// The functions int, uint, double, string, bool, timestamp and duration.
Outcome to_int(const Value& value);
Outcome to_uint(const Value& value);
Outcome to_double(const Value& value);
Outcome to_text(const Value& value);
Outcome to_bool(const Value& value);
Outcome to_timestamp(const Value& value);
Outcome to_duration(const Value& value);

}  // namespace trireme::cel
