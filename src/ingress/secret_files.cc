#include "ingress/secret_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "linux/file.h"
#include "net/digest.h"
#include "net/x509.h"

namespace trireme::ingress {
namespace {

constexpr size_t kLargestTlsSecret = 64 * 1024;  // nginx keeps a copy for each host.

Result<std::string> key_pair(const std::string& certificate, const std::string& key) {
  if (certificate.size() + key.size() > kLargestTlsSecret)
    return Status::bad_request(fmt::format("certificate and key have more than {} bytes", kLargestTlsSecret));
  TRY(net::check_key_pair(certificate, key));
  return certificate + "\n" + key;
}

/// nginx computes a password's hash in its event loop, so a costly one would hold up the requests of all Ingresses.
Result<std::string> checked_passwords(std::string passwords) {
  for (const std::string_view line : split_list(passwords, '\n')) {
    const std::string_view hash = line.substr(line.find(':') + 1);
    const bool is_costly_bcrypt = hash.starts_with("$2") && hash.size() > 6 && hash.substr(4, 2) > "12";
    const size_t rounds = hash.find("rounds=");
    if (is_costly_bcrypt ||
        (rounds != std::string_view::npos && hash.find('$', rounds) - rounds > sizeof "rounds=99999"))
      return Status::bad_request("a password's hash is too costly: use a bcrypt cost of at most 12");
  }
  if (trimmed(passwords).empty()) return Status::bad_request("it has no passwords under the key auth");
  return passwords;
}

std::vector<std::string> hosts_of_certificate(const std::string& pem) {
  const net::CertificateInfo info = net::parse_certificate(pem).value_or({});
  return info.dns_names.empty() ? std::vector{info.common_name} : info.dns_names;
}

/// What nginx reads of a secret; empty if the secret lacks an optional part. BadRequest says why it cannot be used.
Result<std::string> secret_content(const api::corev1::Secret& secret, SecretUse use) {
  const auto part = [&](const char* key) { return std::string(secret.data.get(key)); };
  // nginx would wait for a passphrase from the terminal.
  for (const char* key : {"tls.crt", "tls.key", "ca.crt", "ca.crl"}) {
    if (part(key).contains("ENCRYPTED")) return Status::bad_request("it has an encrypted key");
  }
  switch (use) {
    case SecretUse::kClientCertificate:
      if (part("tls.crt").empty()) return std::string();
      [[fallthrough]];
    case SecretUse::kCertificate:
      // Whatever its type: tools that copy secrets from elsewhere make them Opaque.
      return key_pair(part("tls.crt"), part("tls.key"));
    case SecretUse::kPasswordFile:
      return checked_passwords(part("auth"));
    case SecretUse::kPasswordMap: {
      std::string passwords;
      for (const auto& [user, hash] : secret.data) passwords += fmt::format("{}:{}\n", user, trimmed(hash));
      return checked_passwords(std::move(passwords));
    }
    case SecretUse::kAuthority:
      TRY(net::split_certificates(part("ca.crt")).status().with_context("ca.crt"));
      return part("ca.crt");
    case SecretUse::kRevocations:
      break;
  }
  return part("ca.crl");
}

}  // namespace

SecretFile describe_secret(const api::corev1::Secret& secret, SecretUse use, std::string path) {
  const auto content = secret_content(secret, use);
  if (!content.ok() || content->empty()) return {"", content.status().message()};
  return {std::move(path), "",
          use == SecretUse::kCertificate ? hosts_of_certificate(*content) : std::vector<std::string>()};
}

SecretFile SecretFiles::write(const SecretKey& key, const api::corev1::Secret& secret) const {
  const auto content = secret_content(secret, key.use);
  if (!content.ok() || content->empty()) return {"", content.status().message()};
  // nginx reads a password file at each request, and the others when another name makes it reload.
  const bool is_passwords = key.use == SecretUse::kPasswordFile || key.use == SecretUse::kPasswordMap;
  const std::string identity = fmt::format("{}/{} {}", key.name.ns, key.name.name, static_cast<int>(key.use));
  const std::string path = is_passwords ? fmt::format("{}/{}", workers_folder_, net::sha256_hex(identity))
                                        : fmt::format("{}/{}.pem", private_folder_, net::sha256_hex(*content));
  // The workers' folder is closed to other users.
  const Status written = linux::update_file(path, *content, is_passwords ? 0644 : 0600);
  SecretFile file{written.ok() ? path : "", written.message()};
  if (key.use == SecretUse::kCertificate) file.names = hosts_of_certificate(*content);
  return file;
}

Status SecretFiles::update(const std::set<SecretKey>& wanted, bool all) {
  std::erase_if(files_, [&](const auto& entry) { return !wanted.contains(entry.first); });
  Status unreachable;
  for (const SecretKey& key : wanted) {
    const auto known = files_.find(key);
    const bool is_good = known != files_.end() && known->second.problem.empty();
    if (is_good && !all) continue;
    const auto secret = client_.get<api::corev1::Secret>(key.name.ns, key.name.name);
    const Status& failure = secret.status();
    if (secret.ok()) {
      files_[key] = write(key, *secret);
    } else if (failure.is(Reason::kNotFound)) {
      files_[key] = {"", "not found"};
    } else if (!is_good) {
      files_[key] = {"", failure.message()};
      if (failure.is(Reason::kServiceUnavailable) || failure.is(Reason::kTimeout))
        unreachable = failure.with_context(fmt::format("secret {}/{}", key.name.ns, key.name.name));
    }
  }
  return unreachable;
}

bool SecretFiles::has_problems() const {
  return std::ranges::any_of(files_, [](const auto& entry) { return !entry.second.problem.empty(); });
}

void SecretFiles::remove_unused() const {
  std::set<std::string_view> used;
  for (const auto& [key, file] : files_) used.insert(file.path);
  for (const std::string* folder : {&private_folder_, &workers_folder_}) {
    for (const std::string& name : linux::list_dir(*folder)) {
      const std::string path = *folder + "/" + name;
      if (!used.contains(path) && !name.starts_with('.')) (void)linux::remove_tree(path);
    }
  }
}

}  // namespace trireme::ingress
