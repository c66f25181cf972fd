#pragma once

#include <string_view>

#include "base/result.h"
#include "cel/value.h"

namespace trireme::cel {

/// The parts of a time. Month, weekday and day of the year count from 0.
struct Calendar {
  int year, month, day, weekday, day_of_year, hours, minutes, seconds, milliseconds;
};

/// `zone` is a name such as "Europe/Zurich", or an offset such as "-08:00".
Result<Calendar> calendar_in(const Timestamp& time, std::string_view zone);

}  // namespace trireme::cel
