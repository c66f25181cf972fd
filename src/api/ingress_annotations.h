#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "api/types/networkingv1.h"

/// The annotations of ingress-nginx that Trireme's ingress honours, read alike by admission and by the controller.
/// Pure. https://kubernetes.github.io/ingress-nginx/user-guide/nginx-configuration/annotations/
namespace trireme::api {

inline constexpr std::string_view kNginxAnnotations = "nginx.ingress.kubernetes.io/";

/// Checked values by the annotation's name without its prefix, in a normal form: booleans are "true" or "false", lists
/// have no blanks, secrets have no namespace. A value has no control character. It has a '$' only in a regular
/// expression or as a permitted variable ("${host}", "$1"); a literal one is "${dollar}". Regular expressions are
/// rewritten (api/ingress_pattern.h).
class IngressSettings {
 public:
  bool has(std::string_view name) const { return values_.contains(name); }
  std::string_view get(std::string_view name, std::string_view otherwise = {}) const {
    const auto found = values_.find(name);
    return found == values_.end() ? otherwise : std::string_view(found->second);
  }
  bool is_on(std::string_view name) const { return get(name) == "true"; }
  bool empty() const { return values_.empty(); }
  void set(std::string_view name, std::string value) { values_[std::string(name)] = std::move(value); }

  /// Whether some clients are turned away.
  bool restricts_clients() const;
  /// Whether a value has a variable for the decoded path, or for a part of it.
  bool uses_path() const;
  bool has_regex_paths() const { return is_on("use-regex"); }

 private:
  std::map<std::string, std::string, std::less<>> values_;
};

struct IngressAnnotations {
  IngressSettings settings;
  std::vector<std::string> guards;   ///< Those that cannot be enforced, so that the Ingress is not served.
  std::vector<std::string> ignored;  ///< A message for each other annotation of a controller that has no effect.
  /// These two also count annotations that cannot be enforced, because client certificates guard a whole host.
  bool asks_for_client_certificates = false;
  bool client_check_is_invalid = false;
};

IngressAnnotations read_ingress_annotations(const networkingv1::Ingress& ingress);

}  // namespace trireme::api
