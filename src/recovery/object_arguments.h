#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/client.h"
#include "config/data_folder.h"
#include "history/object_name.h"
#include "process/user_access.h"

/// Objects as arguments of commands that know the store: history and undelete.
namespace trireme::recovery {

/// Reads "KIND/NAME" or "KIND NAME", with the kind as client::resource_called takes it. `server` may be null.
Result<history::ObjectName> object_argument(const std::vector<std::string>& arguments, std::string_view ns,
                                            client::RawClient* server);

/// A client that speaks JSON, as the administrator of the control plane in `options.data_dir`, or as `kubeconfig` says.
Result<std::shared_ptr<client::RawClient>> connect_as_administrator(const config::DataFolder& options,
                                                                    const process::UserAccess& access);

}  // namespace trireme::recovery
