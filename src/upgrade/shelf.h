#pragma once

#include <stop_token>
#include <string>

#include "apiserver/api_server.h"
#include "base/result.h"
#include "config/data_folder.h"
#include "net/transport.h"

/// The shelf is the folder in which a machine has the files of a release during `trireme upgrade --cluster`. The
/// command puts them on each server's shelf, and nodes get them from there. They travel in pieces, so that no request
/// is large. Each machine checks the signature itself, so the shelf need not be trusted.
namespace trireme::upgrade {

inline constexpr std::string_view kShelfPath = "/trireme/upgrade/files";

std::string shelf_folder(const config::DataFolder& folder);

/// PUT and GET of NAME?offset=N, and DELETE of all files. For system:masters, and GET also for nodes.
Result<std::string> answer_shelf(const config::DataFolder& folder, const apiserver::Call& call);

/// Of a file anywhere on this machine, to a server's shelf.
Status upload(net::Transport& server, const std::string& path);
/// From a server's shelf to this machine's.
Status download(net::Transport& server, const std::string& name, const config::DataFolder& folder,
                const std::stop_token& stop);
Status clear_shelf(net::Transport& server);

}  // namespace trireme::upgrade
