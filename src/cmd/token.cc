#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "api/types/corev1.h"
#include "base/flags.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "cmd/help.h"
#include "config/data_folder.h"
#include "config/folder_access.h"
#include "config/settings_file.h"
#include "join/bootstrap_token.h"
#include "join/cluster_info.h"
#include "join/control_plane.h"
#include "join/prepared.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "net/client_connection.h"
#include "net/x509.h"
#include "pki/credentials.h"
#include "process/command_line.h"
#include "process/table.h"
#include "process/user_access.h"

namespace trireme::cmd {
namespace {

using api::corev1::Secret;

struct TokenOptions {
  process::UserAccess access;
  std::string output;
  std::string data_dir = config::installed_data_dir();
  join::TokenSettings settings;
  std::vector<std::string> servers;
  bool control_plane = false;
  bool standby = false;
  bool print_join_command = false;
};

/// As --kubeconfig says; else as the administrator of this machine's own cluster; else as kubectl would.
Result<client::Client> connect(const TokenOptions& options) {
  if (options.access.kubeconfig.empty()) TRY(config::check_named_folder_readable(options.data_dir));
  TRY_ASSIGN(const auto connection,
             process::connect_as_user(options.access, config::DataFolder{options.data_dir}.kubeconfig_file()));
  return client::Client(connection.client);
}

join::ClusterFacts cluster_facts(client::Client& client) {
  return join::read_facts(client.get<api::corev1::ConfigMap>(join::kSystemNamespace, join::kClusterFacts).value_or({}));
}

/// Of several servers, the published one may be down.
std::optional<std::string> server_of_this_machine(client::Client& client) {
  const std::vector<std::string> servers = cluster_facts(client).servers.active;
  if (servers.size() < 2) return std::nullopt;
  for (const std::string& url : servers) {
    if (linux::is_local_address(net::parse_base_url(url).value_or({}).host)) return url;
  }
  return std::nullopt;
}

Status create(const TokenOptions& options, const std::vector<std::string>& arguments) {
  join::BootstrapToken token = join::BootstrapToken::generate();
  if (!arguments.empty()) {
    TRY_ASSIGN(token, join::BootstrapToken::parse(arguments.front()));
  }
  TRY_ASSIGN(client::Client client, connect(options));
  if (options.control_plane || options.standby) TRY(join::let_servers_join(client));
  join::ClusterAddress cluster;
  if (options.print_join_command) {
    auto map = client.get<api::corev1::ConfigMap>(join::kPublicNamespace, join::kClusterInfo);
    if (map.status().is(Reason::kNotFound)) {
      return Status::not_found("this cluster lets no machine join: `trireme server` runs one that does");
    }
    TRY(map.status());
    TRY_ASSIGN(cluster, join::read_cluster_info(*map));
    cluster.server = server_of_this_machine(client).value_or(cluster.server);
  }
  TRY_ASSIGN(const Secret secret, join::token_secret(token, options.settings, real_clock()->now()));
  const Status created = client.create(secret).status();
  if (created.is(Reason::kAlreadyExists)) {
    return Status(Reason::kAlreadyExists, fmt::format("there is a token with the id {} already", token.id));
  }
  TRY(created);
  if (!options.print_join_command) {
    fmt::print("{}\n", token.text());
    return {};
  }
  if (secret.data.contains("usage-bootstrap-signing")) {
    const Status signing = join::await_signature(client, token);
    if (!signing.ok()) fmt::print(stderr, "Warning: {}\n", signing.message());
  }
  TRY_ASSIGN(const std::string hash, net::public_key_fingerprint(cluster.ca_pem));
  const join::JoinAs role = options.control_plane ? join::JoinAs::kServer
                            : options.standby     ? join::JoinAs::kStandby
                                                  : join::JoinAs::kNode;
  fmt::print("{}\n", join::join_command(cluster.server, token, hash, role));
  const std::string outside = cluster_facts(client).public_address;
  const net::Endpoint printed = net::parse_base_url(cluster.server).value_or({});
  if (!outside.empty() && outside != printed.host && role == join::JoinAs::kNode)
    fmt::print(stderr, "On a machine in another network, put {} in place of {}.\n", outside, printed.host);
  return {};
}

/// Never replaces a file, because machines may have been started with its secrets.
Status prepare(const TokenOptions& options, const std::string& folder) {
  if (options.servers.empty())
    return Status::bad_request("token prepare needs --servers, the addresses that the servers will have");
  TRY_ASSIGN(const join::SettingsFiles files, join::prepare_settings(options.servers, real_clock()->now()));
  const std::string server = folder + "/server.yaml";
  const std::string node = folder + "/node.yaml";
  if (linux::exists(server) || linux::exists(node))
    return {Reason::kAlreadyExists, fmt::format("{} has prepared settings already; name another folder", folder)};
  TRY(linux::make_dirs(folder, 0700));
  TRY(linux::replace_file(server, files.server));
  TRY(linux::replace_file(node, files.node));
  fmt::print(
      "Wrote {} and {}. Each becomes {} on the machines of its role. The servers' file gives access to all of the "
      "cluster.\n",
      server, node, config::kSettingsFile);
  return {};
}

Status list(const TokenOptions& options) {
  TRY_ASSIGN(client::Client client, connect(options));
  client::ListOptions tokens;
  tokens.field_selector = "type=bootstrap.kubernetes.io/token";
  TRY_ASSIGN(const auto found, (client.list<Secret, api::corev1::SecretList>(join::kSystemNamespace, tokens)));
  fmt::print("{}", join::token_table({found.items.begin(), found.items.end()}, real_clock()->now(), options.output));
  return {};
}

Status remove(const TokenOptions& options, const std::vector<std::string>& ids) {
  if (ids.empty()) return Status::bad_request("which token? `trireme token list` shows their ids");
  TRY_ASSIGN(client::Client client, connect(options));
  for (const std::string& given : ids) {
    const std::string id = given.substr(0, given.find('.'));
    TRY(client.remove<Secret>(join::kSystemNamespace, std::string(join::kTokenSecretPrefix) + id));
    fmt::print("bootstrap token \"{}\" deleted\n", id);
  }
  return {};
}

constexpr VerbHelp kTokenVerbs[] = {
    {"create",
     "trireme token create [TOKEN] [--control-plane|--standby] [flags]\n\nCreates a join token and prints it.",
     "kubeconfig context data-dir ttl description usages groups control-plane standby print-join-command"},
    {"list", "trireme token list [flags]\n\nLists the join tokens.", "kubeconfig context data-dir output"},
    {"delete", "trireme token delete ID... [flags]\n\nDeletes join tokens.", "kubeconfig context data-dir"},
    {"generate",
     "trireme token generate\n\nPrints a random token for `trireme token create`, without contacting a cluster.", ""},
    {"prepare",
     "trireme token prepare FOLDER --servers ADDRESS,...\n\nWrites server.yaml and node.yaml, the settings by which "
     "machines form a new cluster unattended.",
     "servers"},
};

Status run(const std::vector<std::string>& words) {
  TokenOptions options;
  FlagSet flags(
      "trireme token create [TOKEN] [--control-plane|--standby] [flags]\n"
      "       trireme token list\n       trireme token delete ID...\n       trireme token generate\n       trireme "
      "token prepare FOLDER --servers ADDRESS,...");
  process::add_access_flags(flags, options.access, "as administrator, else as kubectl does");
  process::add_output_flag(flags, options.output);
  flags.add("data-dir", &options.data_dir, "folder of a cluster of this machine");
  flags.add("ttl", &options.settings.ttl, "time until the token expires; 0: never");
  flags.add("description", &options.settings.description, "what the token is for");
  std::vector<std::string> usages;
  std::vector<std::string> groups;
  flags.add("usages", &usages, "what the token may be used for (default: signing,authentication)");
  flags.add("groups", &groups, "extra groups that the token authenticates as (default: the one that may join nodes)");
  flags.add("control-plane", &options.control_plane,
            "the token lets a machine become one more server, which gets all keys of the cluster; it expires after 2h");
  flags.add(
      "standby", &options.standby,
      "the token lets a machine become a node that keeps a copy of the cluster's state and keys; it expires after 2h");
  flags.add("print-join-command", &options.print_join_command, "print the whole command that joins a machine");
  flags.add("servers", &options.servers, "addresses or names that the servers will have, one for each");
  if (process::print_help_if_asked(flags_by_verb(flags, kTokenVerbs, words), words)) return {};
  TRY_ASSIGN(std::vector<std::string> arguments, flags.parse(words));
  if (arguments.empty())
    return Status::bad_request("token: create, list, delete, generate or prepare? --help tells more");
  if (options.output == "json" && arguments.front() != "list")
    return Status::bad_request("flag --output: only `token list` has JSON");
  if (!usages.empty()) options.settings.usages = std::move(usages);
  if (options.control_plane || options.standby) {
    options.settings.groups = {std::string(join::kServerTokenGroup)};
    if (options.standby) options.settings.groups.emplace_back(join::kNodeTokenGroup);
    options.settings.ttl = std::min<Duration>(options.settings.ttl, std::chrono::hours(2));
  }
  if (!groups.empty()) options.settings.groups = std::move(groups);
  const std::string verb = arguments.front();
  arguments.erase(arguments.begin());
  if (verb == "create" && arguments.size() <= 1) return create(options, arguments);
  if (verb == "list" && arguments.empty()) return list(options);
  if (verb == "delete") return remove(options, arguments);
  if (verb == "prepare" && arguments.size() == 1) return prepare(options, arguments.front());
  if (verb == "generate" && arguments.empty()) {
    fmt::print("{}\n", join::BootstrapToken::generate().text());
    return {};
  }
  return Status::bad_request(fmt::format("token {}: unknown, or too many arguments; --help tells more", verb));
}

}  // namespace

int token(const std::vector<std::string>& words) { return exit_code(run(words)); }

}  // namespace trireme::cmd
