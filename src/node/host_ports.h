#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "kubelet/cri/runtime.h"
#include "linux/nft_journal.h"
#include "linux/nft_watcher.h"
#include "node/host_port_rules.h"

namespace trireme::node {

/// Keeps the rules of host ports equal to what the runtime's ready sandboxes ask for, also after another program has
/// deleted them. The rules outlive this object. A node on which no pod has had a host port gets no table. Thread-safe.
class HostPorts {
 public:
  static Result<std::unique_ptr<HostPorts>> start(std::shared_ptr<kubelet::cri::Runtime> runtime, std::string bridge,
                                                  std::shared_ptr<linux::nft::Journal> journal);

  /// Lists the sandboxes, and installs their rules. While the runtime does not answer, the rules stay as they are.
  Status sync();
  /// The same, but only if the last attempt has failed.
  Status retry();

 private:
  HostPorts(std::shared_ptr<kubelet::cri::Runtime> runtime, std::string bridge,
            std::shared_ptr<linux::nft::Journal> journal, linux::nft::Socket socket);
  Result<std::vector<HostPort>> list_ports();
  Status install(const std::vector<HostPort>& ports);
  void restore();

  const std::shared_ptr<kubelet::cri::Runtime> runtime_;
  const std::string bridge_;
  const std::shared_ptr<linux::nft::Journal> journal_;
  std::mutex mutex_;
  linux::nft::Socket socket_;
  std::map<std::string, std::vector<HostPort>> by_sandbox_;
  std::optional<std::vector<HostPort>> installed_;  ///< Nothing before the runtime has answered once.
  bool is_current_ = false;
  std::unique_ptr<linux::nft::Watcher> watcher_;
};

Status remove_host_port_rules();

}  // namespace trireme::node
