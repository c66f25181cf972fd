#include "apiserver/http/user_loads.h"

#include <fmt/format.h>

#include "api/status_convert.h"

namespace trireme::apiserver {
namespace {

/// Whether the request is a watch that begins with all objects of a collection.
bool streams_list(const RequestContext& context) {
  if (context.info.verb != "watch" || !context.info.name.empty()) return false;
  const std::string& version = context.query.get("resourceVersion");
  return version.empty() || version == "0" || context.query.flag("sendInitialEvents");
}

}  // namespace

Status admit_large_answer(RequestContext& context) {
  if (context.load->is_behind())
    return api::too_many_requests("Too many requests: this user's clients have not read their earlier answers.", 1);
  context.exchange()->count_unsent({context.load, &context.load->unsent_bytes});
  return {};
}

std::shared_ptr<UserLoad> UserLoads::load_of(const std::string& user) {
  constexpr size_t kUsersKept = 256;
  const std::lock_guard lock(mutex_);
  if (loads_.size() >= sweep_at_) {
    std::erase_if(loads_, [](const auto& entry) { return entry.second.use_count() == 1; });
    sweep_at_ = 2 * loads_.size() + kUsersKept;
  }
  std::shared_ptr<UserLoad>& load = loads_[user];
  if (!load) load = std::make_shared<UserLoad>(max_unsent_bytes_);
  return load;
}

Status UserLoads::admit(RequestContext& context) {
  const std::shared_ptr<UserLoad> load = load_of(context.user.name);
  context.load = load;
  if (load->is_behind() && load->unsent_reserve_bytes <= max_unsent_bytes_ / 4 && !streams_list(context)) {
    context.exchange()->count_unsent({load, &load->unsent_reserve_bytes});
  } else {
    TRY(admit_large_answer(context));
  }
  if (context.info.verb != "watch") return {};
  const size_t watches = ++load->watches;
  context.watch_slot = std::shared_ptr<void>(load.get(), [load](void*) { --load->watches; });
  if (watches <= max_watches_) return {};
  return api::too_many_requests(fmt::format("too many watches are open: the limit of {} for one user is set by the API "
                                            "server's flag --max-watches-per-user",
                                            max_watches_),
                                1);
}

}  // namespace trireme::apiserver
