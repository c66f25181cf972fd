#include <endian.h>
#include <fmt/format.h>
#include <linux/netfilter.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>

#include "linux/nft_wire.h"

namespace trireme::linux::nft {
namespace {

constexpr int kErrorsRoom = 1 << 20;

NetlinkRequest make_request(uint16_t type, uint16_t flags, Family family) {
  return {message_type(type), flags, nfgenmsg{.nfgen_family = static_cast<uint8_t>(family), .version = NFNETLINK_V0}};
}

/// What `read` has appended for the messages of the answer.
template <typename T>
Result<std::vector<T>> ask(NetlinkSocket& socket, const NetlinkRequest& request, const std::string& doing,
                           const std::function<void(const NetlinkFrame&, std::vector<T>&)>& read) {
  std::vector<T> found;
  const NetlinkOutcome outcome = socket.list(
      request, [&] { found.clear(); }, [&](const NetlinkFrame& frame) { read(frame, found); });
  if (outcome.error != 0) return status_of(outcome.error, doing);
  if (outcome.was_interrupted)
    return Status(Reason::kConflict, fmt::format("nftables: {}: {}", doing, outcome.explanation));
  return found;
}

template <typename T>
Result<T> only(Result<std::vector<T>> found) {
  if (!found.ok()) return found.status();
  if (found->empty()) return Status::internal("nftables: the kernel's answer is empty");
  return std::move(found->front());
}

void read_table(const NetlinkFrame& frame, std::vector<ListedTable>& out) {
  const std::string_view all = frame.attributes_behind<nfgenmsg>();
  out.push_back({.table = {static_cast<Family>(payload_as<nfgenmsg>(frame.payload).nfgen_family),
                           text_attribute(all, NFTA_TABLE_NAME)},
                 .handle = be64_attribute(all, NFTA_TABLE_HANDLE),
                 .uses = be32_attribute(all, NFTA_TABLE_USE),
                 .comment = comment_of(attribute(all, NFTA_TABLE_USERDATA))});
}

Result<std::vector<Chain>> ask_chains(NetlinkSocket& socket, const NetlinkRequest& request, const Table& table,
                                      const std::string& doing) {
  return ask<Chain>(socket, request, doing, [&](const NetlinkFrame& frame, std::vector<Chain>& out) {
    const std::string_view all = frame.attributes_behind<nfgenmsg>();
    if (text_attribute(all, NFTA_CHAIN_TABLE) != table.name) return;  // A listing has those of all tables.
    Chain& chain = out.emplace_back(Chain{.name = text_attribute(all, NFTA_CHAIN_NAME)});
    const std::string_view hook = attribute(all, NFTA_CHAIN_HOOK);
    if (hook.empty()) return;
    chain.hook = static_cast<Hook>(be32_attribute(hook, NFTA_HOOK_HOOKNUM));
    chain.priority = static_cast<int32_t>(be32_attribute(hook, NFTA_HOOK_PRIORITY));
    chain.type = text_attribute(all, NFTA_CHAIN_TYPE);
    chain.drop_by_default = be32_attribute(all, NFTA_CHAIN_POLICY) == NF_DROP;
  });
}

std::optional<Verdict> verdict_in(std::string_view expressions) {
  std::optional<Verdict> found;
  for_each_attribute(expressions, [&](uint16_t /*type*/, std::string_view expression) {
    if (text_attribute(expression, NFTA_EXPR_NAME) != "immediate") return;
    auto data = data_of(attribute(attribute(expression, NFTA_EXPR_DATA), NFTA_IMMEDIATE_DATA));
    if (auto* verdict = std::get_if<Verdict>(&data)) found = std::move(*verdict);
  });
  return found;
}

/// An element as the kernel keeps it.
struct Border {
  Element element;
  bool is_end = false;  ///< Its key is the first one after a range.
};

void read_elements(const NetlinkFrame& frame, std::vector<Border>& out) {
  const std::string_view list = attribute(frame.attributes_behind<nfgenmsg>(), NFTA_SET_ELEM_LIST_ELEMENTS);
  for_each_attribute(list, [&](uint16_t /*type*/, std::string_view all) {
    out.push_back({{.key = std::string(attribute(attribute(all, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE)),
                    .key_end = std::string(attribute(attribute(all, NFTA_SET_ELEM_KEY_END), NFTA_DATA_VALUE)),
                    .data = data_of(attribute(all, NFTA_SET_ELEM_DATA)),
                    .timeout = std::chrono::milliseconds(be64_attribute(all, NFTA_SET_ELEM_EXPIRATION)),
                    .comment = comment_of(attribute(all, NFTA_SET_ELEM_USERDATA))},
                   (be32_attribute(all, NFTA_SET_ELEM_FLAGS) & NFT_SET_ELEM_INTERVAL_END) != 0});
  });
}

std::string predecessor(std::string key) {
  for (size_t i = key.size(); i > 0; --i) {
    auto byte = static_cast<uint8_t>(key[i - 1]);
    key[i - 1] = static_cast<char>(static_cast<uint8_t>(byte - 1));
    if (byte != 0) break;
  }
  return key;
}

/// Ranges of one field are kept as their borders, in no promised order: join them again.
std::vector<Element> join_borders(std::vector<Border> borders) {
  std::ranges::sort(borders, [](const Border& a, const Border& b) {
    return a.element.key != b.element.key ? a.element.key < b.element.key : a.is_end && !b.is_end;
  });
  std::vector<Element> out;
  for (Border& border : borders) {
    if (!border.is_end) {
      out.push_back(std::move(border.element));
      out.back().key_end = std::string(out.back().key.size(), '\xff');
    } else if (!out.empty()) {
      out.back().key_end = predecessor(border.element.key);
      if (out.back().key_end == out.back().key) out.back().key_end.clear();
    }
  }
  return out;
}

}  // namespace

Result<Socket> Socket::open() {
  NetlinkSocket socket(NETLINK_NETFILTER);
  if (!socket.valid()) return status_of(errno, "open a netlink socket");
  socket.set_option(SOL_SOCKET, SO_RCVBUFFORCE, kErrorsRoom);
  return Socket(std::move(socket));
}

Status Socket::commit(const Batch& batch) {
  if (batch.empty()) return {};
  // The whole transaction is one datagram between two marks, and must fit into the socket's buffer.
  struct Mark {
    nlmsghdr header;
    nfgenmsg generic;
  };
  const auto mark = [](uint16_t type, uint32_t sequence) {
    return Mark{{sizeof(Mark), type, NLM_F_REQUEST, sequence},
                {AF_UNSPEC, NFNETLINK_V0, htobe16(NFNL_SUBSYS_NFTABLES)}};
  };
  Mark begin = mark(NFNL_MSG_BATCH_BEGIN, 0);
  Mark end = mark(NFNL_MSG_BATCH_END, batch.operations() + 1);
  const std::array parts{iovec{&begin, sizeof begin},
                         iovec{const_cast<char*>(batch.buffer_.data()), batch.buffer_.size()}, iovec{&end, sizeof end}};
  if (const auto room = static_cast<int>(batch.buffer_.size() + (1 << 16)); room > send_room_) {
    socket_.set_option(SOL_SOCKET, SO_SNDBUFFORCE, room);
    send_room_ = room;
  }
  if (::writev(socket_.fd(), parts.data(), parts.size()) < 0) return status_of(errno, "send a transaction");

  // The kernel has sent all its errors when the write returns.
  Status first;
  const bool is_complete = socket_.drain([&](const NetlinkFrame& frame) {
    const int error = frame.error().value_or(0);
    if (error == 0 || !first.ok()) return;
    const uint32_t sequence = frame.header.nlmsg_seq;
    const std::string doing = sequence == 0 ? std::string("transaction") : batch.describe(sequence);
    const std::string explanation = frame.explanation();
    first = status_of(error, explanation.empty() ? doing : fmt::format("{} ({})", doing, explanation));
  });
  if (first.ok() && !is_complete) return Status::internal("nftables: a transaction failed, and its errors were lost");
  return first;
}

Result<uint32_t> Socket::generation() {
  return only(ask<uint32_t>(socket_, make_request(NFT_MSG_GETGEN, 0, Family{NFPROTO_UNSPEC}), "read the generation",
                            [](const NetlinkFrame& frame, std::vector<uint32_t>& out) {
                              out.push_back(be32_attribute(frame.attributes_behind<nfgenmsg>(), NFTA_GEN_ID));
                            }));
}

Result<std::vector<ListedTable>> Socket::tables() {
  return ask<ListedTable>(socket_, make_request(NFT_MSG_GETTABLE, NLM_F_DUMP, Family{NFPROTO_UNSPEC}), "list tables",
                          read_table);
}

Result<ListedTable> Socket::table(const Table& table) {
  NetlinkRequest request = make_request(NFT_MSG_GETTABLE, 0, table.family);
  request.put_text(NFTA_TABLE_NAME, table.name);
  return only(ask<ListedTable>(socket_, request, "read table " + table.name, read_table));
}

Result<std::vector<Chain>> Socket::chains(const Table& table) {
  return ask_chains(socket_, make_request(NFT_MSG_GETCHAIN, NLM_F_DUMP, table.family), table,
                    "list chains of " + table.name);
}

Result<Chain> Socket::chain(const Table& table, std::string_view name) {
  NetlinkRequest request = make_request(NFT_MSG_GETCHAIN, 0, table.family);
  request.put_text(NFTA_CHAIN_TABLE, table.name);
  request.put_text(NFTA_CHAIN_NAME, name);
  return only(ask_chains(socket_, request, table, fmt::format("read chain {} of {}", name, table.name)));
}

Result<std::vector<ListedRule>> Socket::rules(const Table& table) { return rules(table, {}); }

Result<std::vector<ListedRule>> Socket::rules(const Table& table, std::string_view chain) {
  NetlinkRequest request = make_request(NFT_MSG_GETRULE, NLM_F_DUMP, table.family);
  request.put_text(NFTA_RULE_TABLE, table.name);
  if (!chain.empty()) request.put_text(NFTA_RULE_CHAIN, chain);
  const auto read = [&](const NetlinkFrame& frame, std::vector<ListedRule>& out) {
    const std::string_view all = frame.attributes_behind<nfgenmsg>();
    ListedRule rule{.chain = text_attribute(all, NFTA_RULE_CHAIN),
                    .handle = be64_attribute(all, NFTA_RULE_HANDLE),
                    .comment = comment_of(attribute(all, NFTA_RULE_USERDATA)),
                    .verdict = verdict_in(attribute(all, NFTA_RULE_EXPRESSIONS))};
    if (text_attribute(all, NFTA_RULE_TABLE) == table.name && (chain.empty() || rule.chain == chain))
      out.push_back(std::move(rule));
  };
  return ask<ListedRule>(socket_, request, "list rules of " + table.name, read);
}

Result<std::vector<Element>> Socket::elements(const Table& table, std::string_view set) {
  NetlinkRequest request = make_request(NFT_MSG_GETSETELEM, NLM_F_DUMP, table.family);
  request.put_text(NFTA_SET_ELEM_LIST_TABLE, table.name);
  request.put_text(NFTA_SET_ELEM_LIST_SET, set);
  TRY_ASSIGN(auto borders,
             ask<Border>(socket_, request, fmt::format("list elements of {} {}", table.name, set), read_elements));
  if (std::ranges::any_of(borders, &Border::is_end)) return join_borders(std::move(borders));
  std::vector<Element> out;
  out.reserve(borders.size());
  for (Border& border : borders) out.push_back(std::move(border.element));
  return out;
}

Result<std::vector<Socket::Counter>> Socket::counters(const Table& table) {
  NetlinkRequest request = make_request(NFT_MSG_GETOBJ, NLM_F_DUMP, table.family);
  request.put_text(NFTA_OBJ_TABLE, table.name);
  request.put_be32(NFTA_OBJ_TYPE, NFT_OBJECT_COUNTER);
  const auto read = [&](const NetlinkFrame& frame, std::vector<Counter>& out) {
    const std::string_view all = frame.attributes_behind<nfgenmsg>();
    if (text_attribute(all, NFTA_OBJ_TABLE) != table.name) return;
    const std::string_view data = attribute(all, NFTA_OBJ_DATA);
    out.push_back({text_attribute(all, NFTA_OBJ_NAME), be64_attribute(data, NFTA_COUNTER_PACKETS),
                   be64_attribute(data, NFTA_COUNTER_BYTES)});
  };
  return ask<Counter>(socket_, request, "list counters of " + table.name, read);
}

}  // namespace trireme::linux::nft
