#include "linux/nft_rule.h"

#include <linux/icmp.h>
#include <linux/icmpv6.h>
#include <linux/if.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_nat.h>

#include <array>
#include <cassert>
#include <cstring>

#include "linux/nft_wire.h"

namespace trireme::linux::nft {
namespace {

constexpr size_t kNameSize = IFNAMSIZ;

enum class Source : uint8_t { kNetwork, kTransport, kMeta, kCt, kCtOriginal, kFib };

struct FieldInfo {
  Source source;
  uint32_t key;  ///< The offset in the header, or the kernel's number of the key.
  uint8_t size;
};

constexpr auto kFields = std::to_array<FieldInfo>({
    {Source::kNetwork, 12, 4},                   // kIpSaddr
    {Source::kNetwork, 16, 4},                   // kIpDaddr
    {Source::kNetwork, 8, 16},                   // kIp6Saddr
    {Source::kNetwork, 24, 16},                  // kIp6Daddr
    {Source::kTransport, 0, 2},                  // kThSport
    {Source::kTransport, 2, 2},                  // kThDport
    {Source::kTransport, 0, 1},                  // kIcmpType
    {Source::kTransport, 13, 1},                 // kTcpFlags
    {Source::kMeta, NFT_META_L4PROTO, 1},        // kL4Proto
    {Source::kMeta, NFT_META_NFPROTO, 1},        // kNfProto
    {Source::kMeta, NFT_META_PROTOCOL, 2},       // kProtocol
    {Source::kMeta, NFT_META_MARK, 4},           // kMark
    {Source::kMeta, NFT_META_IIFNAME, 16},       // kIifName
    {Source::kMeta, NFT_META_OIFNAME, 16},       // kOifName
    {Source::kMeta, NFT_META_PKTTYPE, 1},        // kPktType
    {Source::kCt, NFT_CT_STATE, 4},              // kCtState
    {Source::kCt, NFT_CT_STATUS, 4},             // kCtStatus
    {Source::kCt, NFT_CT_MARK, 4},               // kCtMark
    {Source::kCt, NFT_CT_DIRECTION, 1},          // kCtDirection
    {Source::kCt, NFT_CT_PROTOCOL, 1},           // kCtProtocol
    {Source::kCtOriginal, NFT_CT_SRC_IP, 4},     // kCtOriginalIpSaddr
    {Source::kCtOriginal, NFT_CT_DST_IP, 4},     // kCtOriginalIpDaddr
    {Source::kCtOriginal, NFT_CT_SRC_IP6, 16},   // kCtOriginalIp6Saddr
    {Source::kCtOriginal, NFT_CT_DST_IP6, 16},   // kCtOriginalIp6Daddr
    {Source::kCtOriginal, NFT_CT_PROTO_DST, 2},  // kCtOriginalProtoDst
    {Source::kFib, NFTA_FIB_F_DADDR, 4},         // kFibDaddrType
    {Source::kFib, NFTA_FIB_F_SADDR, 4},         // kFibSaddrType
    {Source::kTransport, 12, 3},                 // kVxlanVni
});

const FieldInfo& info(Field field) { return kFields[static_cast<size_t>(field)]; }

/// Appends one expression to a rule's. It is complete when this object is destroyed.
class Expression : public NetlinkWriter {
 public:
  Expression(std::string& expressions, std::string_view name)
      : NetlinkWriter(expressions), whole_(begin(NFTA_LIST_ELEM)) {
    put_text(NFTA_EXPR_NAME, name);
    data_ = begin(NFTA_EXPR_DATA);
  }
  ~Expression() {
    end(data_);
    end(whole_);
  }

  void put_register(uint16_t type, int number) {
    assert(number >= 0 && number < NFT_REG32_COUNT);
    put_be32(type, NFT_REG32_00 + static_cast<uint32_t>(number));
  }

 private:
  const size_t whole_;
  size_t data_ = 0;
};

void append_load(std::string& expressions, const FieldInfo& field, int into, uint32_t size) {
  switch (field.source) {
    case Source::kNetwork:
    case Source::kTransport: {
      Expression payload(expressions, "payload");
      payload.put_register(NFTA_PAYLOAD_DREG, into);
      payload.put_be32(NFTA_PAYLOAD_BASE,
                       field.source == Source::kNetwork ? NFT_PAYLOAD_NETWORK_HEADER : NFT_PAYLOAD_TRANSPORT_HEADER);
      payload.put_be32(NFTA_PAYLOAD_OFFSET, field.key);
      payload.put_be32(NFTA_PAYLOAD_LEN, size);
      break;
    }
    case Source::kMeta: {
      Expression meta(expressions, "meta");
      meta.put_register(NFTA_META_DREG, into);
      meta.put_be32(NFTA_META_KEY, field.key);
      break;
    }
    case Source::kCt:
    case Source::kCtOriginal: {
      Expression ct(expressions, "ct");
      ct.put_register(NFTA_CT_DREG, into);
      ct.put_be32(NFTA_CT_KEY, field.key);
      if (field.source == Source::kCtOriginal) ct.put_native<uint8_t>(NFTA_CT_DIRECTION, 0);
      break;
    }
    case Source::kFib: {
      Expression fib(expressions, "fib");
      fib.put_register(NFTA_FIB_DREG, into);
      fib.put_be32(NFTA_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
      fib.put_be32(NFTA_FIB_FLAGS, field.key);
      break;
    }
  }
}

}  // namespace

size_t size_of(Field field) { return info(field).size; }

std::string bytes_of(uint32_t number) { return {reinterpret_cast<const char*>(&number), sizeof(number)}; }
std::string byte_of(uint8_t number) { return {static_cast<char>(number)}; }
std::string port_bytes(uint16_t port) {
  return {static_cast<char>(static_cast<unsigned char>(port >> 8)), static_cast<char>(port & 0xff)};
}
std::string interface_bytes(std::string_view name) {
  std::string bytes(name.substr(0, kNameSize - 1));
  bytes.resize(kNameSize, '\0');
  return bytes;
}

Rule& Rule::match(Field field, std::string_view value, Compare how) { return load(field, 0).compare(0, how, value); }

Rule& Rule::match_prefix(Field field, std::string_view address, unsigned length, bool invert) {
  const FieldInfo& of = info(field);
  assert(length <= of.size * 8U);
  if (length == 0) return *this;
  Compare how = invert ? Compare::kNotEqual : Compare::kEqual;
  if (of.source == Source::kNetwork && length % 8 == 0) {  // as the nft tool does: a shorter load
    append_load(expressions_, of, 0, length / 8);
    return compare(0, how, address.substr(0, length / 8));
  }
  std::string mask(of.size, '\0');
  std::string masked(of.size, '\0');
  for (unsigned i = 0; i < of.size; ++i) {
    unsigned bits = length > i * 8 ? std::min(8U, length - i * 8) : 0;
    mask[i] = static_cast<char>(0xff00U >> bits & 0xffU);
    masked[i] = static_cast<char>(address[i] & mask[i]);
  }
  return load(field, 0).bitwise(0, 0, mask, std::string(of.size, '\0')).compare(0, how, masked);
}

Rule& Rule::match_range(Field field, std::string_view first, std::string_view last, bool invert) {
  load(field, 0);
  if (!invert) return compare(0, Compare::kGreaterOrEqual, first).compare(0, Compare::kLessOrEqual, last);
  Expression range(expressions_, "range");
  range.put_register(NFTA_RANGE_SREG, 0);
  range.put_be32(NFTA_RANGE_OP, NFT_RANGE_NEQ);
  put_value(range, NFTA_RANGE_FROM_DATA, first);
  put_value(range, NFTA_RANGE_TO_DATA, last);
  return *this;
}

Rule& Rule::match_bits(Field field, uint32_t bits, bool invert) {
  return load(field, 0)
      .bitwise(0, 0, bytes_of(bits), bytes_of(0))
      .compare(0, invert ? Compare::kEqual : Compare::kNotEqual, bytes_of(0));
}

Rule& Rule::match_name_prefix(Field field, std::string_view prefix, bool invert) {
  return load(field, 0).compare(0, invert ? Compare::kNotEqual : Compare::kEqual, prefix);
}

Rule& Rule::match_set(std::initializer_list<Field> fields, std::string_view set, bool invert) {
  return load(fields, 0).lookup(set, 0, invert);
}

Rule& Rule::verdict_map(std::initializer_list<Field> fields, std::string_view map) {
  return load(fields, 0).lookup_verdict(map, 0);
}

Rule& Rule::load(Field field, int into) {
  append_load(expressions_, info(field), into, info(field).size);
  return *this;
}

Rule& Rule::load(std::initializer_list<Field> fields, int into, int* next_register) {
  for (Field field : fields) {
    load(field, into);
    into += static_cast<int>((size_of(field) + 3) / 4);
  }
  if (next_register != nullptr) *next_register = into;
  return *this;
}

Rule& Rule::immediate(std::string_view bytes, int into) {
  Expression expression(expressions_, "immediate");
  expression.put_register(NFTA_IMMEDIATE_DREG, into);
  put_value(expression, NFTA_IMMEDIATE_DATA, bytes);
  return *this;
}

Rule& Rule::compare(int from, Compare how, std::string_view value) {
  Expression expression(expressions_, "cmp");
  expression.put_register(NFTA_CMP_SREG, from);
  expression.put_be32(NFTA_CMP_OP, static_cast<uint32_t>(how));
  put_value(expression, NFTA_CMP_DATA, value);
  return *this;
}

Rule& Rule::bitwise(int from, int into, std::string_view mask, std::string_view xor_with) {
  Expression expression(expressions_, "bitwise");
  expression.put_register(NFTA_BITWISE_SREG, from);
  expression.put_register(NFTA_BITWISE_DREG, into);
  expression.put_be32(NFTA_BITWISE_LEN, static_cast<uint32_t>(mask.size()));
  put_value(expression, NFTA_BITWISE_MASK, mask);
  put_value(expression, NFTA_BITWISE_XOR, xor_with);
  return *this;
}

Rule& Rule::lookup(std::string_view set, int from, bool invert) {
  Expression expression(expressions_, "lookup");
  expression.put_register(NFTA_LOOKUP_SREG, from);
  expression.put_text(NFTA_LOOKUP_SET, set);
  if (invert) expression.put_be32(NFTA_LOOKUP_FLAGS, NFT_LOOKUP_F_INV);
  return *this;
}

Rule& Rule::lookup_value(std::string_view map, int from, int into) {
  Expression expression(expressions_, "lookup");
  expression.put_register(NFTA_LOOKUP_SREG, from);
  expression.put_register(NFTA_LOOKUP_DREG, into);
  expression.put_text(NFTA_LOOKUP_SET, map);
  return *this;
}

Rule& Rule::lookup_verdict(std::string_view map, int from) {
  Expression expression(expressions_, "lookup");
  expression.put_register(NFTA_LOOKUP_SREG, from);
  expression.put_be32(NFTA_LOOKUP_DREG, NFT_REG_VERDICT);
  expression.put_text(NFTA_LOOKUP_SET, map);
  return *this;
}

Rule& Rule::random(uint32_t modulus, int into, uint32_t offset) {
  Expression expression(expressions_, "numgen");
  expression.put_register(NFTA_NG_DREG, into);
  expression.put_be32(NFTA_NG_MODULUS, modulus);
  expression.put_be32(NFTA_NG_TYPE, NFT_NG_RANDOM);
  expression.put_be32(NFTA_NG_OFFSET, offset);
  return *this;
}

Rule& Rule::dynamic(DynamicOperation operation, std::string_view set, int key_from, std::optional<int> data_from,
                    std::chrono::milliseconds timeout) {
  Expression expression(expressions_, "dynset");
  expression.put_register(NFTA_DYNSET_SREG_KEY, key_from);
  if (data_from) expression.put_register(NFTA_DYNSET_SREG_DATA, *data_from);
  expression.put_be32(NFTA_DYNSET_OP, static_cast<uint32_t>(operation));
  if (timeout.count() > 0) {
    expression.put_be64(NFTA_DYNSET_TIMEOUT, static_cast<uint64_t>(timeout.count()));
  }
  expression.put_text(NFTA_DYNSET_SET_NAME, set);
  return *this;
}

Rule& Rule::counter() {
  const Expression expression(expressions_, "counter");
  return *this;
}

Rule& Rule::counter(std::string_view name) {
  Expression expression(expressions_, "objref");
  expression.put_be32(NFTA_OBJREF_IMM_TYPE, NFT_OBJECT_COUNTER);
  expression.put_text(NFTA_OBJREF_IMM_NAME, name);
  return *this;
}

Rule& Rule::dnat(bool ip6, int address_from, std::optional<int> port_from) {
  Expression expression(expressions_, "nat");
  expression.put_be32(NFTA_NAT_TYPE, NFT_NAT_DNAT);
  expression.put_be32(NFTA_NAT_FAMILY, ip6 ? NFPROTO_IPV6 : NFPROTO_IPV4);
  expression.put_register(NFTA_NAT_REG_ADDR_MIN, address_from);
  if (port_from) {
    expression.put_register(NFTA_NAT_REG_PROTO_MIN, *port_from);
    expression.put_be32(NFTA_NAT_FLAGS, NF_NAT_RANGE_PROTO_SPECIFIED);
  }
  return *this;
}

Rule& Rule::masquerade(bool fully_random) {
  Expression expression(expressions_, "masq");
  if (fully_random) expression.put_be32(NFTA_MASQ_FLAGS, NF_NAT_RANGE_PROTO_RANDOM_FULLY);
  return *this;
}

Rule& Rule::reject(RejectWith with) {
  Expression expression(expressions_, "reject");
  struct Answer {
    uint32_t type;
    uint8_t code;
  };
  constexpr auto kAnswers = std::to_array<Answer>({
      {NFT_REJECT_TCP_RST, 0},
      {NFT_REJECT_ICMP_UNREACH, ICMP_PORT_UNREACH},
      {NFT_REJECT_ICMP_UNREACH, ICMPV6_PORT_UNREACH},
      {NFT_REJECT_ICMPX_UNREACH, NFT_REJECT_ICMPX_PORT_UNREACH},
      {NFT_REJECT_ICMP_UNREACH, ICMP_PKT_FILTERED},
      {NFT_REJECT_ICMP_UNREACH, ICMPV6_ADM_PROHIBITED},
      {NFT_REJECT_ICMPX_UNREACH, NFT_REJECT_ICMPX_ADMIN_PROHIBITED},
  });
  const auto [type, code] = kAnswers[static_cast<size_t>(with)];
  expression.put_be32(NFTA_REJECT_TYPE, type);
  expression.put_native<uint8_t>(NFTA_REJECT_ICMP_CODE, code);
  return *this;
}

Rule& Rule::verdict(const Verdict& verdict) {
  Expression expression(expressions_, "immediate");
  expression.put_be32(NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
  put_verdict(expression, NFTA_IMMEDIATE_DATA, verdict);
  return *this;
}

Rule& Rule::comment(std::string_view text) {
  comment_ = text.substr(0, kLongestComment);
  return *this;
}

}  // namespace trireme::linux::nft
