#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/folder.h"
#include "linux/process.h"

/// A cluster's HTTP proxy: the variables *_proxy and SSL_CERT_* of the shell that created it. They are in a private
/// file of the cluster's folder and in no snapshot, because a proxy's URL may hold a password.
namespace trireme::cluster {

using ProxyVariables = std::map<std::string, std::string>;

/// Those among the entries NAME=VALUE that have a value.
ProxyVariables proxy_among(const std::vector<std::string_view>& environment);
/// Those of this process, with full paths in SSL_CERT_FILE and SSL_CERT_DIR.
ProxyVariables callers_proxy();
/// Whether a variable has the URL of a proxy, which NO_PROXY has not.
bool names_proxy(const ProxyVariables& variables);

/// The format is that of systemd's EnvironmentFile, because the boot units of earlier releases read the file.
std::string proxy_file_text(const ProxyVariables& variables);
ProxyVariables parse_proxy_file(std::string_view text);

/// NotFound for a cluster of an earlier release that has stored none.
Result<ProxyVariables> stored_proxy(const Folder& folder);
/// BadRequest beyond 64 KiB.
Status store_proxy(const Folder& folder, const ProxyVariables& variables);
/// Stores the variables of a running keeper of an earlier release, unless the cluster has stored some.
Status store_keepers_proxy(const Folder& folder);

/// What replaces the caller's proxy in the environment of a new keeper; an empty value removes a variable. A cluster
/// that has stored no proxy stores the caller's first.
Result<linux::Environment> proxy_for_keeper(const Folder& folder);

/// The port of a URL on the host's loopback, which may have a login or lack a scheme; otherwise 0.
uint16_t loopback_port_of(std::string_view url);
/// The URL with "***" for its user and password.
std::string with_masked_login(std::string_view url);

}  // namespace trireme::cluster
