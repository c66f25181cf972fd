#include "console/login_links.h"

#include <fmt/format.h>

#include "api/status_convert.h"
#include "api/types/coordinationv1.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/encryption/ciphers.h"
#include "net/jwt.h"

namespace trireme::console {
namespace {

namespace encryption = apiserver::encryption;
using api::coordinationv1::Lease;

constexpr const char* kTicketNamespace = "kube-system";
/// The label of the tickets' Leases, and the annotation with the encrypted token.
constexpr const char* kTicketMark = "trireme.dev/console-login";
constexpr std::chrono::seconds kTicketLifetime{60};
constexpr size_t kTicketBytes = 32;
constexpr int kMostTicketsOfUser = 10;
constexpr int kMostTickets = 500;

std::string lease_name(std::string_view key) {
  std::string name = "console-login-";
  for (const char byte : apiserver::authn::token_digest(key).substr(0, 16))
    name += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  return name;
}

bool has_expired(const Lease& lease, WallTime now) {
  return !lease.spec.acquire_time || now >= lease.spec.acquire_time->wall() + kTicketLifetime;
}

/// Also deletes the tickets that have expired.
Status check_room(client::Client& server, const std::string& user, WallTime now) {
  TRY_ASSIGN(const auto leases,
             (server.list<Lease, api::coordinationv1::LeaseList>(kTicketNamespace, {.label_selector = kTicketMark})));
  int all = 0, own = 0;
  for (const Lease& lease : leases.items) {
    if (has_expired(lease, now)) {
      (void)server.remove<Lease>(kTicketNamespace, lease.metadata.name);  // The next link tries again.
      continue;
    }
    ++all;
    own += lease.spec.holder_identity == user ? 1 : 0;
  }
  if (all < kMostTickets && own < kMostTicketsOfUser) return {};
  return api::too_many_requests("too many login links are open: use one, or wait a minute", kTicketLifetime.count());
}

}  // namespace

Result<std::string> make_ticket(client::Client server, const std::string& user, const std::string& token,
                                WallTime now) {
  TRY(check_room(server, user, now));
  TRY_ASSIGN(const std::string key, encryption::random_bytes(kTicketBytes));
  Lease lease;
  lease.metadata.name = lease_name(key);
  lease.metadata.namespace_ = kTicketNamespace;
  lease.metadata.labels[kTicketMark] = "true";
  lease.spec.holder_identity = user;
  lease.spec.acquire_time = api::MicroTime(now);
  lease.spec.lease_duration_seconds = kTicketLifetime.count();
  // The time is authenticated with the token, so that an edit of the Lease cannot prolong the ticket.
  TRY_ASSIGN(const std::string sealed,
             encryption::seal(encryption::Cipher::kAesGcm, key, token, lease.spec.acquire_time->to_string()));
  lease.metadata.annotations[kTicketMark] = net::base64url_encode(sealed);
  TRY(server.create(lease).status());
  return net::base64url_encode(key);
}

Result<std::string> redeem_ticket(client::Client server, std::string_view ticket, WallTime now) {
  const Status spent =
      Status::unauthorized("this login link was used or has expired; `trireme console` prints a new one");
  const auto key = net::base64url_decode(ticket);
  if (!key.ok() || key->size() != kTicketBytes) return spent;
  const auto lease = server.get<Lease>(kTicketNamespace, lease_name(*key));
  // Of several exchanges at one time, only one deletes the Lease.
  const Status taken = lease.ok()
                           ? server.remove<Lease>(kTicketNamespace, lease->metadata.name, {.uid = lease->metadata.uid})
                           : lease.status();
  if (taken.is(Reason::kNotFound) || taken.is(Reason::kConflict)) return spent;
  TRY(taken);
  if (has_expired(*lease, now)) return spent;
  const std::string sealed = net::base64url_decode(lease->metadata.annotations.get(kTicketMark)).value_or("");
  auto token = encryption::unseal(encryption::Cipher::kAesGcm, *key, sealed, lease->spec.acquire_time->to_string());
  if (!token.ok()) return spent;
  return token;
}

}  // namespace trireme::console
