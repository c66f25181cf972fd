#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/api_server_options.h"
#include "controlplane/served_api.h"

/// Puts upstream's flags of the API server into its settings.
namespace trireme::controlplane {

/// All but the credentials. `settings.level` must be set. BadRequest names the flag.
Status apply_api_options(const config::ApiServerOptions& options, ApiSettings& settings);

/// Reads the files that the flags name. Authorities and verifying keys are added to those of `credentials`; keys that
/// sign and certificates replace them.
Status read_api_credentials(const config::ApiServerOptions& options, ApiCredentials& credentials);

/// BadRequest unless the certificate of --tls-cert-file is from the cluster's authority, which alone nodes and pods
/// trust.
Status check_signed_by_cluster(const std::string& certificate_pem, const std::string& authority_file,
                               const std::string& authority_pem, WallTime now);

/// The folders of those files and of `more_files`.
std::vector<std::string> credential_folders(const config::ApiServerOptions& options,
                                            std::vector<std::string> more_files);

}  // namespace trireme::controlplane
