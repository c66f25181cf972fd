#pragma once

#include <vector>

#include "config/api_server_options.h"
#include "config/data_folder.h"
#include "controlplane/served_api.h"

namespace trireme::controlplane {

/// Every error for which a control plane in `folder` would refuse these settings and the files that they name. Nothing
/// is written, and no server is called.
std::vector<Status> check_api_settings(const ApiSettings& settings, const config::ApiServerOptions& files,
                                       const config::DataFolder& folder);

}  // namespace trireme::controlplane
