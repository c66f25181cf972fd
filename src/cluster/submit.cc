// Chooses how a request reaches its cluster: in this process, by the owner's access, or through sudo.
#include "cluster/owner.h"
#include "cluster/owner_client.h"
#include "cluster/request.h"
#include "cluster/sudo.h"
#include "linux/file.h"

namespace trireme::cluster {
namespace {

bool is_for_roots_cluster(const Request& request) {
  const auto folder = Folder::of(request.cluster);
  if (!folder.ok() || linux::exists(folder->marker_file())) return false;
  return is_roots(request.cluster) || is_roots(std::string(kFailedPrefix) + request.cluster);
}

}  // namespace

Result<Answer> submit(const Request& request, bool uses_sudo) {
  return uses_sudo ? submit_through_sudo(request) : perform(request);
}

Result<Answer> submit(const Request& request) {
  if (!is_for_roots_cluster(request)) return perform(request);
  TRY(check_owner(request));  // The refusal comes before the password prompt.
  if (auto answer = submit_as_owner(request)) return *std::move(answer);
  return submit_through_sudo(request);
}

Status hand_over(const Request& request) {
  if (!is_for_roots_cluster(request)) return perform(request).status();
  TRY(check_owner(request));
  return hand_over_to_sudo(request);
}

}  // namespace trireme::cluster
