#pragma once

#include "client/client.h"

namespace trireme::client {

/// Returns the stored object of `wanted`'s name, and creates `wanted` if there is none. It reads first, because
/// admission sees a creation before the store does: a policy, a quota or an unreachable webhook would hide
/// AlreadyExists.
template <typename T>
Result<T> get_or_create(Client& client, const T& wanted) {
  const auto get = [&] { return client.get<T>(wanted.metadata.namespace_, wanted.metadata.name); };
  if (Result<T> existing = get(); !existing.status().is(Reason::kNotFound)) return existing;
  Result<T> created = client.create(wanted);
  if (created.status().is(Reason::kAlreadyExists)) return get();
  return created;
}

}  // namespace trireme::client
