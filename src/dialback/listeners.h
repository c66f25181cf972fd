#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "net/http.h"

namespace trireme::dialback {

/// The streams on which nodes listen for calls at this server. Thread-safe.
class Listeners : public std::enable_shared_from_this<Listeners> {
 public:
  /// Begins the answer. A node keeps its two newest streams, because an older one may be dead without anybody knowing.
  /// False, with nothing answered, after `close`.
  bool add(const std::string& node, const std::shared_ptr<net::Exchange>& exchange);
  /// Whether the node has a stream here. One that is not read is ended.
  bool send(const std::string& node, std::string line);
  /// Ends all streams.
  void close();

 private:
  void remove(const std::string& node, const net::Exchange* exchange);

  std::mutex mutex_;  ///< Not held during a call of an exchange, which may call `remove`.
  std::multimap<std::string, std::shared_ptr<net::Exchange>> streams_;
  bool is_closed_ = false;
};

}  // namespace trireme::dialback
