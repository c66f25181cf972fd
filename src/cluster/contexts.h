#pragma once

#include <string>

#include "base/result.h"
#include "client/client.h"
#include "cluster/folder.h"
#include "host/account.h"

/// A cluster's credentials, and its context in the user's kubeconfig.
namespace trireme::cluster {

/// The administrator's kubeconfig, whose cluster, user and context all have the name `spec.context`.
Result<std::string> admin_kubeconfig(const State& state, const Spec& spec);
Result<client::Client> admin_client(const State& state, const Spec& spec);

/// The file that kubectl would write for this user. It is never one of an installed cluster's data folder.
std::string default_kubeconfig(const host::Account& user);

/// Fails if the spec's kubeconfig cannot be changed, or has an entry of the context's name.
Status check_context_is_free(const Spec& spec);
/// Adds or updates the three entries, and keeps all others.
Status write_context(const State& state, const Spec& spec, bool make_current);
/// If the context is the current one, none is afterwards: the one before might be a production cluster's.
Status remove_context(const Spec& spec);

}  // namespace trireme::cluster
