#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "pki/rotation.h"

/// The steps by which an EncryptionConfiguration gets a new key, as functions of its text. The new key is named
/// "rotated-N", and joins the first provider of each entry. Entries that begin with `identity` or `kms` stay as they
/// are.
namespace trireme::controlplane {

/// BadRequest if no entry has a key that could be rotated.
Result<pki::RotationStep> encryption_step(std::string_view config);

/// The configuration after the next step: a new key that only reads; that key first; that key alone.
Result<std::string> after_encryption_step(std::string_view config);

/// Whether `present` has a secret or a KMS plugin that `next` lacks.
bool drops_encryption_keys(std::string_view present, std::string_view next);

}  // namespace trireme::controlplane
