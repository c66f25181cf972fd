#include "apiserver/http/user_loads.h"

#include <fmt/format.h>

#include "api/status_convert.h"

namespace trireme::apiserver {

Status UserLoad::check_unsent() const {
  if (unsent_bytes <= max_unsent_bytes) return {};
  return api::too_many_requests("Too many requests: this user's clients have not read their earlier answers.", 1);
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
  TRY(load->check_unsent());
  context.load = load;
  context.exchange()->count_unsent({load, &load->unsent_bytes});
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
