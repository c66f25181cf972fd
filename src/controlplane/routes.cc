#include "controlplane/routes.h"

#include <fmt/format.h>

#include <utility>

#include "api/status_convert.h"
#include "client/kubeconfig.h"
#include "client/watch_frames.h"
#include "join/cluster_info.h"

namespace trireme::controlplane {
namespace {

class FunctionRoute final : public apiserver::PathHandler {
 public:
  explicit FunctionRoute(std::function<Result<std::string>(const apiserver::Call&)> answer)
      : answer_(std::move(answer)) {}

  void handle(apiserver::Call call) override {
    Result<std::string> body = answer_(call);
    if (!body.ok()) return respond(call, body.status());
    const char* type = body->starts_with('{') ? "application/json" : "application/octet-stream";
    respond(call, net::Response{.headers = {{"Content-Type", type}, {"Cache-Control", "no-store"}},
                                .body = *std::move(body)});
  }

 private:
  const std::function<Result<std::string>(const apiserver::Call&)> answer_;
};

}  // namespace

void respond(const apiserver::Call& call, Result<net::Response> response) {
  if (response.ok()) return call.exchange->respond(response->status, response->headers, std::move(response->body));
  call.exchange->respond(response.status().code(), {{"Content-Type", "application/json"}},
                         api::status_json(response.status()));
}

std::shared_ptr<apiserver::PathHandler> route(std::function<Result<std::string>(const apiserver::Call&)> answer) {
  return std::make_shared<FunctionRoute>(std::move(answer));
}

Status check_is_master(const apiserver::authn::UserInfo& user, std::string_view action) {
  if (user.in_group(apiserver::authn::kMastersGroup)) return {};
  return {Reason::kForbidden, fmt::format("User \"{}\" cannot {}: only the group {} can, whatever roles allow",
                                          user.name, action, apiserver::authn::kMastersGroup)};
}

bool is_certified(const apiserver::Call& call) {
  const auto& certificate = call.exchange->request().peer.certificate;
  return certificate && certificate->common_name == call.user.name && !call.user.impersonator;
}

std::string certified_node(const apiserver::Call& call) {
  constexpr std::string_view kPrefix = "system:node:";
  const bool is_node = is_certified(call) && call.user.name.starts_with(kPrefix) && call.user.in_group("system:nodes");
  return is_node ? call.user.name.substr(kPrefix.size()) : "";
}

Result<std::string> call_route(net::Transport& transport, std::string method, std::string target, std::string body,
                               const std::stop_token& stop) {
  const net::Request request{.method = std::move(method), .target = std::move(target), .body = std::move(body)};
  TRY_ASSIGN(net::Response response, transport.round_trip(request, stop));
  if (response.status == 200) return std::move(response.body);
  if (response.status == 404 && response.body.contains("could not find the requested resource"))
    return Status::not_found("it runs an older release");
  const Status refusal = client::decode_status(response.body);
  return refusal.ok() ? Status::internal(fmt::format("the server answers {}", response.status)) : refusal;
}

Result<std::vector<ServerLink>> link_to_servers(const std::string& kubeconfig) {
  TRY_ASSIGN(const client::Kubeconfig file, client::load_kubeconfig({kubeconfig}));
  TRY_ASSIGN(client::ClientConfig config, client::client_config(file));
  config.transport.timeout = std::chrono::seconds(20);
  TRY_ASSIGN(auto own, client::connect(config));
  client::Client admin(std::make_shared<client::RawClient>(own, "trireme"));
  auto facts = admin.get<api::corev1::ConfigMap>(join::kSystemNamespace, join::kClusterFacts);
  if (!facts.ok() && !facts.status().is(Reason::kNotFound)) return facts.status();
  const std::vector<std::string> urls = join::read_facts(std::move(facts).value_or({})).servers.active;
  if (urls.size() < 2) return std::vector<ServerLink>{{config.transport.base_url, std::move(own)}};
  std::vector<ServerLink> links;
  for (const std::string& url : urls) {
    config.transport.base_url = url;
    TRY_ASSIGN(auto transport, client::connect(config));
    links.push_back({url, std::move(transport)});
  }
  return links;
}

}  // namespace trireme::controlplane
