#pragma once

#include <string>

#include "cluster/spec.h"
#include "host/account.h"

/// A cluster's owner is the user who created it. Ownership prevents accidents and is no security boundary, because
/// every user of clusters with nodes has sudo.
namespace trireme::cluster {

inline std::string owner_name(const Spec& spec) { return host::Account::of(spec.kubeconfig_owner).name; }

/// Whether the caller is the owner, or is root without sudo.
inline bool belongs_to_caller(const Spec& spec) {
  const uid_t caller = host::Account::of_caller().uid;
  return caller == 0 || caller == spec.kubeconfig_owner;
}

}  // namespace trireme::cluster
