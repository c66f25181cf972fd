#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "apiserver/authn/authn.h"

namespace trireme::apiserver::authn {

/// The flags --requestheader-….
struct RequestHeaderOptions {
  std::vector<std::string> allowed_names;  ///< Common names of proxies; empty: any that the authority has signed.
  std::vector<std::string> username_headers;
  std::vector<std::string> uid_headers;
  std::vector<std::string> group_headers;
  std::vector<std::string> extra_prefixes;
};

/// Users that a proxy names in request headers. The proxy proves itself by a certificate of the front proxies'
/// authority. https://kubernetes.io/docs/reference/access-authn-authz/authentication/#authenticating-proxy
class RequestHeaderAuthenticator final : public Authenticator {
 public:
  explicit RequestHeaderAuthenticator(RequestHeaderOptions options) : options_(std::move(options)) {}

  /// A connection has shown a certificate of the front proxies' authority. An empty name: the connection has ended.
  void note_proxy(const std::string& address, const std::string& common_name);
  Result<std::optional<UserInfo>> authenticate(const net::Request& request) override;

 private:
  const RequestHeaderOptions options_;
  std::mutex mutex_;
  std::map<std::string, std::string> proxies_;  ///< Common names by the addresses of connections.
};

}  // namespace trireme::apiserver::authn
