#include "host/program_versions.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "base/text.h"
#include "host/programs.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::host {
namespace {

struct Requirement {
  std::string_view name;
  const char* version_argument;
  ProgramVersion oldest;
};
constexpr Requirement kRequirements[] = {{"containerd", "--version", {1, 6}},  // The first with version 1 of the CRI.
                                         {"runc", "--version", {1, 0}},
                                         {"etcd", "--version", {3, 4}},  // The first with learners and --pre-vote.
                                         {"nginx", "-v", {1, 19, 5}},    // The first with -e.
                                         {"helm", "version", {3, 0}}};

const Requirement& requirement_of(std::string_view name) {
  return *std::ranges::find(kRequirements, name, &Requirement::name);
}

std::optional<ProgramVersion> ask_version(const std::string& program, const char* argument) {
  // nginx prints its version on standard error.
  const auto output =
      linux::run_program({"/bin/sh", "-c", R"(exec "$0" "$1" 2>&1)", program, argument}, {.timeout = Seconds(20)});
  return output.ok() ? ProgramVersion::find_in(*output) : std::nullopt;
}

std::string version_note(const std::string& folder) { return folder + "/data-version"; }

}  // namespace

std::optional<ProgramVersion> ProgramVersion::find_in(std::string_view text) {
  for (size_t at = 0; at < text.size(); ++at) {
    const bool starts_word = at == 0 || std::string_view(" /v").contains(text[at - 1]);
    ProgramVersion version;
    if (starts_word && is_digit(text[at]) &&
        std::sscanf(std::string(text.substr(at, 16)).c_str(), "%4d.%4d.%4d", &version.major, &version.minor,
                    &version.patch) >= 2)
      return version;
  }
  return std::nullopt;
}

std::string ProgramVersion::text() const { return fmt::format("{}.{}.{}", major, minor, patch); }

std::optional<ProgramVersion> version_of_program(std::string_view name) {
  const auto program = linux::find_program(std::string(name), {"/usr/sbin", "/usr/local/sbin"});
  return program ? ask_version(*program, requirement_of(name).version_argument) : std::nullopt;
}

Status check_recent_enough(std::string_view name) {
  const ProgramVersion oldest = requirement_of(name).oldest;
  const std::optional<ProgramVersion> found = version_of_program(name);
  if (!found || *found >= oldest) return {};
  return Status::bad_request(fmt::format("{} {} is too old: install {} or later, or {}", name, found->text(),
                                         oldest.text(),
                                         own_shipped_folder() ? "set `programs: shipped`" : "use the full release"));
}

Status check_etcd_reads(ProgramVersion program, ProgramVersion data) {
  const int step = program.minor - data.minor;
  if (program.major == data.major && (step == 0 || step == 1)) return {};
  return Status::bad_request(fmt::format(
      "etcd {0} cannot take over the data of etcd {1}.{2}: use {1}.{2}{3}", program.text(), data.major, data.minor,
      step > 1 ? fmt::format(", or first {}.{} on all servers", data.major, data.minor + 1) : " or later"));
}

Status check_containerd_reads(ProgramVersion program, ProgramVersion data, const std::string& folder) {
  if (program.major >= data.major) return {};
  return Status::bad_request(
      fmt::format("containerd {} cannot read the data of containerd {}. Use that again; or with that, run `trireme "
                  "reset --keep-data`, and then delete {}, which has the images",
                  program.text(), data.text(), folder));
}

void record_data_version(const std::string& folder, ProgramVersion version) {
  static_cast<void>(linux::update_file(version_note(folder), version.text() + "\n", 0644));
}

void forget_data_version(const std::string& folder) { static_cast<void>(linux::remove_tree(version_note(folder))); }

std::optional<ProgramVersion> recorded_data_version(const std::string& folder) {
  return ProgramVersion::find_in(linux::read_file(version_note(folder)).value_or(""));
}

Status check_etcd_fits(const std::string& folder) {
  if (!linux::exists(folder + "/data/member")) return {};
  std::optional<ProgramVersion> data = recorded_data_version(folder);
  // Data from a release that kept no note is that of the host's program.
  if (const auto of_host = find_hosts_program("etcd"); !data && of_host && shipped_folder_in_use())
    data = ask_version(*of_host, "--version");
  const auto program = data ? version_of_program("etcd") : std::nullopt;
  return program ? check_etcd_reads(*program, *data) : Status();
}

Status check_containerd_fits(const std::string& folder) {
  const std::optional<ProgramVersion> data = recorded_data_version(folder);
  const auto program = data ? version_of_program("containerd") : std::nullopt;
  return program ? check_containerd_reads(*program, *data, folder) : Status();
}

}  // namespace trireme::host
