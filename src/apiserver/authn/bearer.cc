#include "apiserver/authn/bearer.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/text.h"
#include "net/jwt.h"

namespace trireme::apiserver::authn {
namespace {

constexpr std::string_view kScheme = "bearer ";
constexpr std::string_view kWebSocketPrefix = "base64url.bearer.authorization.k8s.io.";

std::string_view trim(std::string_view text) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t' || text.back() == '\r')) text.remove_suffix(1);
  return text;
}

/// The fields of one comma-separated line, of which some are quoted; none at all when a quote is not closed.
std::vector<std::string> fields_of(std::string_view line) {
  std::vector<std::string> fields(1);
  bool quoted = false;
  for (char c : line) {
    if (c == '"') {
      quoted = !quoted;
    } else if (c == ',' && !quoted) {
      fields.emplace_back();
    } else {
      fields.back() += c;
    }
  }
  if (quoted) return {};
  for (std::string& field : fields) field = trim(field);
  return fields;
}

}  // namespace

std::optional<std::string> bearer_token(const net::Request& request) {
  std::string_view header = trim(request.headers.get("Authorization"));
  if (header.size() > kScheme.size() &&
      std::equal(kScheme.begin(), kScheme.end(), header.begin(), [](char a, char b) { return a == (b | 0x20); })) {
    std::string_view token = trim(header.substr(kScheme.size()));
    return token.empty() ? std::nullopt : std::optional(std::string(token));
  }
  // Browsers cannot set headers on a WebSocket: the token travels as one of the protocols offered.
  for (std::string_view list : request.headers.all("Sec-WebSocket-Protocol")) {
    for (const std::string_view protocol : split_list(list)) {
      if (!protocol.starts_with(kWebSocketPrefix)) continue;
      auto token = net::base64url_decode(protocol.substr(kWebSocketPrefix.size()));
      if (token.ok()) return *token;
    }
  }
  return std::nullopt;
}

std::string token_digest(std::string_view token) {
  // SHA256() would look for the algorithm at every call, which takes longer than the digest.
  static const EVP_MD* const kSha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  thread_local const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  std::string result(SHA256_DIGEST_LENGTH, '\0');
  EVP_DigestInit_ex(context.get(), kSha256, nullptr);
  EVP_DigestUpdate(context.get(), token.data(), token.size());
  EVP_DigestFinal_ex(context.get(), reinterpret_cast<unsigned char*>(result.data()), nullptr);
  return result;
}

void remove_credentials(net::Headers& headers) {
  headers.remove("Authorization");
  const std::string_view kProtocols = "Sec-WebSocket-Protocol";
  std::string kept;
  for (std::string_view list : headers.all(kProtocols)) {
    for (const std::string_view protocol : split_list(list)) {
      if (!protocol.starts_with(kWebSocketPrefix)) kept.append(kept.empty() ? "" : ", ").append(protocol);
    }
  }
  headers.remove(kProtocols);
  if (!kept.empty()) headers.add(std::string(kProtocols), std::move(kept));
}

Result<std::shared_ptr<TokenFileAuthenticator>> TokenFileAuthenticator::parse(std::string_view text) {
  auto authenticator = std::make_shared<TokenFileAuthenticator>();
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);  // Spreadsheets write a byte order mark.
  if (text.contains('\0')) {
    return Status::bad_request("the token file has zero bytes, as UTF-16 does: save it as UTF-8");
  }
  int number = 0;
  while (!text.empty()) {
    const size_t end = std::min(text.find_first_of("\r\n"), text.size());
    std::string_view line = trim(text.substr(0, end));
    text.remove_prefix(std::min(end + (text.substr(end).starts_with("\r\n") ? 2 : 1), text.size()));
    ++number;
    if (line.empty() || line.front() == '#') continue;
    std::vector<std::string> fields = fields_of(line);
    if (fields.size() < 3 || fields[0].empty() || fields[1].empty()) {
      return Status::bad_request("token file line " + std::to_string(number) +
                                 ": expected token,user,uid and optionally \"group,group\"");
    }
    UserInfo user;
    user.name = fields[1];
    user.uid = fields[2];
    if (fields.size() > 3) user.groups = fields_of(fields[3]);
    authenticator->users_[token_digest(fields[0])] = std::move(user);
  }
  return authenticator;
}

Result<std::optional<UserInfo>> TokenFileAuthenticator::authenticate(const net::Request& request) {
  auto token = bearer_token(request);
  if (!token) return std::optional<UserInfo>();
  auto found = users_.find(token_digest(*token));
  if (found == users_.end()) return std::optional<UserInfo>();
  return std::optional(found->second);
}

}  // namespace trireme::apiserver::authn
