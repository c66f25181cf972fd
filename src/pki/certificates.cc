#include "pki/certificates.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "api/time.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/text.h"
#include "base/thread_name.h"
#include "client/kubeconfig.h"
#include "linux/file.h"
#include "linux/folder_events.h"
#include "pki/credentials.h"
#include "pki/key_set.h"

namespace trireme::pki {
namespace {

constexpr std::string_view kKubeconfigEnd = ".kubeconfig";
constexpr auto kWarnBefore = std::chrono::hours(24 * 30);
constexpr Duration kLookInterval = std::chrono::hours(12);
/// A timer does not follow a step of the wall clock or a suspension, so the keeper compares the two clocks this often.
constexpr Duration kClockCheck = std::chrono::seconds(30);
constexpr Duration kMaxClockDrift = std::chrono::minutes(1);
constexpr Duration kFirstLookAfterFailure = std::chrono::seconds(1);
constexpr Duration kLookAfterFailure = std::chrono::minutes(10);

struct Purpose {
  std::string_view name;
  std::string_view text;
};
constexpr Purpose kPurposes[] = {
    {"apiserver", "server of the API"},
    {"apiserver-kubelet-client", "API server to kubelets"},
    {"apiserver-etcd-client", "API server to etcd"},
    {"etcd/member", "etcd, and API server to etcd"},
    {"etcd/ca", "signs those of etcd"},
    {"front-proxy-client", "API server to extension API servers"},
    {"kubelet-server", "server of this machine's kubelet"},
    {"kubelet-client", "kubelet to the API server"},
    {"admin.kubeconfig", "administrators"},
    {"controller-manager.kubeconfig", "controller manager to the API server"},
    {"scheduler.kubeconfig", "scheduler to the API server"},
    {"kubelet.kubeconfig", "kubelet to the API server"},
    {"ingress.kubeconfig", "ingress to the API server"},
    {"ca", "signs all but front proxies"},
    {"front-proxy-ca", "signs front proxies"},
};

std::string purpose_of(const std::string& name, const net::CertificateInfo& info) {
  for (const Purpose& each : kPurposes) {
    if (each.name == name) return std::string(each.text);
  }
  if (info.is_ca) return "trusted as well";
  return info.use == net::CertificateUse::kServer ? "a server" : "a client";
}

/// A joined node asks the cluster for its certificates.
bool is_of_joined_node(const std::string& file) { return file.ends_with(".pem"); }

/// The client certificate of a kubeconfig; empty when it has none.
std::string certificate_in(const std::string& kubeconfig) {
  const auto config = client::load_kubeconfig({kubeconfig});
  if (!config.ok()) return {};
  const auto chosen = client::client_config(*config);
  return chosen.ok() ? chosen->transport.tls.certificate_pem : std::string();
}

/// The wall time at which the monotonic clock was zero. It changes when the wall clock steps.
WallTime monotonic_epoch() { return real_clock()->now() - real_clock()->monotonic(); }

/// Waits for a change of the files, a step of the wall clock, or the end of `pause`. False after a request of `stop`.
/// `epoch` is the `monotonic_epoch` before the last work.
bool await_work(linux::FolderEvents& events, Duration pause, WallTime epoch, const std::stop_token& stop) {
  const auto clock = real_clock();
  for (const Duration end = clock->monotonic() + pause; clock->monotonic() < end;) {
    const auto outcome = events.wait(std::clamp(end - clock->monotonic(), Duration::zero(), kClockCheck), stop);
    if (outcome != linux::FolderEvents::Outcome::kTimeout) break;
    if (std::chrono::abs(monotonic_epoch() - epoch) > kMaxClockDrift) break;
  }
  return !stop.stop_requested();
}

class Collector {
 public:
  explicit Collector(std::string data_dir) : data_dir_(std::move(data_dir)) {}

  std::vector<KeptCertificate> collect() {
    for (const char* name : {"ca", "front-proxy-ca", "etcd/ca"}) add_authority(name);
    std::vector<KeptCertificate> authorities = std::move(found_);
    found_.clear();
    for (const std::string& entry : linux::list_dir(data_dir_)) {
      if (entry.ends_with(kKubeconfigEnd)) add(entry, data_dir_ + "/" + entry, certificate_in(data_dir_ + "/" + entry));
    }
    add_folder("");
    add_folder("etcd/");
    found_.insert(found_.end(), authorities.begin(), authorities.end());
    return std::move(found_);
  }

 private:
  struct Authority {
    std::string name;
    std::string certificate;
  };

  /// Of pki_; `prefix` is the part of names that tells a folder in it.
  void add_folder(const std::string& prefix) {
    for (const std::string& entry : linux::list_dir(pki_ + "/" + prefix)) {
      const std::filesystem::path path(entry);
      if (path.extension() != ".crt" && path.extension() != ".pem") continue;
      const std::string name = prefix + path.stem().string();
      // A kubeconfig shows the same certificate.
      const bool shown = std::ranges::any_of(
          found_, [&](const auto& each) { return each.name == name + std::string(kKubeconfigEnd); });
      // What rotations leave beside the authorities is none of its own.
      const bool of_authority = name == "ca" || name == "front-proxy-ca" || name == "etcd/ca" ||
                                name.ends_with("-old") || name.ends_with("-next") || name.ends_with("-cross");
      if (shown || of_authority) continue;
      const std::string file = fmt::format("{}/{}{}", pki_, prefix, entry);
      add(name, file, linux::read_file(file).value_or(""));
    }
  }

  void add_authority(const std::string& name) {
    const std::string file = pki_ + "/" + name + ".crt";
    std::string bundle = linux::read_file(file).value_or("");
    const auto key = linux::read_file(pki_ + "/" + name + ".key");
    if (key.ok()) bundle = net::with_owner_first(bundle, *key).value_or(bundle);
    const auto all = net::split_certificates(bundle);
    if (!all.ok()) return;
    for (size_t i = 0; i < all->size(); ++i) {
      const auto info = net::parse_certificate((*all)[i]);
      if (!info.ok()) continue;
      const std::string shown = i == 0 ? name : fmt::format("{}/{}", name, info->common_name);
      authorities_.push_back({name, (*all)[i]});
      found_.push_back(
          {shown, file, purpose_of(shown, *info), name, *info,
           i == 0 && key.ok() ? KeptCertificate::Renewal::kRotation : KeptCertificate::Renewal::kElsewhere});
    }
  }

  void add(const std::string& name, const std::string& file, const std::string& pem) {
    const auto info = net::parse_certificate(pem);
    if (!info.ok()) return;
    KeptCertificate kept{name, file, purpose_of(name, *info), info->issuer_common_name, *info, {}};
    const auto signer = std::ranges::find_if(
        authorities_, [&](const Authority& each) { return net::is_signed_by(pem, each.certificate); });
    if (signer != authorities_.end()) kept.authority = signer->name;
    const bool issued_here = signer != authorities_.end() && linux::exists(pki_ + "/" + signer->name + ".key");
    if (!is_of_joined_node(file) && !issued_here) kept.renewal = KeptCertificate::Renewal::kElsewhere;
    found_.push_back(std::move(kept));
  }

  const std::string data_dir_;
  const std::string pki_ = data_dir_ + "/pki";
  std::vector<Authority> authorities_;
  std::vector<KeptCertificate> found_;
};

}  // namespace

std::vector<KeptCertificate> kept_certificates(const std::string& data_dir) { return Collector(data_dir).collect(); }

const KeptCertificate* first_to_expire(const std::vector<KeptCertificate>& all) {
  const auto first = std::ranges::min_element(all, {}, [](const auto& each) { return each.info.not_after; });
  return first == all.end() ? nullptr : &*first;
}

std::vector<KeptCertificate> ending_certificates(std::vector<KeptCertificate> all, WallTime now) {
  std::erase_if(all, [&](const KeptCertificate& each) {
    return each.renewal == KeptCertificate::Renewal::kAutomatic || each.info.not_after - now > kWarnBefore;
  });
  return all;
}

std::string remedy_for(const KeptCertificate& certificate) {
  if (certificate.renewal == KeptCertificate::Renewal::kRotation) {
    const KeyKind* kind = std::ranges::find(kKeyKinds, certificate.name, &KeyKind::name);
    return fmt::format("`trireme certs rotate {}` replaces it while everything runs",
                       kind != std::end(kKeyKinds) ? kind->word : certificate.name);
  }
  if (certificate.renewal == KeptCertificate::Renewal::kAutomatic) {
    return is_of_joined_node(certificate.file)
               ? "run the command here that `trireme token create --print-join-command` prints on a server"
               : "run `trireme certs renew`";
  }
  if (certificate.info.is_ca) return fmt::format("have a new one trusted, beside it, in {}", certificate.file);
  std::filesystem::path pair(certificate.file);
  // A kubeconfig is made anew from the pair below pki.
  if (pair.extension() == kKubeconfigEnd) pair = pair.parent_path() / "pki" / pair.filename();
  pair.replace_extension();
  return fmt::format("sign {0}.csr by the CA and replace {0}.crt", pair.string());
}

void warn_of_ending(const std::vector<KeptCertificate>& all, WallTime now, client::EventRecorder events) {
  for (const KeptCertificate& each : ending_certificates(all, now)) {
    const std::string end = api::Time(each.info.not_after).to_string();
    const std::string remedy = remedy_for(each);
    log::warning("A certificate ends soon that is not renewed by itself",
                 {{"certificate", each.name}, {"ends", end}, {"remedy", remedy}});
    api::corev1::ObjectReference about;
    about.api_version = "v1";
    about.kind = "Namespace";
    about.name = about.namespace_ = "kube-system";
    events.warning(about, "CertificateEnds",
                   fmt::format("Certificate {} ends at {} and is not renewed by itself: {}", each.name, end, remedy));
  }
}

std::string certificate_metrics(const std::string& data_dir) {
  constexpr std::string_view kName = "trireme_certificate_expiration_timestamp_seconds";
  std::string out;
  metrics::print_head(out, kName, "gauge", "When a certificate of this machine's cluster ends.");
  for (const KeptCertificate& each : kept_certificates(data_dir)) {
    out += fmt::format("{}{} {}\n", kName, metrics::label_text({"name", "authority"}, {each.name, each.authority}),
                       api::Time(each.info.not_after).unix_seconds());
  }
  return out;
}

Status renew_certificate(Pki& pki, const std::string& data_dir, const std::string& name) {
  const auto all = kept_certificates(data_dir);
  const auto found = std::ranges::find_if(all, [&](const KeptCertificate& each) {
    return each.name == name || each.name == name + std::string(kKubeconfigEnd);
  });
  if (found == all.end()) {
    return Status::not_found(fmt::format("{} has no certificate \"{}\"; `trireme certs` lists them", data_dir, name));
  }
  if (found->info.is_ca) {
    return Status::bad_request(fmt::format("{} is a CA: {}", name, remedy_for(*found)));
  }
  std::string pair = found->name;
  const bool in_kubeconfig = pair.ends_with(kKubeconfigEnd);
  if (in_kubeconfig) pair.resize(pair.size() - kKubeconfigEnd.size());
  TRY(pki.renew(pair).status());
  return in_kubeconfig ? refresh_kubeconfig(pki, found->file, pair) : Status();
}

Result<std::unique_ptr<CertificateKeeper>> CertificateKeeper::start(const std::vector<std::string>& folders,
                                                                    std::function<Status()> work) {
  TRY_ASSIGN(std::shared_ptr<linux::FolderEvents> events, linux::FolderEvents::watch(folders));
  auto keeper = std::make_unique<CertificateKeeper>();
  keeper->thread_ = named_thread("certificates", [events, work = std::move(work)](const std::stop_token& stop) {
    int failures = 0;
    const auto pause = [&] {
      return failures == 0 ? kLookInterval : doubled_times(kFirstLookAfterFailure, failures, kLookAfterFailure);
    };
    for (WallTime epoch = monotonic_epoch(); await_work(*events, pause(), epoch, stop);) {
      epoch = monotonic_epoch();
      const Status done = work();
      failures = done.ok() ? 0 : failures + 1;
      if (!done.ok()) log::error("Certificates cannot be renewed or published; trying again later", {{"error", done}});
    }
  });
  return keeper;
}

}  // namespace trireme::pki
