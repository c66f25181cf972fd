#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "apiserver/authz/authz.h"

/// The audit log of API requests. https://kubernetes.io/docs/tasks/debug/debug-cluster/audit/
namespace trireme::apiserver::audit {

enum class Level : uint8_t { kNone, kMetadata, kRequest, kRequestResponse };
inline constexpr std::array<std::string_view, 4> kLevelNames = {"None", "Metadata", "Request", "RequestResponse"};

/// What is recorded of the requests that it matches. An empty list matches all.
struct Rule {
  struct Resources {
    std::string group;
    std::vector<std::string> resources;
    std::vector<std::string> names;
  };
  Level level = Level::kNone;
  std::vector<std::string> users;
  std::vector<std::string> groups;
  std::vector<std::string> verbs;
  std::vector<Resources> resources;
  std::vector<std::string> namespaces;
  std::vector<std::string> paths;
  std::vector<std::string> omitted_stages;  ///< With those of the whole policy.
  bool omits_managed_fields = false;

  bool matches(const authz::Attributes& request) const;
};

/// The file --audit-policy-file. The first rule that matches decides.
Result<std::vector<Rule>> read_policy(const std::string& file);

}  // namespace trireme::apiserver::audit
