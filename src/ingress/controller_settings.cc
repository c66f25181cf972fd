#include "ingress/controller_settings.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/ingress_annotations.h"
#include "api/ingress_guards.h"
#include "base/ip_address.h"
#include "base/result.h"
#include "base/text.h"
#include "base/word_list.h"

namespace trireme::ingress {
namespace {

/// Keys that are the default of the annotation of the same name.
constexpr std::string_view kDefaultKeys =
    "proxy-body-size client-body-buffer-size proxy-buffer-size proxy-buffers-number proxy-busy-buffers-size "
    "proxy-max-temp-file-size proxy-buffering proxy-request-buffering proxy-connect-timeout proxy-read-timeout "
    "proxy-send-timeout proxy-next-upstream proxy-next-upstream-timeout proxy-next-upstream-tries proxy-http-version "
    "proxy-cookie-path proxy-cookie-domain proxy-redirect-from proxy-redirect-to ssl-redirect force-ssl-redirect "
    "load-balance service-upstream limit-rate limit-rate-after whitelist-source-range denylist-source-range";
/// These have the words of guards, and restrict no client.
constexpr std::string_view kHarmlessKeys =
    "allow-snippet-annotations annotation-value-word-blocklist limit-req-status-code limit-conn-status-code "
    "limit-conn-zone-variable no-auth-locations global-auth-cache-key global-auth-cache-duration "
    "global-allowed-response-headers nginx-status-ipv4-whitelist nginx-status-ipv6-whitelist";
/// The reverse.
constexpr std::string_view kOtherGuardKeys = "bind-address ssl-reject-handshake";

std::string annotation_named(std::string_view name) { return fmt::format("{}{}", api::kNginxAnnotations, name); }

Status read_switch(std::string_view text, bool& value) {
  const std::string word = lowered(text);
  if (!is_among("true t 1 false f 0", word)) return Status::bad_request("expected true or false");
  value = is_among("true t 1", word);
  return {};
}

Status read_text(const std::string& text, const char* pattern, std::string_view example, std::string& value) {
  if (!RE2::FullMatch(text, pattern)) return Status::bad_request(fmt::format("expected a value such as {}", example));
  value = text;
  return {};
}

Status read_name(const std::string& text, std::string_view kind, ObjectName& name) {
  if (RE2::FullMatch(text, "([a-z0-9-]+)/([a-z0-9.-]+)", &name.ns, &name.name)) return {};
  return Status::bad_request(fmt::format("expected NAMESPACE/{}", kind));
}

Status read_hosts(std::string_view text, std::vector<std::string>& hosts) {
  const std::vector<std::string_view> listed = split_list(text);
  for (const std::string_view each : listed) {
    if (!IpAddress::parse(each) && !RE2::FullMatch(std::string(each), "[a-z0-9]+((-+|[.])[a-z0-9]+)*"))
      return Status::bad_request(fmt::format("\"{}\" is not an address or a host name", each));
  }
  hosts.assign(listed.begin(), listed.end());
  return {};
}

Status read_ranges(std::string_view text, std::vector<std::string>& ranges) {
  for (const std::string_view each : split_list(text)) {
    const auto address = IpAddress::parse(each);
    const auto range = address ? IpPrefix::host(*address) : IpPrefix::parse(each);
    if (!range) return Status::bad_request(fmt::format("\"{}\" is not an address or a CIDR range", each));
    ranges.push_back(range->masked().to_string());
  }
  return {};
}

/// What speaks against these annotations on an Ingress with a host.
Status check_annotations(const std::map<std::string, std::string>& annotations) {
  api::networkingv1::Ingress probe;
  probe.metadata.namespace_ = kSettingsNamespace;
  for (const auto& [name, value] : annotations)
    probe.metadata.annotations.insert_or_assign(annotation_named(name), value);
  api::IngressAnnotations read = api::read_ingress_annotations(probe);
  read.guards.insert(read.guards.end(), read.ignored.begin(), read.ignored.end());
  return read.guards.empty() ? Status()
                             : Status::bad_request(replace_all(read.guards.front(), api::kNginxAnnotations, ""));
}

Status read_port(const std::string& key, const std::string& text, std::vector<PortService>& ports) {
  static const RE2 kKey(R"((tcp|udp)-services\.([1-9]\d{0,4}))");
  static const RE2 kTarget(R"(([a-z0-9-]+)/([a-z0-9-]+):([a-z0-9-]+)(?::((?i:PROXY))?(?::((?i:PROXY))?)?)?)");
  PortService port;
  std::string protocol, accepts, sends;
  if (!RE2::FullMatch(key, kKey, &protocol, &port.port)) return Status::bad_request("the key does not end with a port");
  if (!RE2::FullMatch(text, kTarget, &port.service.ns, &port.service.name, &port.service_port, &accepts, &sends))
    return Status::bad_request("expected NAMESPACE/SERVICE:PORT[:PROXY][:PROXY]");
  port.is_udp = protocol == "udp";
  port.accepts_proxy_protocol = !port.is_udp && !accepts.empty();
  port.sends_proxy_protocol = !port.is_udp && !sends.empty();
  ports.push_back(std::move(port));
  return {};
}

Status read_key(const std::string& key, const std::string& text, ControllerSettings& out) {
  if (is_among(kDefaultKeys, key)) {
    TRY(check_annotations({{key, text}}));
    out.defaults[key] = text;
    return {};
  }
  if (key.starts_with("global-auth-") && !is_among(kHarmlessKeys, key)) {
    out.authentication[key.substr(std::string_view("global-").size())] = text;
    return {};
  }
  if (key.starts_with("tcp-services.") || key.starts_with("udp-services.")) return read_port(key, text, out.ports);
  if (key == "block-cidrs") {
    TRY(check_annotations({{"denylist-source-range", text}}));
    out.blocked_ranges = text;
    return {};
  }
  if (key == "default-ssl-certificate") return read_name(text, "SECRET", out.default_certificate);
  if (key == "publish-service") return read_name(text, "SERVICE", out.published_service);
  if (key == "publish-status-address") return read_hosts(text, out.published_addresses);
  if (key == "use-port-in-redirects") return read_switch(text, out.uses_own_ports);
  if (key == "disable-access-log") {
    bool is_disabled = true;
    TRY(read_switch(text, is_disabled));
    out.access_log = !is_disabled;
    return {};
  }
  if (key == "ssl-protocols") return read_text(text, R"(( *TLSv1(\.[123])?)+)", "TLSv1.2 TLSv1.3", out.tls_protocols);
  if (key == "ssl-ciphers") return read_text(text, "[A-Za-z0-9_:!+@=-]{1,1000}", "HIGH:!aNULL", out.tls_ciphers);
  if (key == "forwarded-for-header")
    return read_text(text, "[A-Za-z0-9-]{1,100}", "X-Real-IP", out.forwarded_for_header);
  if (key == "proxy-real-ip-cidr") return read_ranges(text, out.proxy_ranges);
  if (key == "use-proxy-protocol") return read_switch(text, out.proxy_protocol);
  if (key == "enable-ssl-passthrough") return read_switch(text, out.passthrough);
  if (key == "enable-external-names") return read_switch(text, out.external_names);
  if (key == "use-forwarded-headers") return read_switch(text, out.forwarded_headers);
  if (key == "enable-real-ip") return read_switch(text, out.real_ip);
  return Status::not_found("Trireme's ingress has no such setting");
}

/// Whether clients might get further without the key. The addresses of proxies count, because source ranges depend on
/// them.
bool is_guard_key(const std::string& key, const std::string& text) {
  if (is_among(kHarmlessKeys, key) || api::guard_detail::is_off(text)) return false;
  return is_among(kOtherGuardKeys, key) || api::is_ingress_guard(annotation_named(key), text) ||
         is_among("proxy-real-ip-cidr use-proxy-protocol use-forwarded-headers enable-real-ip forwarded-for-header",
                  key);
}

}  // namespace

ControllerSettings read_controller_settings(const std::map<std::string, std::string>& data) {
  ControllerSettings out;
  for (const auto& [key, given] : data) {
    const std::string text(trimmed(given));
    const Status read = text.empty() ? Status() : read_key(key, text, out);
    if (read.ok()) continue;
    if (is_guard_key(key, text)) {
      out.guards.push_back(fmt::format("{} ({})", key, read.message()));
    } else {
      out.ignored[key] = read.message();
    }
  }
  if (const Status checked = check_annotations(out.authentication); !checked.ok())
    out.guards.push_back(fmt::format("global-auth-url ({})", checked.message()));
  // Without named proxies, the header would let every client past the source ranges.
  out.has_proxy_chain = out.forwarded_headers && out.proxy_protocol && !out.proxy_ranges.empty();
  // Every address is a proxy's unless the ranges are named.
  if ((out.proxy_protocol || out.forwarded_headers || out.real_ip) && out.proxy_ranges.empty())
    out.proxy_ranges = {"0.0.0.0/0", "::/0"};
  return out;
}

api::networkingv1::Ingress with_defaults(api::networkingv1::Ingress ingress, const ControllerSettings& settings) {
  const api::IngressSettings own = api::read_ingress_annotations(ingress).settings;
  if (own.is_on("canary")) return ingress;
  auto& annotations = ingress.metadata.annotations;
  for (const auto& [name, value] : settings.defaults) {
    // An invalid guard of the Ingress must stay, so that it closes the Ingress.
    if (!own.has(name) && trimmed(annotations.get(annotation_named(name))).empty())
      annotations.insert_or_assign(annotation_named(name), value);
  }
  if (trimmed(annotations.get(annotation_named("auth-url"))).empty() && own.get("enable-global-auth") != "false") {
    for (const auto& [name, value] : settings.authentication)
      annotations.insert_or_assign(annotation_named(name), value);
  }
  if (!settings.blocked_ranges.empty()) {
    const std::string denied = annotation_named("denylist-source-range");
    annotations.insert_or_assign(denied, fmt::format("{},{}", settings.blocked_ranges, annotations.get(denied)));
  }
  return ingress;
}

}  // namespace trireme::ingress
