#include "apiserver/authn/authn.h"

#include <algorithm>
#include <iterator>

#include "apiserver/authn/bearer.h"
#include "apiserver/authn/service_account.h"

namespace trireme::apiserver::authn {

bool UserInfo::in_group(std::string_view group) const {
  return std::find(groups.begin(), groups.end(), group) != groups.end();
}

std::string_view associated_node(const UserInfo& user) {
  const auto names = user.extra.find("authentication.kubernetes.io/node-name");
  if (!user.name.starts_with(kServiceAccountPrefix) || names == user.extra.end() || names->second.size() != 1)
    return {};
  return names->second[0];
}

void add_authenticated_group(UserInfo& user) {
  if (user.name == kAnonymous || user.in_group(kUnauthenticatedGroup) || user.in_group(kAuthenticatedGroup)) return;
  user.groups.emplace_back(kAuthenticatedGroup);
}

std::vector<std::string> common_audiences(const std::vector<std::string>& wanted,
                                          const std::vector<std::string>& given) {
  std::vector<std::string> both;
  std::ranges::copy_if(wanted, std::back_inserter(both),
                       [&](const std::string& each) { return std::ranges::find(given, each) != given.end(); });
  return both;
}

namespace {

class AnyOf : public Authenticator {
 public:
  AnyOf(std::vector<std::shared_ptr<Authenticator>> authenticators, std::vector<std::string> audiences)
      : authenticators_(std::move(authenticators)), audiences_(std::move(audiences)) {}

  Result<std::optional<UserInfo>> authenticate(const net::Request& request) override {
    return first(request, [&](Authenticator& each) { return each.authenticate(request); });
  }
  Result<std::optional<UserInfo>> review(const net::Request& request, const std::vector<std::string>& wanted,
                                         std::vector<std::string>& matched) override {
    auto user = first(request, [&](Authenticator& each) { return each.review(request, wanted, matched); });
    // What names no audience is for the server.
    if (matched.empty()) matched = common_audiences(wanted.empty() ? audiences_ : wanted, audiences_);
    return user;
  }

 private:
  template <typename Ask>
  Result<std::optional<UserInfo>> first(const net::Request& request, const Ask& ask) const {
    Status failure;
    for (const auto& authenticator : authenticators_) {
      auto user = ask(*authenticator);
      if (user.ok() && user->has_value()) return user;
      if (!user.ok() && failure.ok()) failure = user.status();
    }
    if (!failure.ok()) return failure;
    // Whoever sends a token means to be somebody: answered 401, not taken for an anonymous caller.
    if (bearer_token(request)) return Status::unauthorized("invalid bearer token: no authenticator knows it");
    return std::optional<UserInfo>();
  }

  const std::vector<std::shared_ptr<Authenticator>> authenticators_;
  const std::vector<std::string> audiences_;
};

}  // namespace

std::shared_ptr<Authenticator> any_of(std::vector<std::shared_ptr<Authenticator>> authenticators,
                                      std::vector<std::string> audiences) {
  return std::make_shared<AnyOf>(std::move(authenticators), std::move(audiences));
}

}  // namespace trireme::apiserver::authn
