#include "overlay/wireguard.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>

#include "base/base64.h"
#include "linux/file.h"
#include "overlay/config.h"

namespace trireme::overlay {

Result<WireGuardKeys> load_wireguard_keys(const std::string& file) {
  const auto bytes = [](std::string& key) { return reinterpret_cast<unsigned char*>(key.data()); };
  WireGuardKeys keys{std::string(linux::kWireGuardKeySize, '\0'), std::string(linux::kWireGuardKeySize, '\0')};
  if (!linux::exists(file)) {
    if (RAND_priv_bytes(bytes(keys.private_key), linux::kWireGuardKeySize) != 1)
      return Status::internal("cannot generate a WireGuard key");
    TRY(linux::make_dirs(std::filesystem::absolute(file).parent_path()));
    TRY(linux::replace_file(file, base64_encode(keys.private_key) + "\n", 0600));
  }
  TRY_ASSIGN(const std::string text, linux::read_file(file));
  auto key = parse_wireguard_key(text);
  if (!key.ok()) return key.status().with_context(file);
  keys.private_key = std::move(*key);
  // The kernel reports the key with the bits that X25519 fixes (RFC 7748, 5).
  keys.private_key.front() = static_cast<char>(keys.private_key.front() & 0xf8);
  keys.private_key.back() = static_cast<char>((keys.private_key.back() & 0x7f) | 0x40);
  size_t size = linux::kWireGuardKeySize;
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> pair(
      EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, bytes(keys.private_key), size), EVP_PKEY_free);
  if (!pair || EVP_PKEY_get_raw_public_key(pair.get(), bytes(keys.public_key), &size) != 1)
    return Status::internal("cannot derive the public WireGuard key");
  return keys;
}

PeerChanges find_peer_changes(const std::vector<linux::WireGuardPeer>& wanted,
                              std::vector<linux::WireGuardPeer> present, WallTime now) {
  constexpr auto kSessionLife = std::chrono::seconds(180);  // WireGuard's REJECT_AFTER_TIME
  std::map<std::string, linux::WireGuardPeer> unwanted;
  for (linux::WireGuardPeer& peer : present) {
    std::ranges::sort(peer.allowed);
    unwanted[peer.public_key] = peer;
  }
  PeerChanges changes;
  for (linux::WireGuardPeer peer : wanted) {
    std::ranges::sort(peer.allowed);
    if (const auto found = unwanted.extract(peer.public_key)) {
      const linux::WireGuardPeer& old = found.mapped();
      peer.last_handshake = old.last_handshake;
      if (now - WallTime(Seconds(old.last_handshake)) < kSessionLife) {
        peer.address = old.address;
        peer.port = old.port;
      }
      if (peer == old) continue;
    }
    changes.set.push_back(std::move(peer));
  }
  for (const auto& [key, peer] : unwanted) changes.remove.push_back(key);
  return changes;
}

Status apply_wireguard(int link, const linux::WireGuardDevice& wanted) {
  TRY_ASSIGN(linux::WireGuardDevice present, linux::read_wireguard(link));
  if (present.private_key != wanted.private_key || present.port != wanted.port)
    TRY(linux::set_wireguard_key_and_port(link, wanted.private_key, wanted.port));
  const PeerChanges changes = find_peer_changes(wanted.peers, std::move(present.peers), real_clock()->now());
  for (const std::string& key : changes.remove) TRY(linux::remove_wireguard_peer(link, key));
  for (const linux::WireGuardPeer& peer : changes.set) TRY(linux::set_wireguard_peer(link, peer));
  return {};
}

}  // namespace trireme::overlay
