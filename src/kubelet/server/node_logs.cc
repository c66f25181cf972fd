#include "kubelet/server/node_logs.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "api/time.h"
#include "base/descriptor.h"
#include "base/text.h"
#include "linux/process.h"

namespace trireme::kubelet {
namespace {

constexpr off_t kLongestNodeLog = off_t{16} << 20;
constexpr int64_t kMostJournalLines = 100'000;
constexpr size_t kMostServices = 4;
constexpr auto kJournalTimeout = std::chrono::seconds(30);

Status bad_parameter(std::string_view name, std::string_view why) {
  return Status::bad_request(fmt::format("{}: Invalid value: {}", name, why));
}

bool is_unit_name(std::string_view name) {
  constexpr size_t kLongest = 256;
  const auto allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("-_.:@").find(c) != std::string_view::npos;
  };
  return !name.empty() && name.size() <= kLongest && std::ranges::all_of(name, allowed);
}

Result<std::string> read_log_file(const std::string& folder, const std::string& name) {
  const Status missing = bad_parameter("query", fmt::format("\"{}\" is not a regular file below {}", name, folder));
  Descriptor file(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (const std::string_view part : split_list(name, '/')) {
    if (part == "..") return missing;
    file = Descriptor(::openat(file.get(), std::string(part).c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  }
  struct stat info {};
  if (::fstat(file.get(), &info) != 0 || !S_ISREG(info.st_mode)) return missing;
  const off_t size = std::min(info.st_size, kLongestNodeLog);
  std::string text(static_cast<size_t>(size), '\0');
  const ssize_t read = ::pread(file.get(), text.data(), text.size(), info.st_size - size);
  if (read < 0) return Status::internal("cannot read " + name);
  text.resize(static_cast<size_t>(read));
  return text;
}

}  // namespace

Result<std::vector<std::string>> journal_command(const net::Query& query) {
  std::vector<std::string> words = {"journalctl", "--utc", "--no-pager", "--output=short-precise"};
  const std::vector<std::string> services = query.all("query");
  if (services.empty() || services.size() > kMostServices)
    return bad_parameter("query", "name one to four services, or one file");
  for (const std::string& service : services) {
    if (!is_unit_name(service))
      return bad_parameter("query", fmt::format("\"{}\" is not the name of a service", service));
    words.push_back("--unit=" + service);
  }
  for (const auto& [name, flag] : {std::pair("sinceTime", "since"), std::pair("untilTime", "until")}) {
    if (query.get(name).empty()) continue;
    const auto time = api::Time::parse(query.get(name));
    if (!time.ok()) return bad_parameter(name, "invalid time format");
    words.push_back(fmt::format(
        "--{}=@{}", flag, std::chrono::duration_cast<std::chrono::seconds>(time->wall().time_since_epoch()).count()));
  }
  TRY_ASSIGN(const auto lines, query.number("tailLines"));
  if (lines && (*lines < 0 || *lines > kMostJournalLines))
    return bad_parameter("tailLines", fmt::format("must be between 0 and {}, inclusive", kMostJournalLines));
  words.push_back(fmt::format("--lines={}", lines.value_or(kMostJournalLines)));
  TRY_ASSIGN(const auto boot, query.number("boot"));
  if (boot && *boot > 0) return bad_parameter("boot", "must be less than 1");
  if (boot) words.push_back(fmt::format("--boot={}", *boot));
  if (!query.get("pattern").empty()) words.push_back("--grep=" + query.get("pattern"));
  return words;
}

Result<std::string> query_node_logs(const net::Query& query, const std::string& folder) {
  if (const std::string& name = query.get("query"); name.find('/') != std::string::npos) {
    if (query.pairs().size() > 1) return bad_parameter("query", "a file cannot be combined with services or options");
    return read_log_file(folder, name);
  }
  TRY_ASSIGN(const std::vector<std::string> command, journal_command(query));
  return linux::run_program(command, {.timeout = kJournalTimeout});
}

}  // namespace trireme::kubelet
