#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "health/supervisor.h"
#include "pki/certificates.h"

namespace trireme::machine {

/// Fails while a certificate of a data folder has expired. It reads the files again only when the first of them has
/// reached the end that it had at the last reading. Used by one thread at a time.
class CertificateCheck {
 public:
  explicit CertificateCheck(std::string data_dir) : data_dir_(std::move(data_dir)) {}
  health::Outcome run(WallTime now);
  /// Takes a reading that was made for another purpose, because one costs tens of milliseconds.
  void note(const std::vector<pki::KeptCertificate>& all);

 private:
  const std::string data_dir_;
  WallTime valid_until_;
};

}  // namespace trireme::machine
