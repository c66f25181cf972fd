#include "recovery/object_arguments.h"

#include <utility>

#include "client/discovery.h"

namespace trireme::recovery {

Result<history::ObjectName> object_argument(const std::vector<std::string>& arguments, std::string_view ns,
                                            client::RawClient* server) {
  std::string kind;
  history::ObjectName result;
  if (arguments.size() == 2) {
    kind = arguments[0];
    result.name = arguments[1];
  } else if (const std::size_t slash = arguments.empty() ? std::string::npos : arguments[0].find('/');
             arguments.size() == 1 && slash != std::string::npos) {
    kind = arguments[0].substr(0, slash);
    result.name = arguments[0].substr(slash + 1);
  }
  if (kind.empty() || result.name.empty()) {
    return Status::bad_request("name one object as KIND/NAME, for example configmap/settings");
  }
  TRY_ASSIGN(result.resource, client::resource_called(kind, server));
  if (result.resource.namespaced) result.ns = ns;
  return result;
}

Result<std::shared_ptr<client::RawClient>> connect_as_administrator(const config::DataFolder& options,
                                                                    const process::UserAccess& access) {
  TRY_ASSIGN(process::UserConnection connection, process::connect_as_user(access, options.kubeconfig_file()));
  return std::move(connection.client);
}

}  // namespace trireme::recovery
