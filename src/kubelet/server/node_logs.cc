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
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || std::string_view("-_.:@").contains(c);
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

bool is_in_journal(const std::string& service) {
  const auto units = linux::run_program({"journalctl", "--field", "_SYSTEMD_UNIT"}, {.timeout = kJournalTimeout});
  return units.ok() && std::ranges::count(split(*units, '\n'), service + ".service") > 0;
}

/// Nothing if the service has no file, or writes to the journal.
std::optional<std::string> read_service_file(const std::string& folder, const std::string& service) {
  for (const std::string& name : {service, service + ".log", fmt::format("{0}/{0}.log", service)}) {
    if (auto text = read_log_file(folder, name); text.ok())
      return is_in_journal(service) ? std::nullopt : std::optional(std::move(*text));
  }
  return std::nullopt;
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
  // With both --grep and --lines, journalctl prints the newest line first.
  if (lines || query.get("pattern").empty())
    words.push_back(fmt::format("--lines={}", lines.value_or(kMostJournalLines)));
  TRY_ASSIGN(const auto boot, query.number("boot"));
  if (boot && *boot > 0) return bad_parameter("boot", "must be less than 1");
  if (boot) words.push_back(fmt::format("--boot={}", *boot));
  if (!query.get("pattern").empty()) words.push_back("--grep=" + query.get("pattern"));
  return words;
}

Result<std::string> query_node_logs(const net::Query& query, const std::string& folder) {
  if (const std::string& name = query.get("query"); name.contains('/')) {
    if (query.pairs().size() > 1) return bad_parameter("query", "a file cannot be combined with services or options");
    return read_log_file(folder, name);
  }
  TRY_ASSIGN(const std::vector<std::string> command, journal_command(query));
  const std::vector<std::string> services = query.all("query");
  std::optional<std::string> files;
  for (const std::string& service : services) {
    const auto text = read_service_file(folder, service);
    if (!text) continue;
    if (query.pairs().size() > services.size())
      return bad_parameter("query", fmt::format("{} logs to a file, which cannot be combined with options", service));
    files = std::move(files).value_or("") + *text;
  }
  if (files) return std::move(*files);
  auto journal = linux::run_program(command, {.timeout = kJournalTimeout, .quote_arguments = false});
  // journalctl fails without a message if no line matches the pattern.
  if (!journal.ok() && journal.status().message() == "journalctl: exit code 1")
    return std::string("-- No entries --\n");
  return journal;
}

}  // namespace trireme::kubelet
