#pragma once

#include <string>

#include "apiserver/authn/authn.h"

namespace trireme::apiserver::authn {

/// The user as whom the API server writes its own objects.
inline const UserInfo& server_itself() {
  static const UserInfo user = [] {
    UserInfo server;
    server.name = "system:apiserver";
    server.groups = {std::string(kMastersGroup), std::string(kAuthenticatedGroup)};
    return server;
  }();
  return user;
}

inline bool is_server_itself(const UserInfo& user) {
  return user.name == server_itself().name && user.in_group(kMastersGroup);
}

}  // namespace trireme::apiserver::authn
