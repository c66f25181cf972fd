#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/x509.h"

namespace trireme::pki {

/// A new CA is valid from this long ago, because a clock that is set back later would lock every client out. The other
/// certificates are replaced then.
inline constexpr auto kAuthorityBackdate = std::chrono::hours(24 * 30);

inline constexpr std::string_view kKeyFileRemedy = "Copy the file from another server, or restore a backup";

/// Writes the key first, so that a certificate never exists without it.
Status save_pair(const std::string& certificate_file, const std::string& key_file, const net::CertifiedKey& pair);

/// Makes a CA in STEM.key and STEM.crt, unless STEM.crt exists. `later_file` is one that a first start writes after
/// them: if it exists, the certificate was lost, and the key is not replaced.
Status ensure_authority(const std::string& stem, std::string_view common_name, const std::string& later_file,
                        WallTime now);

/// The cluster's certificates and keys as files below one folder, named as kubeadm names them. What is missing is made,
/// what ends within 30 days or lacks a name is made anew. Authorities and the service account key stay until an
/// operator rotates them (rotation.h).
///
/// ca.crt may hold several certificates: all of them are trusted, and the one whose key is ca.key signs. Without ca.key
/// the authority is kept elsewhere. Then `ensure` writes requests (NAME.csr) that the operator has signed.
class Pki {
 public:
  /// Opens or creates the authority (ca.crt, ca.key; ten years), another for front proxies (front-proxy-ca) and the
  /// service account key (sa.key; sa.pub holds the public half of every key whose tokens are accepted).
  static Result<Pki> open(std::string folder, Clock& clock);
  /// Takes up what was changed in the folder since; a failure leaves everything as it was.
  Status reload();
  /// Whether `reload` would change the CAs or the service account keys.
  bool is_behind_folder() const;

  /// Whom the cluster trusts: the authority that signs, first, and during its rotation the other one.
  const std::string& authority_pem() const { return authority_.certificate_pem; }
  /// `authority_pem` with the key, which is empty when the authority is kept elsewhere.
  const net::CertifiedKey& authority() const { return authority_; }
  /// Follow the certificates that the authority signs; empty before its first rotation.
  const std::string& cross_certificates() const { return cross_; }
  /// Signs only the certificates of proxies that may act for any user.
  const net::CertifiedKey& front_proxy_authority() const { return front_proxy_authority_; }
  /// Signs the tokens of service accounts.
  const std::string& service_account_key_pem() const { return service_account_key_; }
  /// The public halves of all keys whose tokens are accepted; that of the signing key is among them.
  const std::vector<std::string>& accepted_account_keys() const { return accepted_account_keys_; }

  const std::string& folder() const { return folder_; }
  std::string path(std::string_view file) const { return folder_ + "/" + std::string(file); }
  Clock& clock() const { return *clock_; }

  /// NAME.crt and NAME.key, valid for a year.
  struct Identity {
    std::string name;  ///< Of the files.
    std::string common_name;
    std::vector<std::string> organizations;
    net::CertificateUse use = net::CertificateUse::kClient;
    std::vector<std::string> dns_names;
    std::vector<std::string> ip_addresses;
    bool by_front_proxy_authority = false;
  };
  /// With an authority that is kept elsewhere: the pair that is there while it can be used, else Forbidden, which names
  /// the request to sign.
  Result<net::CertifiedKey> ensure(const Identity& identity);
  /// Replaces NAME.crt and NAME.key by a pair for the same subject and names, also below etcd/, which has an authority
  /// of its own. NotFound when there is no NAME.crt.
  Result<net::CertifiedKey> renew(const std::string& name);
  /// Whether NAME.crt is signed by the authority that signs now.
  bool is_current(const std::string& name) const;

  /// NAME.crt with the certificate of NAME.key first, as the files are now.
  Result<net::CertifiedKey> load_authority(std::string_view name) const;
  Result<net::CertifiedKey> load(std::string_view name) const;
  Status save(std::string_view name, const net::CertifiedKey& pair) const;

 private:
  Pki(std::string folder, Clock& clock) : folder_(std::move(folder)), clock_(&clock) {}
  Status create_account_key() const;
  std::string cross_certificates(std::string_view name, const net::CertifiedKey& authority) const;
  const net::CertifiedKey& signer_of(const Identity& identity) const;
  const std::string& cross_of(const Identity& identity) const;
  bool fits(const net::CertifiedKey& pair, const Identity& identity) const;
  bool still_good(const net::CertifiedKey& pair, const Identity& identity) const;
  Result<net::CertifiedKey> issue(const Identity& identity, const net::CertifiedKey& signer,
                                  const std::string& cross) const;
  Result<net::CertifiedKey> request(const Identity& identity, const Result<net::CertifiedKey>& existing) const;

  std::string folder_;
  Clock* clock_;
  net::CertifiedKey authority_;
  net::CertifiedKey front_proxy_authority_;
  std::string cross_;
  std::string front_proxy_cross_;
  std::string service_account_key_;
  std::vector<std::string> accepted_account_keys_;
};

}  // namespace trireme::pki
