#include "kubelet/images/pull_verification.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "kubelet/images/credentials.h"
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

std::string proof_of(const ImageName& name, const api::corev1::Secret& secret) {
  return fmt::format("{}/{} secret:{}", name.registry, name.repository, secret.metadata.uid);
}

/// The proofs of which one entitles a pod with `secret` to the image.
std::vector<std::string> proofs_in(const api::corev1::Secret& secret, const ImageName& name) {
  const std::vector<cri::AuthConfig> logins = matching_credentials({secret}, name);
  if (logins.empty()) return {};
  std::vector<std::string> proofs = {proof_of(name, secret)};
  for (const cri::AuthConfig& login : logins) proofs.push_back(proof_of(name, &login));
  return proofs;
}

}  // namespace

std::string PullVerification::record_of(const std::string& image_id) const {
  return folder + "/" + net::sha256_hex(image_id);
}

bool PullVerification::has_marker(const cri::Image& image) const {
  return std::ranges::any_of(linux::list_dir(markers()), [&](const std::string& marker) {
    const auto is_marked = [&](const std::string& name) { return marker.starts_with(net::sha256_hex(name)); };
    if (std::ranges::none_of(image.repo_tags, is_marked) && std::ranges::none_of(image.repo_digests, is_marked))
      return false;
    const auto present_id = linux::read_file(markers() + "/" + marker);
    return present_id.ok() ? *present_id != image.id : !present_id.status().is(Reason::kNotFound);
  });
}

bool PullVerification::is_needed(const ImageName& name, const cri::Image& image,
                                 const std::function<std::vector<api::corev1::Secret>()>& pull_secrets) const {
  if (!is_on()) return false;
  // The marker is read first, because a pull writes its record before it removes its marker.
  const bool is_being_pulled = has_marker(image);
  const auto record = linux::read_file(record_of(image.id));
  if (is_being_pulled || !record.status().is(Reason::kNotFound)) {
    const std::string text = record.ok() ? *record : "";
    const auto is_recorded = [proofs = split(text, '\n')](const std::string& proof) {
      return std::ranges::count(proofs, proof) > 0;
    };
    return !is_recorded(proof_of(name, nullptr)) && std::ranges::none_of(pull_secrets(), [&](const auto& secret) {
      return std::ranges::any_of(proofs_in(secret, name), is_recorded);
    });
  }
  if (policy != "NeverVerifyAllowlistedImages") return policy != "NeverVerifyPreloadedImages";
  const std::string repository = name.registry + "/" + name.repository;
  return std::ranges::none_of(allowlist, [&](std::string_view entry) {
    return entry.ends_with("/*") ? repository.starts_with(entry.substr(0, entry.size() - 1)) : repository == entry;
  });
}

Result<std::string> PullVerification::begin_pull(const ImageName& name, const std::string& present_id,
                                                 uint64_t number) const {
  if (!is_on()) return std::string();
  // The runtime drops the tag from a name with a digest.
  const std::string listed =
      name.digest.empty() ? name.to_string() : fmt::format("{}/{}@{}", name.registry, name.repository, name.digest);
  std::string marker = fmt::format("{}/{}-{}", markers(), net::sha256_hex(listed), number);
  TRY(linux::make_dirs(markers(), 0700));
  TRY(linux::replace_file(marker, present_id));
  return marker;
}

Status PullVerification::note_pulled(const ImageName& name, const std::string& image_id,
                                     const cri::AuthConfig* pod_login,
                                     const std::vector<api::corev1::Secret>& secrets) const {
  if (!is_on()) return {};
  std::vector<std::string> earned = {proof_of(name, pod_login)};
  for (const api::corev1::Secret& secret : secrets) {
    if (std::ranges::count(proofs_in(secret, name), earned.front()) > 0) earned.push_back(proof_of(name, secret));
  }
  const std::string text = linux::read_file(record_of(image_id)).value_or("");
  std::vector<std::string_view> proofs = split_list(text, '\n');
  std::erase_if(earned, [&](const std::string& proof) { return std::ranges::count(proofs, proof) > 0; });
  if (earned.empty()) return {};
  proofs.insert(proofs.end(), earned.begin(), earned.end());
  if (proofs.size() > kMaxProofs) proofs.erase(proofs.begin(), proofs.end() - kMaxProofs);
  return linux::replace_file(record_of(image_id), fmt::format("{}\n", join_texts(proofs, "\n")));
}

void PullVerification::end_pull(const std::string& marker) const {
  if (is_on()) (void)linux::remove_tree(marker);
}

Status PullVerification::recover(cri::Runtime& runtime) const {
  if (!is_on() || linux::list_dir(markers()).empty()) return {};
  TRY_ASSIGN(const auto images, runtime.list_images());
  for (const cri::Image& image : images) {
    if (has_marker(image) && !linux::exists(record_of(image.id))) TRY(linux::replace_file(record_of(image.id), ""));
  }
  return linux::remove_tree(markers());
}

}  // namespace trireme::kubelet
