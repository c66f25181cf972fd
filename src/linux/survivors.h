#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

/// What outlives a stop or a kill of Trireme's process, and what renews it. docs/node.md has the same table.
namespace trireme::linux {

struct Survivor {
  std::string_view name;
  /// For a KeptProcess, whose program is `name`: its folder within the data folder. Every start renews the others.
  std::string_view folder = {};
  std::string_view variable_prefix = {};  ///< Of the environment variables that only this program reads.
  bool caches_system_cas = false;
};

inline constexpr Survivor kKeptContainerd{"containerd", "containerd", "CONTAINERD_", true};
inline constexpr Survivor kKeptNginx{"nginx", "ingress", "OPENSSL_"};
inline constexpr Survivor kKeptEtcd{"etcd", "etcd", "ETCD_"};

inline constexpr Survivor kSurvivors[] = {
    kKeptContainerd,
    kKeptNginx,
    kKeptEtcd,
    {"DNS fallback"},         // node::DnsFallback::start replaces it.
    {"rules"},                // The proxy, the overlay and the policy enforcer rewrite their tables.
    {"announced addresses"},  // proxy::Announcer plans them again; see also proxy/yielder.h.
};

/// A process that a start takes over, unless something has changed that a process gets only at its launch: its program,
/// libraries, flags, resource limits, environment or CAs. A file in its folder has their digests.
class KeptProcess {
 public:
  KeptProcess(const Survivor& survivor, const std::string& folder)
      : survivor_(survivor), file_(folder + "/launched-with") {}

  /// This process has just launched `pid`. On a full disk the record stays empty, and only libraries are compared.
  void record(pid_t pid, std::string_view flags = {}) const;
  /// Continues `pid` if it is suspended, and logs why it must be replaced, if it must. Silence is never a reason.
  bool needs_renewal(pid_t pid, std::string_view flags = {}) const;
  /// What the recorded process lacks of a new launch by the process `service`: "program", "libraries" and so on. Empty
  /// if it has ended.
  std::vector<std::string> outdated(pid_t service) const;

 private:
  Survivor survivor_;
  std::string file_;
};

/// Sends SIGTERM and waits. It never kills, because a process on a stalled disk ends late: the result is Timeout then.
Status end_for_renewal(std::string_view name, pid_t pid, Duration timeout);

}  // namespace trireme::linux
