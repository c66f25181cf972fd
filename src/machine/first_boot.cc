#include "machine/first_boot.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "controlplane/handover.h"
#include "join/discovery.h"
#include "linux/file.h"
#include "machine/start_wait.h"
#include "net/digest.h"
#include "net/jwt.h"
#include "net/server.h"
#include "pki/pki.h"
#include "process/self_signed.h"

namespace trireme::machine {
namespace {

constexpr std::string_view kBlankPath = "/trireme/blank/";
constexpr Duration kBlankAnswerTimeout = std::chrono::seconds(3);
constexpr size_t kNonceLength = 64;

Result<std::string> random_hex() {
  TRY_ASSIGN(const std::string bytes, net::random_bytes(kNonceLength / 2));
  return net::sha256_hex(bytes);
}

/// The token also signs cluster-info. The signed text here cannot be a kubeconfig, because the nonce is hexadecimal.
std::string proof_of_blank(const join::BootstrapToken& token, std::string_view nonce, std::string_view id) {
  return net::sign_detached_hs256(fmt::format("blank {} {}", nonce, id), token.secret, token.id).value_or("");
}

/// Answers on the API's port until this server has a cluster.
class BlankServer final : public net::Handler {
 public:
  BlankServer(join::BootstrapToken token, std::string id) : token_(std::move(token)), id_(std::move(id)) {}

  void handle(std::shared_ptr<net::Exchange> exchange) override {
    const std::string_view path = exchange->request().path();
    const std::string_view nonce = path.substr(std::min(path.size(), kBlankPath.size()));
    if (!path.starts_with(kBlankPath) || nonce.size() != kNonceLength ||
        nonce.find_first_not_of("0123456789abcdef") != std::string_view::npos)
      return exchange->respond(503, {}, std::string("this server waits for the other initial servers\n"));
    exchange->respond(200, {}, id_ + " " + proof_of_blank(token_, nonce, id_));
  }

 private:
  const join::BootstrapToken token_;
  const std::string id_;  ///< Of this process, which finds its own entry of the list by it.
};

/// The id of the blank server at `address`. AlreadyExists if another kind of server answers there.
Result<std::string> ask_whether_blank(const std::string& address, const join::BootstrapToken& token,
                                      const std::stop_token& stop) {
  TRY_ASSIGN(const std::string url, join::server_url(address));
  TRY_ASSIGN(const std::string nonce, random_hex());
  // The proof authenticates the answer.
  TRY_ASSIGN(const auto transport, net::http_transport({.base_url = url,
                                                        .tls = {.insecure_skip_verify = true},
                                                        .timeout = kBlankAnswerTimeout,
                                                        .max_response_bytes = 4096}));
  TRY_ASSIGN(const net::Response answer, transport->round_trip({.target = std::string(kBlankPath) + nonce}, stop));
  const auto words = split(answer.body, ' ');
  if (answer.status != 200 || words.size() != 2) return Status(Reason::kAlreadyExists, "it runs a cluster");
  if (words[1] != proof_of_blank(token, nonce, words[0])) return Status::unauthorized("it has another server-token");
  return std::string(words[0]);
}

/// OK when this server has joined, or may found the cluster. Otherwise what it waits for.
Status try_to_begin(const settings::Settings& settings, const join::BootstrapToken& token, const std::string& own_id,
                    const std::stop_token& stop) {
  const std::vector<std::string>& addresses = settings.invitation.initial_servers;
  std::vector<std::string> ids;
  std::vector<std::string> obstacles;
  for (const std::string& address : addresses) {
    const Result<std::string> id = ask_whether_blank(address, token, stop);
    Status obstacle = id.status();
    if (obstacle.is(Reason::kAlreadyExists)) {
      join::Invitation invitation = settings.invitation;
      invitation.address = address;
      invitation.token = token.text();
      obstacle = controlplane::join_control_plane(invitation, settings.server.value(), settings.node.has_value(),
                                                  *real_clock());
      if (obstacle.ok()) return {};
    }
    if (id.ok()) ids.push_back(*id);
    if (!id.ok()) obstacles.push_back(address + ": " + obstacle.message());
  }
  if (!obstacles.empty()) return Status::unavailable(join_texts(obstacles, "; "));
  if (std::set(ids.begin(), ids.end()).size() < ids.size())
    return Status::bad_request("two entries of initial-servers lead to the same machine");
  return ids.front() == own_id ? Status() : Status::unavailable(addresses.front() + " has not founded the cluster yet");
}

}  // namespace

Status join_or_await_founding(const settings::Settings& settings, const std::stop_token& stop) {
  const config::Machine& machine = settings.machine;
  if (settings.invitation.initial_servers.empty() || !settings.prepared.server_token ||
      controlplane::has_state(machine))
    return {};
  const join::BootstrapToken& token = *settings.prepared.server_token;
  TRY_ASSIGN(const std::string id, random_hex());
  const std::string folder = machine.data_dir + "/first-boot";
  TRY(linux::make_dirs(folder, 0700));
  net::ServerOptions options{.address = machine.bind_address, .port = settings.server.value().api.port, .workers = 1};
  options.max_body_bytes = 1024;
  TRY(process::ensure_self_signed(folder, "blank", machine.bind_address, *real_clock(), options.tls.emplace()));
  BlankServer handler(token, id);
  TRY_ASSIGN(const auto listener, net::Server::start(std::move(options), handler));
  TRY(wait_to_start(
      machine, health::PartName::kJoining, "Start all initial-servers, and open their API ports to each other",
      [&] { return try_to_begin(settings, token, id, stop); }, stop));
  return linux::remove_tree(folder);
}

Status install_prepared_authority(const settings::Settings& settings) {
  const config::Machine& machine = settings.machine;
  const std::string stem = machine.pki_folder() + "/ca";
  if (!settings.prepared.authority || controlplane::has_state(machine) || linux::exists(stem + ".crt")) return {};
  TRY(linux::make_dirs(machine.pki_folder(), 0700));
  return pki::save_pair(stem + ".crt", stem + ".key", *settings.prepared.authority);
}

}  // namespace trireme::machine
