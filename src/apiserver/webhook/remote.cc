#include "apiserver/webhook/remote.h"

#include "apiserver/webhook/client.h"
#include "client/kubeconfig.h"

namespace trireme::apiserver::webhook {

Result<Remote> Remote::from_kubeconfig(const std::string& file, Duration timeout) {
  const auto open = [&]() -> Result<Remote> {
    TRY_ASSIGN(client::Kubeconfig kubeconfig, client::load_kubeconfig({file}));
    if (kubeconfig.clusters.empty()) return Status::bad_request("the file is missing or names no server");
    TRY_ASSIGN(client::ClientConfig config, client::client_config(kubeconfig));
    if (!config.token_file.empty())
      return Status::bad_request("tokenFile is not supported: use token or a certificate");
    Remote remote;
    const auto [base, path] = split_url(config.transport.base_url);
    remote.request_ = {.target = path, .headers = std::move(config.headers)};
    config.transport.base_url = base;
    config.transport.timeout = timeout;
    TRY_ASSIGN(remote.transport_, net::http_transport(std::move(config.transport)));
    return remote;
  };
  auto remote = open();
  return remote.ok() ? std::move(remote) : remote.status().with_context(file);
}

Status Remote::send(const api::Value& body) const { return send_json(*transport_, request_, body).status(); }

Result<api::Value> Remote::post(const api::Value& review) const { return post_json(*transport_, request_, review); }

}  // namespace trireme::apiserver::webhook
