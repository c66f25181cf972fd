#include "health/problem.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "api/codec.h"
#include "api/value.h"
#include "base/descriptor.h"
#include "base/text.h"
#include "linux/file.h"

namespace trireme::health {
namespace {

constexpr size_t kLongestName = 64;
constexpr size_t kLongestText = 1024;

std::string printable(std::string_view text, size_t limit) {
  size_t end = std::min(text.size(), limit);
  while (end > 0 && end < text.size() && !starts_character(text[end])) --end;
  std::string out(text.substr(0, end));
  for (size_t i = 0; i < out.size(); ++i) {
    const auto byte = static_cast<unsigned char>(out[i]);
    // Terminals also obey U+0080 to U+009F.
    if (byte == 0xc2 && i + 1 < out.size() && static_cast<unsigned char>(out[i + 1]) < 0xa0) out[i] = out[i + 1] = ' ';
    if (byte < ' ' || byte == 0x7f) out[i] = ' ';
  }
  return out;
}

}  // namespace

std::string Problem::text() const {
  return fmt::format("{} on {}: {}{}{}", part, machine, cause, remedy.empty() ? "" : ". ", remedy);
}

std::string encode_problems(const std::vector<Problem>& problems) {
  api::Value list = api::Value::array();
  std::string json = "[]";
  for (const Problem& problem : problems) {
    list.push_back(api::Value::Map{{"part", printable(problem.part, kLongestName)},
                                   {"cause", printable(problem.cause, kLongestText)},
                                   {"remedy", printable(problem.remedy, kLongestText)}});
    std::string longer = api::to_json(list);
    if (longer.size() > kLongestReport) break;
    json = std::move(longer);
  }
  return json;
}

Result<std::vector<Problem>> decode_problems(std::string_view json, const std::string& machine) {
  const api::Value list = json.size() <= kLongestReport ? api::parse_value(json).value_or({}) : api::Value();
  if (!list.is_array()) return Status::bad_request("its report of problems cannot be read");
  constexpr size_t kMostProblems = 32;
  std::vector<Problem> problems;
  for (const api::Value& each : list.as_array()) {
    if (problems.size() == kMostProblems) break;
    problems.push_back({printable(machine, kLongestText), printable(each.text_at({"part"}), kLongestName),
                        printable(each.text_at({"cause"}), kLongestText),
                        printable(each.text_at({"remedy"}), kLongestText)});
  }
  return problems;
}

Status write_problems_file(const std::string& path, const std::vector<Problem>& problems) {
  std::string text = encode_problems(problems);
  text.resize(kLongestReport, ' ');
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  const bool written = file.valid() && ::flock(file.get(), LOCK_EX) == 0 &&
                       ::pwrite(file.get(), text.data(), text.size(), 0) == std::ssize(text);
  return written ? Status() : linux::errno_status("write", path, errno);
}

Result<std::vector<Problem>> read_problems_file(const std::string& path, const std::string& machine) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid() || ::flock(file.get(), LOCK_SH) != 0) return linux::errno_status("read", path, errno);
  TRY_ASSIGN(const std::string text, linux::read_file(path, kLongestReport));
  auto problems = decode_problems(text, machine);
  return problems.ok() ? problems : problems.status().with_context(path);
}

}  // namespace trireme::health
