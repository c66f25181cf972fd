#include "kubelet/images/pull_verification.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "linux/file.h"
#include "net/digest.h"

namespace trireme::kubelet {

namespace {

/// The most proofs of one image, because logins that expire would make the file grow for ever.
constexpr size_t kMaxProofs = 100;

std::string proof_of(const ImageName& name, const cri::AuthConfig* login) {
  const std::string repository = name.registry + "/" + name.repository;
  if (login == nullptr) return repository + " *";
  const std::string secret = fmt::format("{}\n{}\n{}\n{}\n{}", login->username, login->password, login->auth,
                                         login->identity_token, login->registry_token);
  return repository + " " + net::sha256_hex(secret);
}

}  // namespace

bool PullVerification::is_needed(const ImageName& name, const std::string& image_id,
                                 const std::function<std::vector<cri::AuthConfig>()>& pod_logins) const {
  if (!is_on()) return false;
  const auto record = linux::read_file(folder + "/" + net::sha256_hex(image_id));
  if (!record.status().is(Reason::kNotFound)) {
    const std::string text = record.ok() ? *record : "";
    const auto is_proven = [proofs = split(text, '\n'), &name](const cri::AuthConfig* login) {
      return std::ranges::count(proofs, proof_of(name, login)) > 0;
    };
    return !is_proven(nullptr) &&
           std::ranges::none_of(pod_logins(), [&](const cri::AuthConfig& each) { return is_proven(&each); });
  }
  if (policy != "NeverVerifyAllowlistedImages") return policy != "NeverVerifyPreloadedImages";
  const std::string repository = name.registry + "/" + name.repository;
  return std::ranges::none_of(allowlist, [&](std::string_view entry) {
    return entry.ends_with("/*") ? repository.starts_with(entry.substr(0, entry.size() - 1)) : repository == entry;
  });
}

Status PullVerification::note_pulled(const ImageName& name, const std::string& image_id,
                                     const cri::AuthConfig* pod_login) const {
  if (!is_on()) return {};
  const std::string file = folder + "/" + net::sha256_hex(image_id);
  const std::string text = linux::read_file(file).value_or("");
  const std::string proof = proof_of(name, pod_login);
  std::vector<std::string_view> proofs = split_list(text, '\n');
  if (std::ranges::count(proofs, proof) > 0) return {};
  if (proofs.size() >= kMaxProofs) proofs.erase(proofs.begin());
  proofs.emplace_back(proof);
  TRY(linux::make_dirs(folder, 0700));
  return linux::replace_file(file, fmt::format("{}\n", fmt::join(proofs, "\n")));
}

}  // namespace trireme::kubelet
