#include "api/local_path.h"
#include "fuzz.h"
#include "offsite/tasks.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {
    "export RESTIC_PASSWORD='a b' # c\r\nAWS_ACCESS_KEY_ID=\"d\"\n",
    R"({"volume":"pvc-1","id":"2027-01-03T12:00:00.000000Z","error":"no\nspace","copied":"2027-01-03T12:00:00Z"})",
    R"({"idleSeconds":9,"volumes":[{"due":true,"turn":3,"restore":{"id":"1","mode":"moved","source":"a"},"variables":{"A":"b"}}]})",
    R"({"backup":{"id":"1","ended":"2027-01-03T12:00:00Z"},"turn":7,"claim":"a/b","deleted":"2027-01-03T12:00:00Z"})",
    R"([{"time":"2027-01-03T12:00:00.1+01:00","id":"ab","tags":["consistent","cluster=c"]}])",
    nullptr};

}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  const std::string_view text = fuzz::text_of(data, size);
  static_cast<void>(offsite::parse_variables(text));
  static_cast<void>(offsite::check_address(std::string(text)));
  static_cast<void>(offsite::Entry::parse(text).json());
  if (const auto report = offsite::Report::parse(text); report.ok())
    fuzz::require(!report->attempt.error.contains('\n'), "a node's text is one line");
  const offsite::Tasks tasks = offsite::Tasks::parse(text).value_or({});
  for (const offsite::Task& task : tasks.volumes)
    fuzz::require(!task.restore || api::is_plain_name(task.restore->id), "an order's id is safe in a path");
  const std::vector<offsite::Copy> copies = offsite::parse_copies(text).value_or({});
  const size_t expired = offsite::expired_copies(copies, std::chrono::days(1), WallTime::max()).size();
  fuzz::require(offsite::choose_copy(copies) == nullptr || expired < copies.size(), "a good copy stays");
  return 0;
}
