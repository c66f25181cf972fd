#include "controlplane/etcd_member.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <utility>

#include "base/host_port.h"
#include "base/log.h"
#include "base/text.h"
#include "base/thread_name.h"
#include "base/wait_notice.h"
#include "controlplane/etcd_members.h"
#include "controlplane/etcd_upkeep.h"
#include "host/program_versions.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "linux/process.h"
#include "linux/reserve_file.h"
#include "linux/survivors.h"
#include "linux/tcp_sockets.h"
#include "net/x509.h"
#include "pki/pki.h"
#include "process/instance_lock.h"
#include "store/store.h"

namespace trireme::controlplane {
namespace {

constexpr auto kYear = std::chrono::hours(24 * 365);
constexpr auto kRenewBefore = std::chrono::hours(24 * 30);
constexpr auto kBackdate = std::chrono::hours(1);  // machines' clocks differ
constexpr Duration kStartTimeout = std::chrono::seconds(60);
constexpr Duration kRestartPatience = std::chrono::seconds(10);
constexpr Duration kCallTimeout = std::chrono::seconds(5);
constexpr Duration kJoinTimeout = std::chrono::minutes(5);  // a learner receives the whole store first
constexpr Duration kPause = std::chrono::milliseconds(100);
constexpr Duration kStopGrace = std::chrono::seconds(10);
constexpr Duration kTendInterval = std::chrono::seconds(5);
constexpr Duration kTendTimeout = std::chrono::minutes(10);  // of a defragmentation
constexpr int64_t kRoomToStart = 80 << 20;
/// etcd's limit counts the whole request, which has the key three times beside the largest value.
constexpr size_t kRequestBytes = store::kMaxValueBytes + 4 * store::kMaxKeyBytes;

Result<net::CertifiedKey> load_pair(const std::string& certificate, const std::string& key) {
  net::CertifiedKey pair;
  TRY_ASSIGN(pair.certificate_pem, linux::read_file(certificate));
  TRY_ASSIGN(pair.key_pem, linux::read_file(key));
  return pair;
}

/// During a rotation the authority's file has two certificates.
Result<net::CertifiedKey> load_signer(const EtcdFiles& files) {
  const std::string key_file = std::filesystem::path(files.authority).replace_extension(".key");
  TRY_ASSIGN(net::CertifiedKey signer, load_pair(files.authority, key_file));
  TRY_ASSIGN(const std::string bundle, net::with_owner_first(signer.certificate_pem, signer.key_pem));
  signer.certificate_pem = net::first_certificate(bundle);
  return signer;
}

/// True without the authority's key, because then no other certificate can be made.
bool is_by_signer(const EtcdFiles& files, const std::string& certificate_pem) {
  const auto signer = load_signer(files);
  return !signer.ok() || net::is_signed_by(certificate_pem, signer->certificate_pem);
}

bool has_good_certificate(const EtcdFiles& files, const std::vector<std::string>& addresses, WallTime now) {
  const net::CertifiedKey pair = load_pair(files.certificate, files.key).value_or({});
  const auto info = net::parse_certificate(pair.certificate_pem);
  if (!info.ok() || !net::check_key_pair(pair.certificate_pem, pair.key_pem).ok()) return false;
  const auto has = [&](const std::string& address) { return std::ranges::count(info->ip_addresses, address) > 0; };
  // One that was made while the clock was ahead is replaced. A clock behind the CA itself is the one that is wrong.
  const auto issuer = net::parse_certificate(linux::read_file(files.authority).value_or(""));
  const bool is_premature = issuer.ok() && info->not_before > now && issuer->not_before <= now;
  return !is_premature && info->not_after > now + kRenewBefore && std::ranges::all_of(addresses, has) &&
         is_by_signer(files, pair.certificate_pem);
}

/// Has the authorities with which the member last worked. etcd reads its own certificate again, but not those.
std::string trusted_file(const std::string& folder) { return folder + "/trusted.crt"; }

/// Has the id and the peer URL with which the member last worked.
std::string identity_file(const std::string& folder) { return folder + "/identity"; }

linux::ReserveFile reserve_of(const std::string& folder) { return {folder + "/reserve", 2 * kRoomToStart}; }

const EtcdPeer* find_peer(const std::vector<EtcdPeer>& peers, const std::string& url) {
  const auto found = std::ranges::find_if(
      peers, [&](const EtcdPeer& peer) { return std::ranges::find(peer.peer_urls, url) != peer.peer_urls.end(); });
  return found == peers.end() ? nullptr : &*found;
}

/// Makes `url` the peer URL of `self`. Conflict while another member has it.
Status claim_peer_url(EtcdMembers& members, const std::vector<EtcdPeer>& peers, const EtcdPeer& self,
                      const std::string& url) {
  if (self.peer_urls == std::vector{url}) return {};
  if (const EtcdPeer* holder = find_peer(peers, url); holder != nullptr && holder->id != self.id) {
    // Two machines may have swapped their addresses, so this member frees its earlier one, for a port that is closed.
    const std::string nowhere = url.substr(0, url.rfind(':')) + ":1";
    if (self.peer_urls != std::vector{nowhere}) TRY(members.set_peer_url(self.id, nowhere));
    return {
        Reason::kConflict,
        fmt::format("the member {0} has this machine's address. Start its server, or run `trireme server remove {0}`",
                    holder->label())};
  }
  log::info("This machine's address has changed; telling etcd", {{"url", url}});
  return members.set_peer_url(self.id, url);
}

/// etcd takes one learner at a time, so a join that was abandoned holds up all later ones. False if there is none.
bool log_other_learner(EtcdMembers& members, const std::stop_token& stop) {
  const std::vector<EtcdPeer> peers = members.list(stop).value_or({});
  const auto learner = std::ranges::find_if(peers, &EtcdPeer::is_learner);
  if (learner == peers.end()) return false;
  log::warning(
      fmt::format("Waiting for another server to finish joining etcd. If that join was abandoned, run `trireme "
                  "server remove {}` on a running server",
                  learner->label()),
      {{"learner", join_texts(learner->peer_urls, ",")}});
  return true;
}

/// Nothing while the members have not agreed on one. A new cluster calls itself 3.0 at first.
std::optional<host::ProgramVersion> agreed_version(const Result<std::string>& cluster_version) {
  const auto version = host::ProgramVersion::find_in(cluster_version.ok() ? *cluster_version : "");
  return version > host::ProgramVersion{3, 0} ? version : std::nullopt;
}

Status check_etcd_program(const std::string& folder) {
  TRY(host::check_recent_enough("etcd"));
  return host::check_etcd_fits(folder);
}

/// etcd reads the flags of the initial cluster only while it has no data.
std::string lasting_flags(std::vector<std::string> words) {
  std::erase_if(words, [](const std::string& word) { return word.starts_with("--initial-cluster"); });
  return join_texts(words, " ");
}

/// An operator can replace each of these by its environment variable. etcd refuses to start with both.
std::vector<std::string> tuning_flags() {
  std::vector<std::string> flags;
  const auto add = [&](const char* variable, const char* flag) {
    if (std::getenv(variable) == nullptr) flags.emplace_back(flag);
  };
  // etcd keeps the entries since its last snapshot in memory.
  add("ETCD_SNAPSHOT_COUNT", "--snapshot-count=10000");
  // A write is durable once it is in etcd's log. Each commit of the database rewrites several pages more.
  add("ETCD_BACKEND_BATCH_INTERVAL", "--backend-batch-interval=10s");
  add("ETCD_BACKEND_BATCH_LIMIT", "--backend-batch-limit=200");
  if (host::version_of_program("etcd") >= host::ProgramVersion{3, 6}) {
    add("ETCD_FEATURE_GATES", "--feature-gates=InitialCorruptCheck=true");
  } else {
    add("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK", "--experimental-initial-corrupt-check=true");
  }
  return flags;
}

/// Behind NAT, no interface has the advertised address. Go listens in both families for 0.0.0.0.
std::string listening_address(const std::string& advertised) {
  return advertised.starts_with("127.") || linux::is_local_address(advertised) ? advertised : "0.0.0.0";
}

/// The process id of the etcd that runs on `folder`, 0 when none does.
pid_t running_member(const std::string& folder) {
  return linux::find_daemon(folder + "/etcd.pid", "etcd", "--data-dir=" + folder + "/data");
}

}  // namespace

EtcdFiles etcd_files(const config::DataFolder& folder) {
  const std::string own = folder.pki_folder() + "/etcd";
  return {own + "/ca.crt", own + "/member.crt", own + "/member.key"};
}

Status ensure_etcd_certificates(const config::Machine& machine, Clock& clock) {
  const std::string folder = machine.pki_folder() + "/etcd";
  TRY(linux::make_dirs(folder, 0700));
  const EtcdFiles files = etcd_files(machine);
  const std::string& name = machine.node_name;
  std::vector<std::string> addresses = machine.all_addresses();
  const WallTime now = clock.now();
  TRY(pki::ensure_authority(folder + "/ca", "etcd-ca", files.certificate, now));
  for (const char* own : {"127.0.0.1", "::1"}) addresses.emplace_back(own);
  TRY_ASSIGN(const std::string trusted, linux::read_file(files.authority));
  if (!net::parse_certificate(trusted).ok())
    return Status::bad_request(fmt::format("{} is damaged. {}", files.authority, pki::kKeyFileRemedy));
  if (has_good_certificate(files, addresses, now)) return {};
  TRY_ASSIGN(const auto lock, process::InstanceLock::take(machine.pki_folder()));  // `trireme certs` writes them, too.
  TRY_ASSIGN(const net::CertifiedKey authority, load_signer(files));
  net::CertificateSpec spec;
  spec.common_name = "etcd:" + name;
  spec.dns_names = {"localhost", name};
  spec.ip_addresses = std::move(addresses);
  spec.not_before = now - kBackdate;
  spec.not_after = now + kYear;
  TRY_ASSIGN(const net::CertifiedKey pair, net::issue_certificate(authority, spec));
  return pki::save_pair(files.certificate, files.key, pair);
}

Result<net::TlsClientOptions> etcd_client_tls(const EtcdFiles& files) {
  net::TlsClientOptions tls;
  TRY_ASSIGN(tls.ca_pem, linux::read_file(files.authority));
  TRY_ASSIGN(tls.certificate_pem, linux::read_file(files.certificate));
  TRY_ASSIGN(tls.key_pem, linux::read_file(files.key));
  return tls;
}

Status check_etcd_follows_authority(const EtcdMemberOptions& member) {
  if (!is_by_signer(member.files, linux::read_file(member.files.certificate).value_or("")))
    return Status::unavailable("its certificate for etcd is of the earlier CA");
  const auto trusted = linux::read_file(trusted_file(member.folder));
  if (!trusted.ok() || *trusted == linux::read_file(member.files.authority).value_or("")) return {};
  return Status::unavailable("its member of etcd has not restarted with the new list of CAs");
}

void EtcdMember::end_leftover(const std::string& folder) {
  if (const pid_t pid = running_member(folder); pid != 0) linux::terminate_process(pid, kStopGrace);
  reserve_of(folder).release(2 * kRoomToStart);
}

bool EtcdMember::exists(const std::string& folder) {
  // etcd makes this folder before its log, and without a log it starts as a new member.
  const std::string member = folder + "/data/member";
  return linux::exists(member + "/wal") || (linux::exists(member) && linux::exists(identity_file(folder)));
}

std::string EtcdMemberOptions::client_url() const { return "https://" + host_port("127.0.0.1", client_port); }
std::string EtcdMemberOptions::peer_url() const { return "https://" + host_port(address, peer_port); }

std::string EtcdMemberOptions::advertised_url() const { return "https://" + host_port(address, client_port); }

bool EtcdMemberOptions::is_own(const EtcdPeer& peer) const {
  return peer.name == name || std::ranges::count(peer.client_urls, advertised_url()) > 0;
}

EtcdMember::EtcdMember(EtcdMemberOptions options, std::shared_ptr<Clock> clock)
    : options_(std::move(options)), clock_(std::move(clock)) {
  // A machine that replaces itself is among the members, and as a learner it refuses every call about membership.
  if (options_.join.size() > 1) std::erase(options_.join, options_.advertised_url());
}

Result<std::unique_ptr<EtcdMember>> EtcdMember::start(EtcdMemberOptions options, std::shared_ptr<Clock> clock) {
  auto member = std::make_unique<EtcdMember>(std::move(options), std::move(clock));
  TRY(member->begin({}));
  if (const Status works = member->settle_within(kStartTimeout, {}); !works.ok()) {
    return Status::unavailable(
        fmt::format("{}; its log is {}/etcd.log. If the cluster's other servers are lost, run "
                    "`trireme server recover` first",
                    works.message(), member->options_.folder));
  }
  return member;
}

Status EtcdMember::reconcile(const std::stop_token& stop) {
  const std::string authorities = linux::read_file(options_.files.authority).value_or("");
  if (keeper_ && authorities != trusted_ && !authorities.empty()) {
    log::info("The CAs of etcd have changed; restarting this machine's member");
    this->stop();
  }
  if (keeper_) return settle_within(Duration::zero(), stop);
  const Duration first_patience = options_.join.empty() ? kStartTimeout : kJoinTimeout;
  const Duration patience = exists(options_.folder) ? kRestartPatience : first_patience;
  TRY(begin(stop));
  return settle_within(patience, stop);
}

bool EtcdMember::others_have_quorum(const std::stop_token& stop) const {
  return std::ranges::any_of(options_.join, [&](const std::string& url) {
    auto other = connect({url});
    return url != options_.advertised_url() && other.ok() && other->check(stop).ok();
  });
}

Result<EtcdMembers> EtcdMember::connect(const std::vector<std::string>& urls) const {
  TRY_ASSIGN(const net::TlsClientOptions tls, etcd_client_tls(options_.files));
  return EtcdMembers::connect(urls, tls, kCallTimeout);
}

Status EtcdMember::begin(const std::stop_token& stop) {
  if (!linux::find_program("etcd")) {
    return Status::not_found("etcd is not installed; on Debian: apt-get install etcd-server");
  }
  const EtcdMemberOptions& own = options_;
  const std::string advertised = own.advertised_url();
  TRY(linux::make_dirs(own.folder, 0700));
  // Joining removes this machine's earlier member, so a folder that cannot be read must not count as lost.
  if (const std::string data = own.folder + "/data/member/wal"; ::access(data.c_str(), F_OK) != 0 && errno != ENOENT)
    return linux::errno_status("read", data, errno);
  // One that an interrupted start has left could write its log during the next steps.
  if (const pid_t pid = exists(own.folder) ? 0 : running_member(own.folder); pid != 0)
    linux::terminate_process(pid, kStopGrace);
  const bool is_new = !exists(own.folder);
  may_found_ = is_new && own.join.empty();
  std::string initial = own.name + "=" + options_.peer_url();
  // A member that runs stays as it is.
  const Status fits = check_etcd_program(own.folder);
  if (running_member(own.folder) == 0) TRY(fits);
  if (is_new) {
    host::forget_data_version(own.folder);
    if (!may_found_) {
      TRY(join_others(initial, stop));
      TRY(linux::remove_tree(own.folder + "/data/member"));
    }
    TRY(linux::remove_tree(identity_file(own.folder)));
  }
  const std::string bound = listening_address(own.address);
  std::string listening = "https://" + host_port(bound, own.client_port);
  if (bound == own.address && bound != "127.0.0.1") listening = own.client_url() + "," + listening;
  words_ = {"etcd",
            "--name=" + own.name,
            "--data-dir=" + own.folder + "/data",
            "--listen-client-urls=" + listening,
            "--advertise-client-urls=" + advertised,
            "--listen-peer-urls=https://" + host_port(bound, own.peer_port),
            "--initial-advertise-peer-urls=" + options_.peer_url(),
            "--initial-cluster=" + initial,
            "--client-cert-auth",
            "--trusted-ca-file=" + own.files.authority,
            "--cert-file=" + own.files.certificate,
            "--key-file=" + own.files.key,
            "--peer-client-cert-auth",
            "--peer-trusted-ca-file=" + own.files.authority,
            "--peer-cert-file=" + own.files.certificate,
            "--peer-key-file=" + own.files.key,
            fmt::format("--quota-backend-bytes={}", own.quota == 0 ? -1 : own.quota),
            fmt::format("--max-request-bytes={}", kRequestBytes),
            "--pre-vote=true",  // A member that returns from a partition does not depose the leader.
            "--logger=zap",
            "--log-level=warn"};
  std::ranges::move(tuning_flags(), std::back_inserter(words_));
  if (own.drops_others) words_.emplace_back("--force-new-cluster");
  identity_ = linux::read_file(identity_file(own.folder)).value_or("");
  TRY_ASSIGN(trusted_, linux::read_file(own.files.authority));
  pid_ = running_member(own.folder);
  if (pid_ != 0) {
    // One that an earlier run has left at another address, or with other CAs, is of no use.
    const bool is_useless =
        std::ranges::count(linux::command_line_of(pid_), "--initial-advertise-peer-urls=" + own.peer_url()) == 0 ||
        linux::read_file(trusted_file(own.folder)).value_or(trusted_) != trusted_;
    // A program that does not even print its version must not replace one that runs.
    if (is_useless || (linux::KeptProcess(linux::kKeptEtcd, own.folder).needs_renewal(pid_, lasting_flags(words_)) &&
                       fits.ok() && linux::run_program({"etcd", "--version"}, {.timeout = kStartTimeout}).ok()))
      TRY(linux::end_for_renewal("etcd", std::exchange(pid_, 0), kStartTimeout));
  }
  if (pid_ == 0) {
    TRY(fits);
    TRY(launch());
  }
  const pid_t first = pid_;
  keeper_ = std::make_unique<linux::ProcessKeeper>("etcd", own.folder + "/etcd.log", clock_, [this]() -> Result<pid_t> {
    TRY(launch());
    return pid_;
  });
  keeper_->watch(first);
  return {};
}

Status EtcdMember::start_upkeep(const std::stop_token& stop) {
  TRY_ASSIGN(const net::TlsClientOptions tls, etcd_client_tls(options_.files));
  TRY_ASSIGN(EtcdMembers own, EtcdMembers::connect({options_.client_url()}, tls, kTendTimeout));
  // A failure only makes the next start restart a member that it could have taken over.
  static_cast<void>(linux::update_file(trusted_file(options_.folder), trusted_, 0644));
  auto upkeep = std::make_shared<EtcdUpkeep>(std::move(own), options_.quota, clock_);
  // Once before the server starts, which then finds a writable etcd if its quota was raised.
  static_cast<void>(upkeep->tend(stop));
  upkeep_ = named_thread("etcd-upkeep", [this, upkeep](const std::stop_token& ending) {
    for (bool failing = false; clock_->sleep_for(kTendInterval, ending);) {
      const Status tended = upkeep->tend(ending);
      if (!tended.ok() && !failing && !ending.stop_requested()) {
        log::warning("Cannot look after etcd's database; trying again", {{"error", tended}});
      }
      failing = !tended.ok();
      if (!failing) continue;
      // The certificate may have been renewed.
      const auto renewed = etcd_client_tls(options_.files);
      if (!renewed.ok()) continue;
      auto again = EtcdMembers::connect({options_.client_url()}, *renewed, kTendTimeout);
      if (again.ok()) upkeep->reconnect(*std::move(again));
    }
  });
  return {};
}

Status EtcdMember::launch() {
  // etcd ends when it cannot allocate a file of its log, which it does at each start.
  if (linux::free_bytes(options_.folder).value_or(kRoomToStart) < kRoomToStart)
    reserve_of(options_.folder).release(kRoomToStart);
  std::vector<std::string> words = words_;
  // With "new", a member that has lost its log would serve an empty cluster beside the real one.
  words.push_back(fmt::format("--initial-cluster-state={}", may_found_ ? "new" : "existing"));
  TRY_ASSIGN(const linux::ChildProcess child,
             linux::ChildProcess::spawn({words, {}, options_.folder + "/etcd.log", /*new_session=*/true}));
  pid_ = child.pid();
  linux::KeptProcess(linux::kKeptEtcd, options_.folder).record(pid_, lasting_flags(words_));
  // Without the file, the next start finds it by its name.
  static_cast<void>(linux::replace_file(options_.folder + "/etcd.pid", fmt::format("{}\n", pid_), 0644));
  return {};
}

/// Becomes a learner among the present members. `initial`: see initial_cluster.
Status EtcdMember::join_others(std::string& initial, const std::stop_token& stop) {
  TRY_ASSIGN(const net::TlsClientOptions tls, etcd_client_tls(options_.files));
  TRY_ASSIGN(EtcdMembers members, EtcdMembers::connect(options_.join, tls));
  TRY_ASSIGN(std::vector<EtcdPeer> peers, members.list());
  const auto program = host::version_of_program("etcd");
  if (const auto data = agreed_version(members.cluster_version(stop)); data && program)
    TRY(host::check_etcd_reads(*program, *data));
  const EtcdPeer* before = find_peer(peers, options_.peer_url());
  if (before != nullptr && !before->name.empty()) {
    log::info("This machine's etcd member has lost its data; replacing it", {{"id", before->id}});
    TRY(members.remove(before->id, *clock_, stop));
    before = nullptr;
  }
  const Duration deadline = clock_->monotonic() + kJoinTimeout;
  for (bool is_logged = false; before == nullptr;) {
    auto added = members.add_learner(options_.peer_url());
    if (added.ok()) {
      peers = std::move(*added);
      break;
    }
    if (!added.status().is(Reason::kConflict) || clock_->monotonic() > deadline) return added.status();
    is_logged = is_logged || log_other_learner(members, stop);
    if (!clock_->sleep_for(kPause * 5, stop)) return Status::timeout("stopped while another member was joining etcd");
  }
  initial = initial_cluster(peers, options_.name, options_.peer_url());
  return {};
}

Status EtcdMember::settle(const std::stop_token& stop) {
  if (!own_) {
    TRY_ASSIGN(own_, connect({options_.client_url()}));
  }
  // If the leader's address has changed, too, the two cannot reach each other until the cluster knows this member's.
  // The other members may be down as well; the checks below name what is wrong.
  if (const auto words = split(identity_, ' '); words.size() == 2 && words[1] != options_.peer_url())
    static_cast<void>(update_membership(words[0], std::nullopt, stop));
  const Result<std::string> version = own_->cluster_version(stop);
  if (!version.ok()) return Status::unavailable("this machine's member of etcd does not answer");
  may_found_ = false;
  if (const auto agreed = agreed_version(version)) host::record_data_version(options_.folder, *agreed);
  const auto space = own_->space(stop);
  if (!space.ok()) return Status::unavailable("this machine's member of etcd is not part of a quorum");
  TRY(update_membership(space->member, own_, stop));
  // Without the file, a change of address waits until the member is part of a quorum.
  const std::string identity = space->member + " " + options_.peer_url();
  if (identity != identity_ && linux::replace_file(identity_file(options_.folder), identity, 0644).ok())
    identity_ = identity;
  return own_->check(stop);
}

/// Gives the member `id` its vote and this machine's address. The other members are asked if `asked` is empty or gives
/// no list: a learner answers no call about membership.
Status EtcdMember::update_membership(std::string_view id, std::optional<EtcdMembers> asked,
                                     const std::stop_token& stop) const {
  auto peers = asked ? asked->list(stop) : Status::unavailable("no other member of etcd is known");
  if (!peers.ok() && !options_.join.empty()) {
    TRY_ASSIGN(asked, connect(options_.join));
    peers = asked->list(stop);
  }
  TRY(peers.status());
  const auto self = std::ranges::find(*peers, id, &EtcdPeer::id);
  if (self == peers->end()) return Status::not_found("this machine's member was removed from etcd");
  // A member that only connects out still gets all writes, but no third member could ever join it.
  if (self->is_learner && linux::tcp_sockets_on(options_.peer_port, linux::TcpState::kEstablished).empty()) {
    return Status::unavailable(
        fmt::format("no other member of etcd has connected to this one: open the ports {} and {}", options_.client_port,
                    options_.peer_port));
  }
  if (self->is_learner) TRY(asked->promote(self->id));
  return claim_peer_url(*asked, *peers, *self, options_.peer_url());
}

Status EtcdMember::settle_within(Duration patience, const std::stop_token& stop) {
  const Duration began = clock_->monotonic();
  for (WaitNotice notice(*clock_);;) {
    const Status works = settle(stop);
    if (works.ok()) reserve_of(options_.folder).fill(2 * kRoomToStart);
    if (works.ok()) return upkeep_.joinable() ? Status() : start_upkeep(stop);
    notice.show(works.message());
    own_.reset();  // The next connection takes a renewed certificate.
    if (clock_->monotonic() - began >= patience || !clock_->sleep_for(kPause, stop)) return works;
  }
}

void EtcdMember::stop() {
  upkeep_ = {};
  keeper_.reset();
  own_.reset();
  if (pid_ == 0) return;
  linux::terminate_process(pid_, kStopGrace);
  ::unlink((options_.folder + "/etcd.pid").c_str());
  pid_ = 0;
}

void EtcdMember::release() {
  keeper_.reset();  // Its thread writes `pid_`.
  pid_ = 0;
  stop();
}

}  // namespace trireme::controlplane
