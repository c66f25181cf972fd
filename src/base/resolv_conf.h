#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace trireme {

/// The content of a resolv.conf(5).
struct ResolvConf {
  std::vector<std::string> servers;   ///< As written: they may be no addresses.
  std::vector<std::string> searches;  ///< Without a final dot.
  std::vector<std::string> options;   ///< Each once.

  static ResolvConf parse(std::string_view text);
};

}  // namespace trireme
