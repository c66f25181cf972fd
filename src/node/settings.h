#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/machine.h"
#include "ingress/ingress_controller.h"
#include "kubelet/config/config.h"
#include "node/dns.h"
#include "node/registries.h"
#include "overlay/config.h"
#include "proxy/proxy.h"

namespace trireme::node {

inline constexpr const char* kUsualCniConfigFolder = "/etc/cni/net.d";
/// The image that the program carries (src/node/pause). Its host cannot exist, so it is never pulled.
inline constexpr const char* kBuiltInSandboxImage = "trireme.invalid/pause:1";
/// Its file in the folder of images.
inline constexpr const char* kBuiltInSandboxArchive = "trireme-pause.tar";

struct RuntimeSettings {
  std::string endpoint;           ///< Of a containerd that runs already; empty: the node starts its own.
  std::string cni_config_folder;  ///< Where the runtime looks for the network's configuration.
  std::string cni_bin_dir;        ///< Empty: where the standard plugins are found.
  std::string sandbox_image = kBuiltInSandboxImage;
  std::string selinux;  ///< "confined", "unconfined" or empty; see labelling.h.
  Registries registries;
};

struct OverlaySettings {
  overlay::NetworkConfig config;
  /// To which other nodes send the overlay's packets; empty: the machine's addresses.
  std::vector<std::string> external_addresses;
  bool forward_rules = true;
  std::string interface;                       ///< A name or an address; empty: that of the machine's addresses.
  std::vector<IpPrefix> trusted_sources = {};  ///< See overlay/peer_filter.h.

  std::vector<std::string> interfaces(const std::vector<std::string>& addresses) const {
    return interface.empty() ? addresses : std::vector{interface};
  }
};

/// The checked settings of a node (settings/resolve.h makes them). A component that is absent does not run.
struct NodeSettings {
  config::Machine machine;  ///< With the addresses at the start.
  /// The node uses the machine's usual folders for CNI and containerd, where add-ons look for them.
  bool uses_usual_places = false;
  bool stop_pods = false;  ///< The node removes its containers when it stops.
  bool enforces_policies = true;
  uint16_t local_api_port = 0;  ///< See local_api.h; 0: none.
  RuntimeSettings runtime;
  kubelet::Configuration kubelet;
  std::optional<OverlaySettings> overlay;
  std::optional<proxy::ProxyOptions> proxy;
  std::optional<NodeDnsOptions> dns;
  std::optional<ingress::IngressOptions> ingress;
};

}  // namespace trireme::node
