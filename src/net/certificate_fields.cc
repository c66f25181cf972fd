#include "net/certificate_fields.h"

#include <openssl/ec.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <bit>
#include <set>

#include "net/openssl_util.h"

namespace trireme::net {
namespace {

constexpr int kFewestRsaBits = 1024;
constexpr int kKeyUsageBits = 9;
constexpr int kKeyCertSignBit = 5;

enum class Extension { kHandled, kUnhandled, kMalformed };

std::string_view bytes_of(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)), static_cast<size_t>(ASN1_STRING_length(text))};
}

bool is_ia5(std::string_view text) {
  return std::ranges::all_of(text, [](unsigned char c) { return c < 0x80; });
}

/// The extension's value; null if it is malformed.
template <typename T, auto Free>
std::unique_ptr<T, Releaser<Free>> value_of(X509_EXTENSION* extension) {
  return std::unique_ptr<T, Releaser<Free>>(static_cast<T*>(X509V3_EXT_d2i(extension)));
}

/// Whether an attribute of a subject has only the characters of its string type. OpenSSL has checked the Unicode types.
bool fits_its_type(const ASN1_STRING* value) {
  const auto only = [&](std::string_view allowed) {
    return bytes_of(value).find_first_not_of(allowed) == std::string_view::npos;
  };
  switch (ASN1_STRING_type(value)) {
    case V_ASN1_PRINTABLESTRING:
      return only("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 '()+,-./:=?*&");
    case V_ASN1_NUMERICSTRING:
      return only("0123456789 ");
    case V_ASN1_IA5STRING:
      return is_ia5(bytes_of(value));
    case V_ASN1_UTF8STRING:
    case V_ASN1_BMPSTRING:
    case V_ASN1_T61STRING:
      return true;
    default:
      return false;
  }
}

Result<std::string_view> encoded_name(const X509_NAME* name) {
  const unsigned char* der = nullptr;
  size_t size = 0;
  bool valid = X509_NAME_get0_der(name, &der, &size) == 1;
  for (int i = 0; valid && i < X509_NAME_entry_count(name); ++i)
    valid = fits_its_type(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i)));
  if (!valid) return Status::unauthorized("x509: malformed subject or issuer");
  return std::string_view(reinterpret_cast<const char*>(der), size);
}

Result<bool> has_usable_key(const X509* certificate) {
  const EVP_PKEY* key = X509_get0_pubkey(certificate);
  const int type = key == nullptr ? NID_undef : EVP_PKEY_get_base_id(key);
  if (type == EVP_PKEY_RSA) return EVP_PKEY_get_bits(key) >= kFewestRsaBits;
  if (type != EVP_PKEY_EC) return type == EVP_PKEY_ED25519;
  const unsigned char* point = nullptr;
  int size = 0;
  X509_ALGOR* algorithm = nullptr;
  X509_PUBKEY_get0_param(nullptr, &point, &size, &algorithm, X509_get_X509_PUBKEY(certificate));
  const bool is_named = algorithm->parameter != nullptr && algorithm->parameter->type == V_ASN1_OBJECT;
  const int curve = is_named ? OBJ_obj2nid(algorithm->parameter->value.object) : NID_undef;
  constexpr int kCurves[] = {NID_secp224r1, NID_X9_62_prime256v1, NID_secp384r1, NID_secp521r1};
  if (std::ranges::count(kCurves, curve) == 0 || size == 0 || point[0] != POINT_CONVERSION_UNCOMPRESSED)
    return Status::unauthorized("x509: unsupported elliptic curve or point format");
  return true;
}

/// Reads an address and its mask, whose set bits must come first.
std::optional<IpPrefix> range_of(std::string_view bytes) {
  if (bytes.size() != 8 && bytes.size() != 32) return std::nullopt;
  const size_t half = bytes.size() / 2;
  size_t length = 0;
  for (size_t i = 0; i < half; ++i) {
    const auto mask = static_cast<uint8_t>(bytes[half + i]);
    if (std::countl_one(mask) != std::popcount(mask) || (mask != 0 && length != 8 * i)) return std::nullopt;
    length += static_cast<size_t>(std::popcount(mask));
  }
  return IpPrefix{IpAddress::from_bytes(bytes.data(), half), static_cast<uint8_t>(length)}.masked();
}

Extension add_general_name(const GENERAL_NAME& name, bool is_subtree, GeneralNames& names) {
  if (name.type == GEN_IPADD) {
    const std::string_view bytes = bytes_of(name.d.iPAddress);
    const auto range = is_subtree ? range_of(bytes) : IpPrefix::host(IpAddress::from_bytes(bytes.data(), bytes.size()));
    if (!range || range->empty()) return Extension::kMalformed;
    names.addresses.push_back(*range);
    return Extension::kHandled;
  }
  if (name.type != GEN_DNS && name.type != GEN_EMAIL && name.type != GEN_URI) return Extension::kUnhandled;
  const std::string_view text = bytes_of(name.d.ia5);
  if (!(is_subtree ? is_domain(text.substr(text.starts_with('.') ? 1 : 0)) : is_ia5(text)))
    return Extension::kMalformed;
  (name.type == GEN_DNS ? names.dns : name.type == GEN_EMAIL ? names.emails : names.uris).emplace_back(text);
  return Extension::kHandled;
}

Extension read_alternative_names(X509_EXTENSION* extension, CertificateFields& fields) {
  const auto names = value_of<GENERAL_NAMES, GENERAL_NAMES_free>(extension);
  if (!names) return Extension::kMalformed;
  fields.encoded_names = bytes_of(X509_EXTENSION_get_data(extension));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    if (add_general_name(*sk_GENERAL_NAME_value(names.get(), i), false, fields.names) == Extension::kMalformed)
      return Extension::kMalformed;
  }
  return fields.names.size() > 0 ? Extension::kHandled : Extension::kUnhandled;
}

Extension read_name_constraints(X509_EXTENSION* extension, CertificateFields& fields) {
  const auto value = value_of<NAME_CONSTRAINTS, NAME_CONSTRAINTS_free>(extension);
  if (!value) return Extension::kMalformed;
  NameConstraints& constraints = fields.constraints.emplace();
  std::set<Extension> outcomes;
  const auto read = [&](const STACK_OF(GENERAL_SUBTREE) * subtrees, GeneralNames & names) {
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(subtrees); ++i)
      outcomes.insert(add_general_name(*sk_GENERAL_SUBTREE_value(subtrees, i)->base, true, names));
  };
  read(value->permittedSubtrees, constraints.permitted);
  read(value->excludedSubtrees, constraints.excluded);
  if (outcomes.empty() || outcomes.contains(Extension::kMalformed)) return Extension::kMalformed;
  return outcomes.contains(Extension::kUnhandled) ? Extension::kUnhandled : Extension::kHandled;
}

Extension read_basic_constraints(X509_EXTENSION* extension, CertificateFields& fields) {
  const auto value = value_of<BASIC_CONSTRAINTS, BASIC_CONSTRAINTS_free>(extension);
  if (!value) return Extension::kMalformed;
  if (value->pathlen != nullptr && ASN1_INTEGER_get_uint64(&fields.max_path_length.emplace(), value->pathlen) != 1)
    return Extension::kMalformed;
  fields.is_ca = value->ca != 0;
  return Extension::kHandled;
}

Extension read_key_usage(X509_EXTENSION* extension, CertificateFields& fields) {
  const auto bits = value_of<ASN1_BIT_STRING, ASN1_BIT_STRING_free>(extension);
  if (!bits) return Extension::kMalformed;
  bool has_any = false;
  for (int bit = 0; bit < kKeyUsageBits; ++bit) has_any = has_any || ASN1_BIT_STRING_get_bit(bits.get(), bit) != 0;
  fields.key_may_certify = !has_any || ASN1_BIT_STRING_get_bit(bits.get(), kKeyCertSignBit) != 0;
  return Extension::kHandled;
}

Extension read_extended_usages(X509_EXTENSION* extension, CertificateFields& fields) {
  const auto usages = value_of<EXTENDED_KEY_USAGE, EXTENDED_KEY_USAGE_free>(extension);
  if (!usages) return Extension::kMalformed;
  for (int i = 0; i < sk_ASN1_OBJECT_num(usages.get()); ++i)
    fields.extended_usages.push_back(OBJ_obj2nid(sk_ASN1_OBJECT_value(usages.get(), i)));
  return Extension::kHandled;
}

/// For an extension whose value is not needed here.
Extension check_syntax(X509_EXTENSION* extension) {
  void* value = X509V3_EXT_d2i(extension);
  if (value == nullptr) return Extension::kMalformed;
  ASN1_item_free(static_cast<ASN1_VALUE*>(value), ASN1_ITEM_ptr(X509V3_EXT_get(extension)->it));
  return Extension::kHandled;
}

Extension read_extension(X509_EXTENSION* extension, CertificateFields& fields) {
  switch (OBJ_obj2nid(X509_EXTENSION_get_object(extension))) {
    case NID_subject_alt_name:
      return read_alternative_names(extension, fields);
    case NID_name_constraints:
      return read_name_constraints(extension, fields);
    case NID_basic_constraints:
      return read_basic_constraints(extension, fields);
    case NID_key_usage:
      return read_key_usage(extension, fields);
    case NID_ext_key_usage:
      return read_extended_usages(extension, fields);
    case NID_policy_constraints:
    case NID_policy_mappings:
      fields.restricts_policies = true;
      return check_syntax(extension);
    case NID_certificate_policies:
    case NID_inhibit_any_policy:
    case NID_crl_distribution_points:
      return check_syntax(extension);
    case NID_subject_key_identifier:
    case NID_authority_key_identifier:
    case NID_info_access:
      return X509_EXTENSION_get_critical(extension) != 0 ? Extension::kMalformed : check_syntax(extension);
    default:
      return Extension::kUnhandled;
  }
}

Status read_extensions(CertificateFields& fields) {
  std::set<std::string_view> seen;
  for (int i = 0; i < X509_get_ext_count(fields.source); ++i) {
    X509_EXTENSION* extension = X509_get_ext(fields.source, i);
    const ASN1_OBJECT* id = X509_EXTENSION_get_object(extension);
    if (!seen.emplace(reinterpret_cast<const char*>(OBJ_get0_data(id)), OBJ_length(id)).second)
      return Status::unauthorized("x509: certificate contains an extension twice");
    const Extension outcome = read_extension(extension, fields);
    if (outcome == Extension::kMalformed)
      return Status::unauthorized(std::string("x509: malformed extension ") + OBJ_nid2sn(OBJ_obj2nid(id)));
    if (outcome == Extension::kUnhandled && X509_EXTENSION_get_critical(extension) != 0)
      fields.has_unhandled_critical_extension = true;
  }
  return {};
}

}  // namespace

Result<CertificateFields> fields_of(X509* certificate) {
  const auto version = X509_get_version(certificate);
  if (version < X509_VERSION_1 || version > X509_VERSION_3) return Status::unauthorized("x509: invalid version");
  if (ASN1_STRING_type(X509_get0_serialNumber(certificate)) == V_ASN1_NEG_INTEGER)
    return Status::unauthorized("x509: negative serial number");
  if (ASN1_TIME_check(X509_get0_notBefore(certificate)) != 1 || ASN1_TIME_check(X509_get0_notAfter(certificate)) != 1)
    return Status::unauthorized("x509: malformed validity");
  CertificateFields fields;
  fields.source = certificate;
  TRY_ASSIGN(fields.subject, encoded_name(X509_get_subject_name(certificate)));
  TRY_ASSIGN(fields.issuer, encoded_name(X509_get_issuer_name(certificate)));
  fields.not_before = wall_time(X509_get0_notBefore(certificate));
  fields.not_after = wall_time(X509_get0_notAfter(certificate));
  TRY_ASSIGN(fields.has_usable_key, has_usable_key(certificate));
  fields.predates_extensions = version != X509_VERSION_3;
  if (!fields.predates_extensions) TRY(read_extensions(fields));
  return fields;
}

}  // namespace trireme::net
