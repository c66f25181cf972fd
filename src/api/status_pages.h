#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/level.h"
#include "base/clock.h"
#include "base/flags.h"

/// /statusz and /flagz of every component. https://kubernetes.io/docs/reference/instrumentation/zpages/
namespace trireme::api {

/// Remembers the parsed flags of this process for /flagz. Tokens and passwords are left out.
void record_flags(const FlagSet& flags);

struct ComponentFacts {
  std::string_view name;  ///< "kube-scheduler"
  WallTime started;
  WallTime now;
  std::vector<std::string> paths;  ///< What else the component serves for monitoring.
  Level level = {};
};

struct StatusPage {
  int code = 200;
  std::string content_type;
  std::string body;
};

inline bool is_status_page(std::string_view path) { return path == "/statusz" || path == "/flagz"; }
/// Text, or JSON or YAML when `accept` asks for the page's kind in the group config.k8s.io.
StatusPage status_page(std::string_view path, std::string_view accept, const ComponentFacts& component);

}  // namespace trireme::api
