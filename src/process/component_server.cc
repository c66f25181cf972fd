#include "process/component_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "api/status_convert.h"
#include "api/status_pages.h"
#include "api/types/corev1.h"
#include "base/host_name.h"
#include "base/log.h"
#include "base/process_metrics.h"
#include "linux/file.h"
#include "net/x509.h"
#include "process/connect.h"
#include "process/self_signed.h"

namespace trireme::process {
namespace {

constexpr std::string_view kText = "text/plain; charset=utf-8";
constexpr std::string_view kMetricsText = "text/plain; version=0.0.4; charset=utf-8";
constexpr std::string_view kJson = "application/json";
constexpr std::string_view kAuthenticationMap = "extension-apiserver-authentication";
constexpr std::string_view kClientCa = "client-ca-file";

void respond_text(net::Exchange& exchange, int code, std::string_view type, std::string text) {
  exchange.respond(code, {{"Content-Type", std::string(type)}}, std::move(text));
}

void respond_failure(net::Exchange& exchange, const Status& status) {
  respond_text(exchange, status.code(), kJson, api::status_json(status));
}

/// Answers a health check at "/healthz" or below it as upstream does: "ok", or with `?verbose` and after a failure a
/// line for each of `checks`. False when the request's path is none of `endpoint`'s.
bool respond_health(net::Exchange& exchange, std::string_view endpoint,
                    const std::vector<std::pair<std::string, std::function<Status()>>>& checks,
                    metrics::HealthOutcomes& outcomes) {
  std::string_view path = exchange.request().path();
  if (!path.starts_with('/') || !path.substr(1).starts_with(endpoint)) return false;
  path.remove_prefix(1 + endpoint.size());
  if (!path.empty() && !path.starts_with('/')) return false;
  const std::string_view only = path.empty() ? path : path.substr(1);
  const auto query = net::parse_query(exchange.request().query());
  const auto asked = [&](std::string_view key, std::string_view value) {
    return std::ranges::any_of(
        query, [&](const auto& each) { return each.first == key && (value.empty() || each.second == value); });
  };
  std::string report;
  bool healthy = true, found = only.empty();
  const auto run = [&](const std::string& name, const std::function<Status()>& check) {
    if (!only.empty() && only != name) return;
    found = true;
    if (asked("exclude", name)) {
      report += fmt::format("[+]{} excluded: ok\n", name);
      return;
    }
    const bool good = check().ok();
    outcomes.count(name, endpoint, good);
    healthy = healthy && good;
    report += good ? fmt::format("[+]{} ok\n", name) : fmt::format("[-]{} failed: reason withheld\n", name);
  };
  run("ping", [] { return Status(); });
  for (const auto& [name, check] : checks) run(name, check);
  if (!found) return false;
  if (!healthy) {
    respond_text(exchange, 500, kText, fmt::format("{}{} check failed\n", report, endpoint));
  } else if (only.empty() && asked("verbose", "")) {
    respond_text(exchange, 200, kText, fmt::format("{}{} check passed\n", report, endpoint));
  } else {
    respond_text(exchange, 200, kText, "ok");
  }
  return true;
}

}  // namespace

void add_serving_flags(FlagSet& flags, ServingOptions& options) {
  flags.add("bind-address", &options.bind_address, "address of the server of health and metrics");
  flags.add("secure-port", &options.secure_port, "its HTTPS port; 0: none");
  flags.add("cert-dir", &options.cert_dir, "folder of the self-signed certificate that is made when none is given");
  flags.add("tls-cert-file", &options.tls_cert_file, "the server's certificate");
  flags.add("tls-private-key-file", &options.tls_private_key_file, "its key");
  net::add_tls_flags(flags, options.tls_policy);
  flags.add("http2-max-streams-per-connection", &options.max_streams, "requests on one HTTP/2 connection; 0: 1000");
  flags.add("client-ca-file", &options.client_ca_file,
            "CA of the clients' certificates; empty: the one that the API server publishes");
  flags.add("authentication-kubeconfig", &options.authentication_kubeconfig,
            "how to reach the API server that knows the tokens; empty: as --kubeconfig");
  flags.add("authorization-kubeconfig", &options.authorization_kubeconfig,
            "how to reach the API server that knows the rights; empty: as --kubeconfig");
  flags.add("authentication-tolerate-lookup-failure", &options.tolerate_lookup_failure,
            "serve without client certificates when the API server's CA cannot be read");
  flags.add("authentication-token-webhook-cache-ttl", &options.access.token_ttl, "how long a token stays known");
  flags.add("authorization-webhook-cache-authorized-ttl", &options.access.allowed_ttl, "how long a right stays known");
  flags.add("authorization-webhook-cache-unauthorized-ttl", &options.access.denied_ttl,
            "how long the lack of a right stays known");
  flags.add("authorization-always-allow-paths", &options.access.always_allowed, "paths that everybody may read");
}

Status check(const ServingOptions& options) {
  if (options.tls_cert_file.empty() != options.tls_private_key_file.empty()) {
    return Status::bad_request("flags --tls-cert-file and --tls-private-key-file go together");
  }
  if (options.secure_port < 0 || options.secure_port > 65535) {
    return Status::bad_request(fmt::format("flag --secure-port: {} is not a port", options.secure_port));
  }
  return {};
}

Result<std::unique_ptr<ComponentServer>> ComponentServer::start(const ServingOptions& options, ServedContent content,
                                                                client::Client tokens, client::Client rights,
                                                                std::shared_ptr<Clock> clock) {
  if (options.secure_port == 0) return std::unique_ptr<ComponentServer>();
  client::Client client = tokens;
  std::unique_ptr<ComponentServer> made(
      new ComponentServer(std::move(content), std::move(tokens), std::move(rights), clock, options.access));
  net::ServerOptions serving;
  serving.address = options.bind_address;
  serving.port = static_cast<uint16_t>(options.secure_port);
  serving.workers = 2;
  serving.tls.emplace().policy = options.tls_policy;
  if (options.max_streams > 0) serving.max_streams = static_cast<uint32_t>(options.max_streams);
  TRY(made->prepare(options, client, *clock, *serving.tls));
  TRY_ASSIGN(made->server_, net::Server::start(std::move(serving), *made));
  log::info("Serving health and metrics", {{"address", options.bind_address}, {"port", made->server_->port()}});
  return made;
}

ComponentServer::~ComponentServer() {
  server_.reset();
  if (!temporary_folder_.empty()) (void)linux::remove_tree(temporary_folder_);
}

Status ComponentServer::prepare(const ServingOptions& options, client::Client& client, Clock& clock,
                                net::TlsServerOptions& tls) {
  const auto temporary = [this]() -> Result<std::string> {
    if (!temporary_folder_.empty()) return temporary_folder_;
    std::string pattern = "/tmp/" + content_.component + "-XXXXXX";
    if (::mkdtemp(pattern.data()) == nullptr) return Status::internal("cannot make a folder below /tmp");
    temporary_folder_ = pattern;
    return temporary_folder_;
  };
  tls.certificate_file = options.tls_cert_file;
  tls.key_file = options.tls_private_key_file;
  if (tls.certificate_file.empty()) {
    std::string folder = options.cert_dir;
    if (folder.empty()) {
      TRY_ASSIGN(folder, temporary());
    } else {
      TRY(linux::make_dirs(folder, 0755));
    }
    TRY(ensure_self_signed(folder, content_.component, options.bind_address, clock, tls));
    keep_certificate_ = [this, folder, address = options.bind_address] {
      net::TlsServerOptions same;
      return ensure_self_signed(folder, content_.component, address, *clock_, same);
    };
  }
  tls.client_ca_file = options.client_ca_file;
  if (!tls.client_ca_file.empty()) return {};
  const auto map = client.get<api::corev1::ConfigMap>("kube-system", kAuthenticationMap);
  if (!map.ok() && !options.tolerate_lookup_failure) return map.status();
  const auto authority = map.ok() ? map->data.find(kClientCa) : decltype(map->data.find(kClientCa))();
  if (!map.ok() || authority == map->data.end()) {
    log::warning("No client CA is known; only bearer tokens authenticate", {{"error", map.status()}});
    return {};
  }
  TRY_ASSIGN(const std::string folder, temporary());
  tls.client_ca_file = folder + "/client-ca.crt";
  keep_authorities_ = [client, file = tls.client_ca_file]() mutable -> Status {
    TRY_ASSIGN(const auto now, client.get<api::corev1::ConfigMap>("kube-system", kAuthenticationMap));
    const std::string authorities = now.data.get(kClientCa);
    return authorities.empty() ? Status() : linux::update_file(file, authorities, 0644);
  };
  return linux::write_file(tls.client_ca_file, authority->second, 0644);
}

void ComponentServer::keep_files() {
  constexpr Duration kInterval = std::chrono::minutes(1);
  const std::unique_lock lock(files_mutex_, std::try_to_lock);
  if (!lock || clock_->monotonic() < next_look_) return;
  next_look_ = clock_->monotonic() + kInterval;
  for (const auto& keep : {keep_certificate_, keep_authorities_}) {
    const Status kept = keep ? keep() : Status();
    if (!kept.ok()) log::warning("A certificate of this server could not be brought up to date", {{"error", kept}});
  }
}

void ComponentServer::set_metrics(std::function<std::string()> metrics) {
  const std::lock_guard lock(metrics_mutex_);
  metrics_ = std::move(metrics);
}

void ComponentServer::handle(std::shared_ptr<net::Exchange> exchange) {
  const net::Request& request = exchange->request();
  const auto user = access_.authenticate(request);
  if (!user.ok()) return respond_failure(*exchange, user.status());
  if (user->name != "system:anonymous") exchange->note_authenticated();
  if (const Status may = access_.authorize(*user, request); !may.ok()) return respond_failure(*exchange, may);
  serve(*exchange);
  keep_files();
}

void ComponentServer::serve(net::Exchange& exchange) {
  const net::Request& request = exchange.request();
  if (request.method != "GET" && request.method != "HEAD") {
    return respond_text(exchange, 405, kText, "Method Not Allowed\n");
  }
  for (const std::string_view endpoint : {"healthz", "livez", "readyz"}) {
    if (respond_health(exchange, endpoint, content_.checks, health_)) return;
  }
  const std::string_view path = request.path();
  if (path == "/metrics") {
    const std::lock_guard lock(metrics_mutex_);
    std::string text = metrics_ ? metrics_() : std::string();
    metrics::print_process(text, started_);
    return respond_text(exchange, 200, kMetricsText, std::move(text));
  }
  if (api::is_status_page(path)) {
    api::StatusPage page = api::status_page(
        path, request.headers.get("Accept"),
        {content_.component, started_, clock_->now(), {"/configz", "/healthz", "/livez", "/metrics", "/readyz"}});
    return respond_text(exchange, page.code, page.content_type.c_str(), std::move(page.body));
  }
  if (path == "/metrics/slis") return respond_text(exchange, 200, kMetricsText, health_.text());
  if (path == "/configz" && content_.configz) return respond_text(exchange, 200, kJson, content_.configz());
  respond_text(exchange, 404, kText, "404 page not found\n");
}

Result<std::unique_ptr<ComponentServer>> serve_component(const ServingOptions& options, ServedContent content,
                                                         const std::shared_ptr<client::RawClient>& raw,
                                                         const std::shared_ptr<Clock>& clock) {
  TRY(check(options));
  const auto other = [&](const std::string& file) -> Result<std::shared_ptr<client::RawClient>> {
    if (file.empty()) return raw;
    return connect_by_kubeconfig(file, raw->user_agent());
  };
  TRY_ASSIGN(auto tokens, other(options.authentication_kubeconfig));
  TRY_ASSIGN(auto rights, other(options.authorization_kubeconfig));
  return ComponentServer::start(options, std::move(content), client::Client(std::move(tokens)),
                                client::Client(std::move(rights)), clock);
}

Result<std::unique_ptr<HealthPort>> HealthPort::start(const std::string& address, uint16_t port) {
  auto made = std::make_unique<HealthPort>();
  net::ServerOptions options;
  options.address = address;
  options.port = port;
  options.workers = 1;
  TRY_ASSIGN(made->server_, net::Server::start(std::move(options), *made));
  return made;
}

void HealthPort::handle(std::shared_ptr<net::Exchange> exchange) {
  if (!respond_health(*exchange, "healthz", {}, health_)) respond_text(*exchange, 404, kText, "404 page not found\n");
}

}  // namespace trireme::process
