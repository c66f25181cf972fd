#include "join/node_certificates.h"

#include <fmt/format.h>

#include <algorithm>
#include <random>
#include <utility>

#include "api/names.h"
#include "api/node_authority.h"
#include "base/cut_off.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "join/certificate_request.h"
#include "linux/file.h"

namespace trireme::join {
namespace {

constexpr std::string_view kClientSigner = "kubernetes.io/kube-apiserver-client-kubelet";
constexpr std::string_view kServingSigner = "kubernetes.io/kubelet-serving";
constexpr Duration kAutomaticApproval = std::chrono::seconds(3);  // by a controller; a person takes longer
constexpr Duration kRenewalTimeout = std::chrono::minutes(15);    // as long as kubelets wait for an approval
constexpr Duration kFirstRetry = std::chrono::seconds(1);
constexpr Duration kLongestRetry = std::chrono::minutes(5);
constexpr Duration kTemporaryLifetime = std::chrono::hours(24 * 365);  // as upstream's self-signed one
constexpr Duration kServingBackdate = std::chrono::hours(1);

/// Nodes of one age do not all renew at once.
double share() {
  static thread_local std::minstd_rand random{std::random_device{}()};
  return std::uniform_real_distribution<double>(0.7, 0.9)(random);
}

std::string client_file(const std::string& folder) { return folder + "/kubelet-client.pem"; }
std::string first_key_file(const std::string& folder) { return folder + "/kubelet-client.key"; }

Status save(const std::string& file, const net::CertifiedKey& pair) {
  return linux::replace_file(file, pair.certificate_pem + pair.key_pem, 0600);
}

}  // namespace

NodeCertificates::NodeCertificates(NodeCertificateOptions options, std::shared_ptr<Clock> clock)
    : options_(std::move(options)), clock_(std::move(clock)), authorities_pem_(options_.cluster.ca_pem) {}

Result<net::CertifiedKey> NodeCertificates::read_pair(const std::string& file) {
  TRY_ASSIGN(const std::string text, linux::read_file(file));
  TRY(net::check_key_pair(text, text).with_context(file));
  return net::CertifiedKey{text, text};
}

NodeCertificates::Held NodeCertificates::held(const net::CertificateInfo& info) const {
  return {info, renewal_time(info, share())};
}

Result<std::shared_ptr<net::Transport>> NodeCertificates::connect(const net::CertifiedKey& pair) {
  net::FailoverOptions options;
  options.http.tls.ca_pem = authorities();
  options.http.tls.certificate_pem = pair.certificate_pem;
  options.http.tls.key_pem = pair.key_pem;
  const std::lock_guard lock(mutex_);
  if (servers_) {
    options.servers = servers_->servers();
  } else {
    options.servers = options_.other_servers;
    options.servers.insert(options.servers.begin(), options_.cluster.server);
  }
  TRY_ASSIGN(servers_, net::FailoverTransport::create(std::move(options)));
  return std::shared_ptr<net::Transport>(servers_);
}

Status NodeCertificates::set_servers(const std::vector<std::string>& urls) {
  const std::lock_guard lock(mutex_);
  return servers_ ? servers_->set_servers(urls) : Status::internal("there is no certificate yet");
}

Status NodeCertificates::use_client(const net::CertifiedKey& pair) {
  TRY_ASSIGN(const net::CertificateInfo info, net::parse_certificate(pair.certificate_pem));
  TRY_ASSIGN(auto transport, connect(pair));
  if (transport_) {
    transport_->set(std::move(transport));
  } else {
    transport_ = std::make_shared<SwitchingTransport>(std::move(transport));
    client_.emplace(std::make_shared<client::RawClient>(transport_, "kubelet"));
  }
  const std::lock_guard lock(mutex_);
  client_held_ = held(info);
  return {};
}

Status NodeCertificates::load() {
  const std::string file = client_file(options_.folder);
  const Result<net::CertifiedKey> read = read_pair(file);
  if (!read.ok() && linux::read_file(file).ok()) {
    return Status::not_found(fmt::format("{} is damaged; a new token lets this node join again", file));
  }
  TRY(read.status());
  const net::CertifiedKey& pair = *read;
  TRY_ASSIGN(const net::CertificateInfo info, net::parse_certificate(pair.certificate_pem));
  if (info.not_after <= clock_->now()) {
    return Status(Reason::kExpired, "this node's certificate has expired; a new token lets it join again");
  }
  return use_client(pair);
}

/// That of an attempt before, if there was one.
Result<std::string> NodeCertificates::first_key() const {
  const std::string file = first_key_file(options_.folder);
  if (auto before = linux::read_file(file); before.ok() && net::public_key(*before).ok()) return before;
  TRY_ASSIGN(std::string key, net::generate_key());
  TRY(linux::replace_file(file, key, 0600));
  return key;
}

Status NodeCertificates::obtain(client::Client bootstrap,
                                const std::function<void(const std::string& request)>& waiting, std::stop_token stop) {
  const net::CertificateSpec spec = client_spec(options_.node_name);
  net::CertifiedKey pair;
  TRY_ASSIGN(pair.key_pem, first_key());
  TRY_ASSIGN(const std::string name, request_name(pair.key_pem, spec));
  const auto ask = [&](Duration timeout) {
    return request_certificate(bootstrap, pair.key_pem, spec, kClientSigner, timeout, stop, name);
  };
  auto certificate = ask(kAutomaticApproval);
  if (certificate.status().is(Reason::kTimeout) && !stop.stop_requested()) {
    if (waiting) waiting(name);
    certificate = ask(options_.approval_timeout);
  }
  TRY_ASSIGN(pair.certificate_pem, std::move(certificate));
  TRY(use_client(pair));
  TRY(save(client_file(options_.folder), pair));
  return linux::remove_tree(first_key_file(options_.folder));
}

Status NodeCertificates::prepare_serving(const std::vector<std::string>& addresses) {
  {
    const std::lock_guard lock(mutex_);
    addresses_ = addresses;
  }
  const WallTime now = clock_->now();
  if (auto pair = read_pair(serving_file()); pair.ok()) {
    auto info = net::parse_certificate(pair->certificate_pem);
    const bool good =
        info.ok() && info->not_after > now &&
        net::verify_certificate(pair->certificate_pem, authorities(), net::CertificateUse::kServer, now).ok();
    if (good) {
      const std::lock_guard lock(mutex_);
      serving_held_ = held(*info);
      return {};
    }
  }
  TRY_ASSIGN(const net::CertifiedKey nobody,
             net::create_authority(options_.node_name, now - kServingBackdate, now + kTemporaryLifetime));
  net::CertificateSpec spec = serving_spec(options_.node_name, addresses);
  spec.not_before = now - kServingBackdate;
  spec.not_after = now + kTemporaryLifetime;
  TRY_ASSIGN(const net::CertifiedKey pair, net::issue_certificate(nobody, spec));
  return save(serving_file(), pair);
}

bool NodeCertificates::serving_fits(const std::vector<std::string>& addresses) const {
  // Called with the lock.
  return serving_held_ && std::ranges::all_of(addresses, [&](const std::string& address) {
           return std::ranges::find(serving_held_->info.ip_addresses, address) !=
                  serving_held_->info.ip_addresses.end();
         });
}

std::string NodeCertificates::authorities() const {
  const std::lock_guard lock(mutex_);
  return authorities_pem_;
}

Status NodeCertificates::follow_authorities(std::stop_token stop) {
  using api::corev1::ConfigMap;
  client::RawClient& raw = client_->raw();
  TRY_ASSIGN(const std::string body,
             raw.get(api::resource_of<ConfigMap>(), kSystemNamespace, kClusterFacts, std::move(stop)));
  TRY_ASSIGN(const auto map, raw.protobuf() ? api::decode_proto<ConfigMap>(body) : api::decode_json<ConfigMap>(body));
  return trust(read_facts(map).authorities_pem);
}

Status NodeCertificates::trust(const std::string& authorities_pem) {
  if (authorities_pem.empty() || authorities_pem == authorities()) return {};
  TRY(net::split_certificates(authorities_pem).status());
  TRY(linux::replace_file(options_.folder + "/ca.crt", authorities_pem, 0644));
  {
    const std::lock_guard lock(mutex_);
    authorities_pem_ = authorities_pem;
  }
  TRY_ASSIGN(const net::CertifiedKey pair, read_pair(client_file(options_.folder)));
  TRY_ASSIGN(auto transport, connect(pair));
  transport_->set(std::move(transport));
  log::info("The node trusts the CAs that the cluster has now", {{"node", options_.node_name}});
  return {};
}

bool NodeCertificates::is_current(const std::string& file) const {
  return net::is_signed_by(linux::read_file(file).value_or(""), net::first_certificate(authorities()));
}

/// By which an operator sees that nothing of the node depends on an earlier authority.
void NodeCertificates::report_authority() {
  if (!is_current(client_file(options_.folder)) || !is_current(serving_file())) return;
  const auto hash = net::public_key_fingerprint(authorities());
  if (!hash.ok()) return;
  const std::string patch =
      fmt::format(R"({{"metadata":{{"annotations":{{"{}":"{}"}}}}}})", api::kNodeAuthorityAnnotation, *hash);
  const auto written = client_->patch<api::corev1::Node>("", options_.node_name, client::PatchType::kMerge, patch);
  if (!written.ok()) log::debug("The node's CA could not be noted", {{"error", written.status()}});
}

Status NodeCertificates::renew_client(std::stop_token stop) {
  net::CertifiedKey pair;
  TRY_ASSIGN(pair.key_pem, net::generate_key());
  TRY_ASSIGN(pair.certificate_pem, request_certificate(*client_, pair.key_pem, client_spec(options_.node_name),
                                                       kClientSigner, kRenewalTimeout, std::move(stop)));
  TRY(save(client_file(options_.folder), pair));
  TRY(use_client(pair));
  log::info("The node's client certificate was renewed", {{"node", options_.node_name}});
  return {};
}

Status NodeCertificates::keep_serving(const net::CertifiedKey& pair) {
  TRY_ASSIGN(const net::CertificateInfo info, net::parse_certificate(pair.certificate_pem));
  TRY(save(serving_file(), pair));
  {
    const std::lock_guard lock(mutex_);
    serving_held_ = held(info);
    is_reduced_ = false;
  }
  changed_.notify_all();
  log::info("The node's serving certificate was issued", {{"node", options_.node_name}});
  return {};
}

bool NodeCertificates::is_serving_due(const std::vector<std::string>& addresses) const {
  if (!is_current(serving_file())) return true;
  const std::lock_guard lock(mutex_);
  return !serving_fits(addresses) || serving_held_->renew_at <= clock_->now();
}

Status NodeCertificates::renew_serving(const std::vector<std::string>& addresses, std::stop_token stop) {
  // One request serves all attempts, so that a contested address does not fill the cluster with them.
  const bool is_repeated = !requested_key_.empty() && requested_ == addresses;
  if (!is_repeated) {
    TRY_ASSIGN(requested_key_, net::generate_key());
    requested_ = addresses;
  }
  const net::CertificateSpec spec = serving_spec(options_.node_name, addresses);
  TRY_ASSIGN(const std::string name, request_name(requested_key_, spec));
  std::unique_lock lock(mutex_);
  const bool was_reduced = is_reduced_;
  lock.unlock();
  const bool only_waits = is_repeated && was_reduced && !is_serving_due({});
  Refusal refusal;
  const auto certificate = request_certificate(*client_, requested_key_, spec, kServingSigner,
                                               only_waits ? options_.authority_interval : kRenewalTimeout, stop,
                                               name.substr(name.find("csr-")), only_waits ? nullptr : &refusal);
  if (!refusal.addresses.empty()) return renew_reduced(addresses, refusal, stop);
  if (certificate.status().is(Reason::kTimeout)) return only_waits ? Status() : certificate.status();
  if (certificate.status().is(Reason::kServiceUnavailable)) return certificate.status();
  const std::string key = std::exchange(requested_key_, {});
  return certificate.ok() ? keep_serving({*certificate, key}) : certificate.status();
}

Status NodeCertificates::renew_reduced(std::vector<std::string> addresses, const Refusal& refusal,
                                       const std::stop_token& stop) {
  log::warning("The kubelet's certificate lacks an address; servers verify it by the node's name",
               {{"reason", refusal.reason}});
  for (const std::string& refused : refusal.addresses) std::erase(addresses, refused);
  if (is_serving_due(addresses)) {
    net::CertifiedKey pair;
    TRY_ASSIGN(pair.key_pem, net::generate_key());
    TRY_ASSIGN(pair.certificate_pem,
               request_certificate(*client_, pair.key_pem, serving_spec(options_.node_name, addresses), kServingSigner,
                                   kRenewalTimeout, stop));
    TRY(keep_serving(pair));
  }
  const std::lock_guard lock(mutex_);
  is_reduced_ = true;
  changed_.notify_all();
  return {};
}

void NodeCertificates::start(const ClusterFacts& facts) {
  asks_for_serving_ = facts.signs_serving_certificates;
  follows_authorities_ = !facts.is_kubeadm;
  thread_ = named_thread("certificates", [this](std::stop_token stop) { run(stop); });
}

void NodeCertificates::stop() {
  thread_.request_stop();
  {
    const std::lock_guard lock(mutex_);
    interrupt_.request_stop();
  }
  if (thread_.joinable()) thread_.join();
}

void NodeCertificates::set_addresses(std::vector<std::string> addresses) {
  bool gone = false;
  {
    const std::lock_guard lock(mutex_);
    if (addresses == addresses_) return;
    gone = !std::ranges::all_of(addresses_, [&](const std::string& address) {
      return std::ranges::find(addresses, address) != addresses.end();
    });
    addresses_ = std::move(addresses);
    ++generation_;
    interrupt_.request_stop();
    changed_.notify_all();
  }
  if (!gone) return;
  auto pair = read_pair(client_file(options_.folder));
  if (!pair.ok()) return;
  if (auto transport = connect(*pair); transport.ok()) transport_->replace(std::move(*transport));
}

void NodeCertificates::set_published_addresses(std::vector<std::string> addresses) {
  const std::lock_guard lock(mutex_);
  const bool is_news = addresses != (published_.empty() ? addresses_ : published_);
  published_ = std::move(addresses);
  if (!is_news) return;
  ++generation_;
  interrupt_.request_stop();
  changed_.notify_all();
}

bool NodeCertificates::wait_serving(Duration timeout) {
  std::unique_lock lock(mutex_);
  return changed_.wait_until(lock, cut_off(), deadline_in(timeout), [&] {
    return is_reduced_ || serving_fits(addresses_) || (!published_.empty() && serving_fits(published_));
  });
}

void NodeCertificates::print_metrics(std::string& out) const {
  constexpr std::string_view kTtl = "kubelet_certificate_manager_client_ttl_seconds";
  client_failures_.print(out);
  serving_failures_.print(out);
  const std::lock_guard lock(mutex_);
  if (!client_held_) return;
  metrics::print_head(out, kTtl, "gauge", "Time until the client certificate expires.");
  out +=
      fmt::format("{} {}\n", kTtl, std::chrono::duration<double>(client_held_->info.not_after - clock_->now()).count());
}

void NodeCertificates::run(std::stop_token stop) {
  Duration retry = kFirstRetry;
  while (!stop.stop_requested()) {
    // A server that cannot be asked now is asked again; certificates matter more.
    if (const Status followed = follows_authorities_ ? follow_authorities(stop) : Status(); !followed.ok()) {
      log::debug("The cluster's CAs could not be read", {{"error", followed}});
    }
    const bool client_outdated = !is_current(client_file(options_.folder));
    std::vector<std::string> addresses;
    uint64_t generation = 0;
    bool client_due = false;
    std::stop_token interrupted;
    {
      const std::lock_guard lock(mutex_);
      addresses = published_.empty() ? addresses_ : published_;
      generation = generation_;
      const WallTime now = clock_->now();
      client_due = client_held_ && (client_outdated || client_held_->renew_at <= now);
      interrupt_ = std::stop_source();
      interrupted = interrupt_.get_token();
    }
    Status status;
    if (client_due) status = renew_client(stop);
    if (!status.ok()) client_failures_.add({});
    if (asks_for_serving_ && is_serving_due(addresses) && !stop.stop_requested()) {
      Status serving = renew_serving(addresses, interrupted);
      if (!serving.ok() && !interrupted.stop_requested()) serving_failures_.add({});
      if (status.ok()) status = serving;
    }
    if (stop.stop_requested()) return;
    if (status.ok() && follows_authorities_) report_authority();

    std::unique_lock lock(mutex_);
    if (generation_ != generation) continue;  // interrupted for the new addresses
    Duration wait = jittered_down(retry, api::system_random());
    if (status.ok()) {
      const WallTime next =
          std::min(client_held_->renew_at, asks_for_serving_ ? serving_held_->renew_at : WallTime::max());
      wait = std::clamp<Duration>(next - clock_->now(), std::chrono::milliseconds(1), options_.authority_interval);
      if (is_reduced_ && !serving_fits(addresses)) wait = kFirstRetry;  // The wait is that for the whole request.
      retry = kFirstRetry;
    } else {
      log::warning("A certificate of the node could not be renewed; will try again",
                   {{"node", options_.node_name}, {"error", status}});
      retry = doubled(retry, kLongestRetry);
    }
    due_ = false;
    lock.unlock();
    const auto timer = clock_->call_after(wait, [this] {
      const std::lock_guard inner(mutex_);
      due_ = true;
      changed_.notify_all();
    });
    lock.lock();
    changed_.wait(lock, stop, [&] { return due_ || generation_ != generation; });
    lock.unlock();  // before the timer goes, whose callback takes the lock
  }
}

}  // namespace trireme::join
