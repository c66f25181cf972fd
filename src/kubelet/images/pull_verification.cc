#include "kubelet/images/pull_verification.h"

#include <algorithm>

#include "linux/file.h"
#include "net/digest.h"

namespace trireme::kubelet {

bool PullVerification::is_needed(const ImageName& name, const std::string& image_id) const {
  if (!is_on()) return false;
  if (linux::exists(folder + "/" + net::sha256_hex(image_id))) return true;
  if (policy != "NeverVerifyAllowlistedImages") return policy != "NeverVerifyPreloadedImages";
  const std::string repository = name.registry + "/" + name.repository;
  return std::ranges::none_of(allowlist, [&](std::string_view entry) {
    return entry.ends_with("/*") ? repository.starts_with(entry.substr(0, entry.size() - 1)) : repository == entry;
  });
}

Status PullVerification::note_pulled(const std::string& image_id) const {
  if (!is_on()) return {};
  TRY(linux::make_dirs(folder, 0700));
  return linux::write_file(folder + "/" + net::sha256_hex(image_id), "");
}

}  // namespace trireme::kubelet
