#pragma once

#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "linux/netlink_wire.h"
#include "linux/nft.h"

/// What the parts of the nft layer share; not for others.
namespace trireme::linux::nft {

constexpr uint16_t message_type(uint16_t type) { return static_cast<uint16_t>(NFNL_SUBSYS_NFTABLES << 8 | type); }

/// Verdict maps' data type as the nft tool and the kernel name it.
constexpr uint32_t kVerdictDataType = 0xffffff00U;
/// Bits that a type takes in the number of a concatenation.
constexpr uint32_t kTypeBits = 6;
constexpr size_t kMaxParts = 5;
constexpr size_t kLongestComment = 120;

/// What the nft tool keeps beside a set, to print it: byte orders, types where a number alone does not tell them, the
/// comment.
std::string set_user_data(const Set& set);
/// The number of a type or of a concatenation of types.
uint32_t type_number(const std::vector<Type>& types);
/// Bytes of a key or value, concatenations padded.
uint32_t data_size(const std::vector<Type>& types);

/// The user data in which the nft tool keeps the comment of a table, rule, element or object.
std::string comment_user_data(std::string_view comment);
std::string comment_of(std::string_view user_data);

/// Writes an attribute that holds a value, or a verdict.
void put_value(NetlinkWriter& out, uint16_t type, std::string_view bytes);
void put_verdict(NetlinkWriter& out, uint16_t type, const Verdict& verdict);
/// Reads the payload of such an attribute.
std::variant<std::string, Verdict> data_of(std::string_view payload);

uint32_t be32_attribute(std::string_view attributes, uint16_t type);
uint64_t be64_attribute(std::string_view attributes, uint16_t type);

Status status_of(int error, const std::string& doing);

}  // namespace trireme::linux::nft
