#include "process/user_access.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "client/kubeconfig.h"
#include "linux/file.h"
#include "linux/readable.h"
#include "process/connect.h"

namespace trireme::process {

void add_access_flags(FlagSet& flags, UserAccess& access, std::string_view otherwise) {
  flags.add("kubeconfig", &access.kubeconfig, fmt::format("kubeconfig file to use (default: {})", otherwise));
  flags.add("context", &access.context, "context of the kubeconfig (default: the current one)");
}

bool kubectl_is_configured() {
  const char* named = std::getenv("KUBECONFIG");
  return (named != nullptr && *named != '\0') || std::getenv("KUBERNETES_SERVICE_HOST") != nullptr ||
         std::ranges::any_of(client::kubeconfig_paths(), [](const std::string& path) {
           return linux::exists(path) || !linux::check_readable(path).ok();
         });
}

Result<UserConnection> connect_as_user(const UserAccess& access, const std::string& preferred_file, Duration timeout) {
  const bool has_flags = !access.kubeconfig.empty() || !access.context.empty();
  if (!has_flags && !kubectl_is_configured()) TRY(linux::check_readable(preferred_file));
  const bool takes_preferred = !has_flags && ::access(preferred_file.c_str(), R_OK) == 0;
  TRY_ASSIGN(client::ClientConfig config,
             given_client_config(takes_preferred ? preferred_file : access.kubeconfig, access.context));
  config.transport.use_proxy = true;
  config.transport.timeout = timeout;
  UserConnection connection{nullptr, config.transport.base_url, config.ns};
  TRY_ASSIGN(auto transport, client::connect(std::move(config)));
  connection.client = std::make_shared<client::RawClient>(std::move(transport), "trireme", /*protobuf=*/false);
  return connection;
}

}  // namespace trireme::process
