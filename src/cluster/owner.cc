#include "cluster/owner.h"

#include <fmt/format.h>
#include <unistd.h>

#include <charconv>

#include "cluster/access.h"
#include "linux/file.h"

namespace trireme::cluster {
namespace {

std::string logs_owner_file(const Folder& folder) { return folder.failed_logs_folder() + "/.owner"; }

}  // namespace

std::optional<uid_t> owner_of(const Folder& folder) {
  if (const Spec spec = folder.last_spec(); !spec.nodes.empty()) return spec.kubeconfig_owner;
  if (::geteuid() == 0 || is_roots(folder.name)) {
    if (const auto owner = Access::of(folder.name).owner()) return owner;
  }
  const std::string text = linux::read_file(logs_owner_file(folder), 16).value_or("");
  uid_t owner = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), owner).ec != std::errc()) return std::nullopt;
  return owner;
}

Status record_owner_of_logs(const Folder& folder, uid_t owner) {
  return linux::write_file(logs_owner_file(folder), std::to_string(owner));
}

Status check_owner(const Request& request) {
  // Only kind's verbs demand a context. Scripts written for kind delete by name whatever they find.
  const bool is_kinds_delete = request.action == "delete" && !request.context.empty();
  if (!request.has_default_name && !is_kinds_delete) return {};
  TRY_ASSIGN(const Folder folder, Folder::of(request.cluster));
  const std::optional<uid_t> owner = owner_of(folder);
  if (!owner || caller_acts_for(*owner)) return {};
  const std::string remedy = is_kinds_delete ? fmt::format("delete it with `trireme cluster delete {}`", folder.name)
                                             : "use it with --name " + folder.name;
  return {Reason::kForbidden, fmt::format("the cluster \"{}\" belongs to the user {}; only a user with sudo can {}",
                                          folder.name, user_name(*owner), remedy)};
}

void warn_of_other_owner(std::string_view kind, const std::string& name, uid_t owner) {
  if (!caller_acts_for(owner))
    fmt::print(stderr, "Warning: the {} \"{}\" belongs to the user {}\n", kind, name, user_name(owner));
}

Status check_context(const Request& request, const Spec& spec) {
  if (request.context.empty() || spec.context.empty() || spec.context == request.context) return {};
  return Status::not_found(fmt::format("the cluster \"{}\" has the context {}, not {}; use `trireme cluster` for it",
                                       request.cluster, spec.context, request.context));
}

}  // namespace trireme::cluster
