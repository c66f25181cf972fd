#pragma once

namespace trireme::api {

/// An element of a list of booleans. The codecs need each element's address, which `std::vector<bool>` does not have.
struct ListedBool {
  bool value = false;
};

}  // namespace trireme::api
