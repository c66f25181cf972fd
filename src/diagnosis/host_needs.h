#pragma once

#include <string>
#include <vector>

#include "settings/settings.h"

namespace trireme::diagnosis {

enum class HostUse : uint8_t {
  kEnabled,   ///< The service is only enabled, as in an image.
  kStarted,   ///< systemd starts it now.
  kTakeover,  ///< It starts when another distribution has freed the ports.
};

/// A line for each thing that keeps this program from working as a service with these settings. Warnings are printed.
std::vector<std::string> what_host_lacks(const settings::Settings& settings, HostUse use);

}  // namespace trireme::diagnosis
