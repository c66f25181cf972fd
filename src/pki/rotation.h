#pragma once

#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "pki/pki.h"

/// How the key of service account tokens and the cluster's authorities are replaced without an interruption. The files
/// are the only state. So every step can be interrupted and repeated, and processes that follow the folder take part by
/// reading it again.
///
/// An authority's certificates also count for clients that trust only the one before: the one before has signed the new
/// one's key, and that certificate (NAME-cross.crt) is sent behind each certificate that the new one signs.
namespace trireme::pki {

enum class RotationStep {
  kNone,     ///< One signs, and no other is trusted.
  kTrusted,  ///< The next one is trusted, and does not sign yet.
  kSigning,  ///< The next one signs, and what the earlier one has signed is still good.
};

/// Of the key that signs service account tokens.
RotationStep account_key_step(const Pki& pki);
Status trust_next_account_key(Pki& pki);
/// Needs the step kTrusted; repeated, it finishes what was interrupted.
Status sign_with_next_account_key(Pki& pki);
/// From now on only tokens of the signing key are good.
Status drop_earlier_account_keys(Pki& pki);
/// The id of the next key while it does not sign yet; else empty.
std::string next_account_key_id(const Pki& pki);
/// When the signing key began to sign.
WallTime account_key_signs_since(const Pki& pki);

inline constexpr const char* kEtcdAuthority = "etcd/ca";

/// Of the authority `name`: "ca", "front-proxy-ca" or kEtcdAuthority.
RotationStep authority_step(const Pki& pki, const std::string& name);
Status trust_next_authority(Pki& pki, const std::string& name);
/// Issues nothing anew: `renew_outdated` does.
Status sign_with_next_authority(Pki& pki, const std::string& name);
Status drop_earlier_authority(Pki& pki, const std::string& name);
/// The certificate of the next authority while it does not sign yet; else empty.
std::string next_authority_pem(const Pki& pki, const std::string& name);

/// Replaces every certificate in the data folder that an earlier authority has signed, and puts the authorities that
/// are trusted now into its kubeconfigs.
Status renew_outdated(Pki& pki, const std::string& data_dir);

}  // namespace trireme::pki
