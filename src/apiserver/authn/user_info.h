#pragma once

#include "api/types/authenticationv1.h"
#include "apiserver/authn/authn.h"

namespace trireme::apiserver::authn {

inline api::authenticationv1::UserInfo to_api(const UserInfo& user) {
  api::authenticationv1::UserInfo info;
  info.username = user.name;
  info.uid = user.uid;
  info.groups = user.groups;
  for (const auto& [key, values] : user.extra) info.extra[key] = values;
  return info;
}

inline UserInfo from_api(const api::authenticationv1::UserInfo& info) {
  UserInfo user{.name = info.username, .uid = info.uid, .groups = info.groups};
  for (const auto& [key, values] : info.extra) user.extra[key] = values;
  return user;
}

}  // namespace trireme::apiserver::authn
