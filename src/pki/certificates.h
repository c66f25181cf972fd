#pragma once

#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/event_recorder.h"
#include "net/x509.h"
#include "pki/pki.h"

/// The certificates of a data folder as a whole: which there are, how long they last, and who renews them.
namespace trireme::pki {

struct KeptCertificate {
  enum class Renewal {
    kAutomatic,  ///< By the running cluster or node.
    kRotation,   ///< A CA: `trireme certs rotate ca`.
    kElsewhere,  ///< Signed by an authority whose key is not here.
  };
  std::string name;  ///< By which `trireme certs renew` takes it: "apiserver", "admin.kubeconfig".
  std::string file;
  std::string used_for;
  std::string authority;  ///< "ca", "front-proxy-ca", or the issuer's common name.
  net::CertificateInfo info;
  Renewal renewal = Renewal::kAutomatic;
};

/// Of a cluster's data folder or a joined node's; authorities last. Files that are no certificates are left out.
std::vector<KeptCertificate> kept_certificates(const std::string& data_dir);
/// Null if there is none.
const KeptCertificate* first_to_expire(const std::vector<KeptCertificate>& all);
/// Those that end within 30 days and that nothing renews unless a person sees to it.
std::vector<KeptCertificate> ending_certificates(std::vector<KeptCertificate> all, WallTime now);
/// What to do about one of `ending_certificates`, or about one that has expired.
std::string remedy_for(const KeptCertificate& certificate);
/// Logs each of `ending_certificates`, and records a Warning event in kube-system.
void warn_of_ending(const std::vector<KeptCertificate>& all, WallTime now, client::EventRecorder events);
/// trireme_certificate_expiration_timestamp_seconds of every kept certificate, as Prometheus text.
std::string certificate_metrics(const std::string& data_dir);

/// Replaces a certificate of `kept_certificates`, as a running or stopped cluster may have it done. What uses it takes
/// the new one up by itself. BadRequest for an authority, NotFound for a name that there is not.
Status renew_certificate(Pki& pki, const std::string& data_dir, const std::string& name);

/// Keeps a process's certificates: calls `work` every twelve hours, soon after a file of the folder has changed or
/// the clock has stepped, and after a failure, which is logged, with a back-off of up to ten minutes. One thread, which
/// the destructor ends.
class CertificateKeeper {
 public:
  static Result<std::unique_ptr<CertificateKeeper>> start(const std::vector<std::string>& folders,
                                                          std::function<Status()> work);

 private:
  std::jthread thread_;
};

}  // namespace trireme::pki
