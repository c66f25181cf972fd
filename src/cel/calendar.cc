#include "cel/calendar.h"

#include <re2/re2.h>

#include "api/time_zone.h"

namespace trireme::cel {
namespace {

Calendar calendar_of(const Timestamp& time, int64_t offset_seconds) {
  using std::chrono::days;
  const auto at = std::chrono::sys_seconds(std::chrono::seconds(time.seconds + offset_seconds)) +
                  std::chrono::milliseconds(time.nanos / 1'000'000);
  const auto day = std::chrono::floor<days>(at);
  const std::chrono::year_month_day date(day);
  const auto first =
      std::chrono::sys_days(std::chrono::year_month_day(date.year(), std::chrono::January, std::chrono::day(1)));
  const auto rest = std::chrono::duration_cast<std::chrono::milliseconds>(at - day).count();
  return {static_cast<int>(date.year()),
          static_cast<int>(static_cast<unsigned>(date.month())) - 1,
          static_cast<int>(static_cast<unsigned>(date.day())),
          static_cast<int>(std::chrono::weekday(day).c_encoding()),
          static_cast<int>((day - first).count()),
          static_cast<int>(rest / 3'600'000),
          static_cast<int>(rest / 60'000 % 60),
          static_cast<int>(rest / 1000 % 60),
          static_cast<int>(rest % 1000)};
}

}  // namespace

Result<Calendar> calendar_in(const Timestamp& time, std::string_view zone) {
  static const RE2 kOffset(R"(([+-]?)(\d\d?):(\d\d))");
  std::string sign;
  int hours = 0;
  int minutes = 0;
  if (RE2::FullMatch(std::string(zone), kOffset, &sign, &hours, &minutes)) {
    return calendar_of(time, int64_t{sign == "-" ? -60 : 60} * (hours * 60 + minutes));
  }
  TRY_ASSIGN(const api::TimeZone named, api::TimeZone::load(zone));
  return calendar_of(time, named.at(time.seconds).offset);
}

}  // namespace trireme::cel
