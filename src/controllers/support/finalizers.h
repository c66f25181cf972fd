#pragma once

#include <string_view>

#include "client/client.h"

namespace trireme::controllers {

/// Adds or removes a finalizer by an update of the object. An object that has been deleted counts as success.
template <typename T>
Status set_finalizer(client::Client& client, T object, std::string_view finalizer, bool present) {
  std::erase(object.metadata.finalizers, finalizer);
  if (present) object.metadata.finalizers.emplace_back(finalizer);
  const Status status = client.update(object).status();
  return status.is(Reason::kNotFound) ? Status() : status;
}

}  // namespace trireme::controllers
