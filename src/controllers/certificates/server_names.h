#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/types/corev1.h"
#include "client/client.h"

/// The names and addresses in the certificates of all API servers. Each server publishes its own in one config map,
/// because the approver of kubelets' serving certificates may run on another machine.
namespace trireme::controllers {

inline constexpr std::string_view kServerNamesNamespace = "kube-system";
/// One key for each server. The value lists DNS names, addresses and CIDR ranges, separated by commas.
inline constexpr std::string_view kServerNamesMap = "trireme-api-server-names";

/// What `map` lists, without the entries of the servers whose URLs are in `former`.
std::vector<std::string> read_server_names(const api::corev1::ConfigMap& map,
                                           const std::vector<std::string_view>& former);

/// Keeps one API server's entry in the map. Thread-safe.
class ServerNamesPublisher {
 public:
  struct Entry {
    std::string url;  ///< Identifies the server.
    std::vector<std::string> names;
    bool is_only_server = false;  ///< The entries of other servers are deleted.
  };

  /// Publishes `entry` as `client`, who must be an administrator. A failure is logged.
  void publish(client::Client client, Entry entry);
  /// Publishes the last entry again if an earlier attempt failed or the map was changed.
  void refresh();

 private:
  Status write();

  std::mutex mutex_;
  std::optional<client::Client> client_;
  Entry entry_;
};

}  // namespace trireme::controllers
