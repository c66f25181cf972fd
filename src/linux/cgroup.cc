#include "linux/cgroup.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <set>
#include <sstream>

#include "base/text.h"
#include "linux/file.h"
#include "linux/systemd.h"

namespace trireme::linux {
namespace {

constexpr std::string_view kDelegated[] = {"cpuset", "cpu", "io", "memory", "pids", "hugetlb"};

std::string join(const std::string& root, std::string_view path) {
  std::string result = root;
  if (!path.starts_with('/')) result += '/';
  result += path;
  while (result.size() > 1 && result.back() == '/') result.pop_back();
  return result;
}

uint64_t parse_number(std::string_view text) {
  uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

uint64_t read_number(const std::string& path) {
  Result<std::string> text = read_file(path);
  return text.ok() ? parse_number(*text) : 0;
}

/// The value of `key` in a file of "key value" lines.
uint64_t stat_value(std::string_view text, std::string_view key) {
  for (size_t start = 0; start < text.size();) {
    size_t end = std::min(text.find('\n', start), text.size());
    std::string_view line = text.substr(start, end - start);
    if (line.size() > key.size() && line.starts_with(key) && line[key.size()] == ' ') {
      return parse_number(line.substr(key.size() + 1));
    }
    start = end + 1;
  }
  return 0;
}

/// v1 refuses processes in a cpuset without CPUs and memory nodes; a new group inherits neither by itself.
Status inherit_cpuset(const std::string& group) {
  std::string parent = group.substr(0, group.find_last_of('/'));
  for (const char* name : {"/cpuset.cpus", "/cpuset.mems"}) {
    TRY_ASSIGN(std::string own, read_file(group + name));
    if (!trimmed(own).empty()) continue;
    TRY_ASSIGN(std::string inherited, read_file(parent + name));
    TRY(write_existing(group + name, trimmed(inherited)));
  }
  return {};
}

Status remove_groups(const std::string& directory) {
  for (const std::string& name : list_dir(directory)) {
    if (is_directory(directory + "/" + name)) TRY(remove_groups(directory + "/" + name));
  }
  if (::rmdir(directory.c_str()) != 0 && errno != ENOENT) return errno_status("remove cgroup", directory, errno);
  return {};
}

std::string limit_text(int64_t value) { return value < 0 ? "max" : fmt::to_string(value); }

constexpr std::string_view kSliceSuffix = ".slice";
/// cgroup v1 shows "no limit" as a number near 2^63.
constexpr uint64_t kNoMemoryLimit = uint64_t{1} << 62;

/// 0 for no limit, which v2 shows as "max".
uint64_t read_memory_limit(const std::string& path) {
  const uint64_t limit = read_number(path);
  return limit < kNoMemoryLimit ? limit : 0;
}

/// v2's lines are "254:0 rbytes=1 wbytes=2 rios=3 wios=4".
void read_disks_v2(std::string_view text, CgroupDetails& details) {
  for (const std::string_view line : split_list(text, '\n')) {
    const auto words = split_list(line, ' ');
    CgroupDetails::Disk& disk = details.disks[std::string(words.front())];
    for (const std::string_view word : words) {
      const uint64_t value = parse_number(word.substr(word.find('=') + 1));
      if (word.starts_with("rbytes=")) disk.read_bytes = value;
      if (word.starts_with("wbytes=")) disk.written_bytes = value;
      if (word.starts_with("rios=")) disk.reads = value;
      if (word.starts_with("wios=")) disk.writes = value;
    }
  }
}

/// v1 has one file for bytes and one for requests, with lines such as "254:0 Read 1".
void read_disks_v1(std::string_view text, bool bytes, CgroupDetails& details) {
  for (const std::string_view line : split_list(text, '\n')) {
    const auto words = split_list(line, ' ');
    if (words.size() != 3) continue;
    CgroupDetails::Disk& disk = details.disks[std::string(words[0])];
    if (words[1] == "Read") (bytes ? disk.read_bytes : disk.reads) = parse_number(words[2]);
    if (words[1] == "Write") (bytes ? disk.written_bytes : disk.writes) = parse_number(words[2]);
  }
}

}  // namespace

std::string slice_path(std::string_view path) {
  std::string result, name;
  for (std::string_view part : split_list(path, '/')) {
    if (part.ends_with(".scope")) return fmt::format("{}/{}", result, part);
    if (part.ends_with(kSliceSuffix)) {
      name = part.substr(0, part.size() - kSliceSuffix.size());
    } else {
      if (!name.empty()) name += '-';
      for (const char c : part) name += c == '-' ? '_' : c;  // A dash separates a slice from its parent.
    }
    result += fmt::format("/{}{}", name, kSliceSuffix);
  }
  return result.empty() ? "/" : result;
}

Cgroups Cgroups::through_systemd() const {
  Cgroups groups = *this;
  groups.systemd_ = true;
  return groups;
}

std::string Cgroups::slice_of(std::string_view path) const {
  const std::string folder = slice_path(path);
  return folder.substr(folder.rfind('/') + 1);
}

bool Cgroups::limits_swap(std::string_view path) const {
  return linux::exists(file("memory", path, v2() ? "memory.swap.max" : "memory.memsw.limit_in_bytes"));
}

uint64_t cpu_weight_from_shares(uint64_t shares) {
  shares = std::clamp<uint64_t>(shares, 2, 262'144);
  return 1 + ((shares - 2) * 9'999) / 262'142;
}

Result<Cgroups> Cgroups::detect(const std::string& root) {
  Cgroups groups;
  if (linux::exists(root + "/cgroup.controllers")) {
    groups.unified_ = root;
    return groups;
  }
  for (const std::string& name : list_dir(root)) {
    std::string directory = root + "/" + name;
    // Debian mounts cpu and cpuacct together and links both names to the one mount.
    if (name.contains(',') || !linux::exists(directory + "/cgroup.procs")) continue;
    if (linux::exists(directory + "/cgroup.controllers")) {
      groups.hybrid_ = directory;
      continue;
    }
    groups.mounts_[name] = directory;
  }
  if (!groups.mounts_.contains("cpu") || !groups.mounts_.contains("memory")) {
    return Status::not_found("no usable cgroup hierarchy at " + root);
  }
  return groups;
}

std::vector<std::string> Cgroups::roots() const {
  if (v2()) return {unified_};
  std::set<std::string> unique;
  for (const auto& [controller, mount] : mounts_) {
    if (controller != "systemd") unique.insert(mount);
  }
  return {unique.begin(), unique.end()};
}

std::vector<std::string> Cgroups::roots_without_controllers() const {
  std::vector<std::string> found;
  if (mounts_.contains("systemd")) found.push_back(mounts_.at("systemd"));
  if (!hybrid_.empty()) found.push_back(hybrid_);
  return found;
}

std::string Cgroups::file(std::string_view controller, std::string_view path, std::string_view name) const {
  if (v2()) return fmt::format("{}/{}", join(unified_, folder_of(path)), name);
  auto mount = mounts_.find(std::string(controller));
  return mount == mounts_.end() ? std::string() : fmt::format("{}/{}", join(mount->second, folder_of(path)), name);
}

Status Cgroups::create(std::string_view group) const {
  // The folders are also made directly, because systemd starts a slice later and only in some hierarchies.
  if (systemd_) TRY(start_slice(slice_of(group)));
  const std::string folder = folder_of(group);
  const std::string_view path = folder;
  for (const std::string& root : roots()) {
    std::string built = root;
    bool cpuset = linux::exists(root + "/cpuset.cpus");
    for (size_t start = 0; start < path.size();) {
      size_t slash = std::min(path.find('/', start), path.size());
      std::string_view part = path.substr(start, slash - start);
      start = slash + 1;
      if (part.empty()) continue;
      if (v2()) {
        // One by one: a controller that is missing on this host must not keep the others from being delegated.
        for (std::string_view controller : kDelegated) {
          (void)write_existing(built + "/cgroup.subtree_control", fmt::format("+{}", controller));
        }
      }
      built += fmt::format("/{}", part);
      if (::mkdir(built.c_str(), 0755) != 0 && errno != EEXIST) return errno_status("create cgroup", built, errno);
      if (!v2() && cpuset) TRY(inherit_cpuset(built));
    }
    if (v2()) {
      for (std::string_view controller : kDelegated) {
        (void)write_existing(built + "/cgroup.subtree_control", fmt::format("+{}", controller));
      }
    }
  }
  return {};
}

Status Cgroups::enter(std::string_view path, pid_t pid) const {
  if (!v2()) TRY(create(path));  // With version 2 that would delegate controllers, and then the group takes no process.
  for (const auto& some : {roots(), roots_without_controllers()}) {
    for (const std::string& root : some) {
      TRY(make_dirs(join(root, path)));
      TRY(write_existing(join(root, path) + "/cgroup.procs", std::to_string(pid)));
    }
  }
  return {};
}

bool Cgroups::exists(std::string_view path) const {
  for (const std::string& root : roots()) {
    if (!is_directory(join(root, folder_of(path)))) return false;
  }
  return true;
}

Status Cgroups::apply(std::string_view path, const CgroupLimits& limits) const {
  if (systemd_) TRY(limit_slice(slice_of(path), limits, v2()));
  if (v2()) {
    if (limits.cpu_shares) {
      TRY(write_existing(file("", path, "cpu.weight"), fmt::to_string(cpu_weight_from_shares(*limits.cpu_shares))));
    }
    if (limits.cpu_quota_us) {
      TRY(write_existing(file("", path, "cpu.max"),
                         fmt::format("{} {}", limit_text(*limits.cpu_quota_us), limits.cpu_period_us)));
    }
    if (limits.memory_bytes) TRY(write_existing(file("", path, "memory.max"), limit_text(*limits.memory_bytes)));
    if (limits.pids) TRY(write_existing(file("", path, "pids.max"), limit_text(*limits.pids)));
    return {};
  }
  if (limits.cpu_shares) {
    TRY(write_existing(file("cpu", path, "cpu.shares"), fmt::to_string(std::max<uint64_t>(*limits.cpu_shares, 2))));
  }
  if (limits.cpu_quota_us && linux::exists(file("cpu", path, "cpu.cfs_quota_us"))) {
    TRY(write_existing(file("cpu", path, "cpu.cfs_period_us"), fmt::to_string(limits.cpu_period_us)));
    TRY(write_existing(file("cpu", path, "cpu.cfs_quota_us"), fmt::to_string(*limits.cpu_quota_us)));
  }
  if (limits.memory_bytes) {
    TRY(write_existing(file("memory", path, "memory.limit_in_bytes"), fmt::to_string(*limits.memory_bytes)));
  }
  if (limits.pids && mounts_.contains("pids")) {
    TRY(write_existing(file("pids", path, "pids.max"), limit_text(*limits.pids)));
  }
  return {};
}

Status Cgroups::remove(std::string_view path) const {
  if (systemd_ && is_directory(file("memory", path, ""))) TRY(stop_slice(slice_of(path)));
  Status failure;
  std::vector<std::string> all = roots();
  for (std::string& root : roots_without_controllers()) all.push_back(std::move(root));
  for (const std::string& root : all) {
    std::string directory = join(root, folder_of(path));
    if (!is_directory(directory)) continue;
    if (Status status = remove_groups(directory); !status.ok() && failure.ok()) failure = status;
  }
  return failure;
}

std::vector<std::string> Cgroups::children(std::string_view path) const {
  std::string directory = join(v2() ? unified_ : mounts_.at("memory"), folder_of(path));
  std::vector<std::string> result;
  for (std::string& name : list_dir(directory)) {
    if (!is_directory(directory + "/" + name)) continue;
    if (systemd_ && name.ends_with(kSliceSuffix)) {
      name.resize(name.size() - kSliceSuffix.size());
      name.erase(0, name.rfind('-') + 1);
      std::ranges::replace(name, '_', '-');
    }
    result.push_back(std::move(name));
  }
  return result;
}

std::vector<pid_t> Cgroups::processes(std::string_view path) const {
  std::vector<pid_t> result;
  if (auto text = read_file(file("memory", path, "cgroup.procs")); text.ok()) {
    std::istringstream lines(*text);
    for (pid_t pid = 0; lines >> pid;) {
      if (pid > 0) result.push_back(pid);  // Version 2 shows a process of another pid namespace as 0.
    }
  }
  for (const std::string& child : children(path)) {
    std::vector<pid_t> below = processes(fmt::format("{}/{}", path, child));
    result.insert(result.end(), below.begin(), below.end());
  }
  return result;
}

Result<CgroupUsage> Cgroups::usage(std::string_view path) const {
  CgroupUsage usage;
  TRY_ASSIGN(std::string memory, read_file(file("memory", path, "memory.stat")));
  if (v2()) {
    TRY_ASSIGN(std::string cpu, read_file(file("", path, "cpu.stat")));
    usage.cpu_nanoseconds = stat_value(cpu, "usage_usec") * 1000;
    usage.memory_usage_bytes = read_number(file("", path, "memory.current"));
    usage.memory_rss_bytes = stat_value(memory, "anon");
  } else {
    usage.cpu_nanoseconds = read_number(file("cpuacct", path, "cpuacct.usage"));
    usage.memory_usage_bytes = read_number(file("memory", path, "memory.usage_in_bytes"));
    usage.memory_rss_bytes = stat_value(memory, "total_rss");
  }
  uint64_t inactive = stat_value(memory, v2() ? "inactive_file" : "total_inactive_file");
  usage.memory_working_set_bytes = usage.memory_usage_bytes - std::min(inactive, usage.memory_usage_bytes);
  usage.page_faults = stat_value(memory, v2() ? "pgfault" : "total_pgfault");
  usage.major_page_faults = stat_value(memory, v2() ? "pgmajfault" : "total_pgmajfault");
  usage.processes = read_number(file("pids", path, "pids.current"));
  // v2's root group has no memory.current; there the sum of anonymous and file pages stands for it.
  if (v2() && usage.memory_usage_bytes == 0) {
    usage.memory_usage_bytes = stat_value(memory, "anon") + stat_value(memory, "file");
    usage.memory_working_set_bytes = usage.memory_usage_bytes - std::min(inactive, usage.memory_usage_bytes);
  }
  return usage;
}

std::optional<Pressure> Cgroups::pressure(std::string_view path, std::string_view resource) const {
  const std::string& root = v2() ? unified_ : hybrid_;
  if (root.empty()) return std::nullopt;
  return parse_pressure(read_file(fmt::format("{}/{}.pressure", join(root, folder_of(path)), resource)).value_or(""));
}

uint64_t Cgroups::memory_limit(std::string_view path) const {
  return read_memory_limit(file("memory", path, v2() ? "memory.max" : "memory.limit_in_bytes"));
}

CgroupDetails Cgroups::details(std::string_view path) const {
  const auto text = [&](std::string_view controller, std::string_view name) {
    return read_file(file(controller, path, name)).value_or("");
  };
  const std::string cpu = text("cpu", "cpu.stat");
  const std::string memory = text("memory", "memory.stat");
  CgroupDetails details;
  details.cpu_periods = stat_value(cpu, "nr_periods");
  details.throttled_periods = stat_value(cpu, "nr_throttled");
  details.memory_limit_bytes = memory_limit(path);
  details.memory_reservation_bytes =
      read_memory_limit(file("memory", path, v2() ? "memory.min" : "memory.soft_limit_in_bytes"));
  details.swap_limit_bytes =
      read_memory_limit(file("memory", path, v2() ? "memory.swap.max" : "memory.memsw.limit_in_bytes"));
  details.threads_limit = parse_number(text("pids", "pids.max"));
  if (v2()) {
    details.user_nanoseconds = stat_value(cpu, "user_usec") * 1000;
    details.system_nanoseconds = stat_value(cpu, "system_usec") * 1000;
    details.throttled_nanoseconds = stat_value(cpu, "throttled_usec") * 1000;
    const uint64_t weight = parse_number(text("", "cpu.weight"));
    details.cpu_shares = weight == 0 ? 0 : 2 + (weight - 1) * 262'142 / 9'999;
    const std::string bandwidth = text("", "cpu.max");
    details.cpu_quota_us = parse_number(bandwidth);
    details.cpu_period_us = parse_number(std::string_view(bandwidth).substr(bandwidth.find(' ') + 1));
    details.memory_peak_bytes = parse_number(text("", "memory.peak"));
    details.memory_cache_bytes = stat_value(memory, "file");
    details.memory_mapped_bytes = stat_value(memory, "file_mapped");
    details.swap_bytes = parse_number(text("", "memory.swap.current"));
    const std::string events = text("", "memory.events");
    details.limit_hits = stat_value(events, "max");
    details.oom_kills = stat_value(events, "oom_kill");
    read_disks_v2(text("", "io.stat"), details);
    return details;
  }
  const std::string ticks = text("cpuacct", "cpuacct.stat");
  const uint64_t tick = 1'000'000'000 / static_cast<uint64_t>(::sysconf(_SC_CLK_TCK));
  details.user_nanoseconds = stat_value(ticks, "user") * tick;
  details.system_nanoseconds = stat_value(ticks, "system") * tick;
  details.throttled_nanoseconds = stat_value(cpu, "throttled_time");
  details.cpu_shares = parse_number(text("cpu", "cpu.shares"));
  details.cpu_quota_us = parse_number(text("cpu", "cpu.cfs_quota_us"));
  details.cpu_period_us = parse_number(text("cpu", "cpu.cfs_period_us"));
  details.memory_peak_bytes = parse_number(text("memory", "memory.max_usage_in_bytes"));
  details.memory_cache_bytes = stat_value(memory, "total_cache");
  details.memory_mapped_bytes = stat_value(memory, "total_mapped_file");
  details.swap_bytes = stat_value(memory, "total_swap");
  details.limit_hits = parse_number(text("memory", "memory.failcnt"));
  details.oom_kills = stat_value(text("memory", "memory.oom_control"), "oom_kill");
  read_disks_v1(text("blkio", "blkio.throttle.io_service_bytes_recursive"), true, details);
  read_disks_v1(text("blkio", "blkio.throttle.io_serviced_recursive"), false, details);
  return details;
}

}  // namespace trireme::linux
