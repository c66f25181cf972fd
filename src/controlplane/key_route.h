#pragma once

#include <functional>
#include <memory>
#include <string>

#include "controlplane/served_api.h"
#include "controlplane/settings.h"
#include "pki/key_set.h"
#include "pki/pki.h"

/// /trireme/keys/KIND, by which a rotation reaches every server. GET returns the server's KeyReport, and PUT takes one
/// with a newer set. Only for system:masters.
namespace trireme::controlplane {

inline constexpr std::string_view kKeysPath = "/trireme/keys";

struct KeyReport {
  pki::KeySet set;
  std::string pending;      ///< What the server has yet to do for this set; empty when it works by it.
  bool has_failed = false;  ///< `pending` will not end by itself.
};
std::string key_report_json(const KeyReport& report);
Result<KeyReport> read_key_report(std::string_view json);

/// `settings` must outlive the handler. `api` returns null until the server has started. `keys_in_use`
/// returns what the server has last loaded from its folder of keys.
std::shared_ptr<apiserver::PathHandler> key_route(const ServerSettings& settings, std::function<ServedApi*()> api,
                                                  std::function<pki::Pki()> keys_in_use, std::shared_ptr<Clock> clock);

}  // namespace trireme::controlplane
