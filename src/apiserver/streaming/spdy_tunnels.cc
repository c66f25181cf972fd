#include "apiserver/streaming/spdy_tunnels.h"

#include <zlib.h>

#include <algorithm>
#include <array>

namespace trireme::apiserver {
namespace {

enum Channel : uint8_t { kStdin, kStdout, kStderr, kExitStatus, kResize, kCloseChannel = 255 };
constexpr std::array<std::string_view, 5> kStreamTypes = {"stdin", "stdout", "stderr", "error", "resize"};

// https://www.chromium.org/spdy/spdy-protocol/spdy-protocol-draft3-1/
constexpr size_t kFrameHeadBytes = 8;
constexpr uint32_t kControlBit = 0x8000'0000;
constexpr uint32_t kSynStream = 0x8003'0001;
constexpr uint32_t kFinFlag = 0x0100'0000;
constexpr uint32_t kLengthMask = 0x00ff'ffff;

std::string big_endian(size_t number) {
  return {static_cast<char>(number >> 24), static_cast<char>(number >> 16), static_cast<char>(number >> 8),
          static_cast<char>(number)};
}

uint32_t read_big_endian(std::string_view bytes) {
  uint32_t number = 0;
  for (const char byte : bytes.substr(0, 4)) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

/// Streams that a client opens have odd numbers.
uint32_t stream_of(uint8_t channel) { return 2U * channel + 1; }

/// The frames that open streams for `channels`. Their headers are one compressed stream.
std::string opening_frames(const std::vector<uint8_t>& channels) {
  z_stream packer{};
  deflateInit(&packer, Z_BEST_SPEED);
  std::string frames;
  for (const uint8_t channel : channels) {
    std::string headers = big_endian(1);
    for (const std::string_view text : {std::string_view("streamtype"), kStreamTypes.at(channel)})
      headers.append(big_endian(text.size())).append(text);
    std::array<unsigned char, 128> packed{};
    packer.next_in = reinterpret_cast<unsigned char*>(headers.data());
    packer.avail_in = static_cast<uInt>(headers.size());
    packer.next_out = packed.data();
    packer.avail_out = packed.size();
    deflate(&packer, Z_SYNC_FLUSH);
    // No associated stream, priority or credentials.
    const std::string body =
        big_endian(stream_of(channel)) + std::string(6, '\0') + std::string(packed.data(), packer.next_out);
    frames.append(big_endian(kSynStream)).append(big_endian(body.size())).append(body);
  }
  deflateEnd(&packer);
  return frames;
}

class CommandTunnel final : public net::Tunnel {
 public:
  explicit CommandTunnel(const Query& options) {
    if (options.flag("stdin")) channels_.push_back(kStdin);
    if (options.flag("stdout")) channels_.push_back(kStdout);
    if (options.flag("stderr") && !options.flag("tty")) channels_.push_back(kStderr);
    channels_.push_back(kExitStatus);
    if (options.flag("tty")) channels_.push_back(kResize);
  }

  void open(Output& output) override {
    output.to_server = opening_frames(channels_);
    // An empty message tells the client that the connection is ready.
    output.to_client.emplace_back(1, static_cast<char>(channels_[channels_.front() == kStdin ? 1 : 0]));
  }

  void from_client(std::string_view part, bool first, Output& output) override {
    if (first) {
      sending_ = static_cast<uint8_t>(part.front());
      part.remove_prefix(1);
    }
    if (part.empty()) return;
    const bool closes = sending_ == kCloseChannel;
    const auto channel = closes ? static_cast<uint8_t>(part.front()) : sending_;
    if ((channel != kStdin && channel != kResize) || std::ranges::count(channels_, channel) == 0) return;
    output.to_server.append(big_endian(stream_of(channel))).append(big_endian(closes ? kFinFlag : part.size()));
    if (!closes) output.to_server += part;
  }

  /// Control frames need no answer: the runtime accepts every stream, has no flow control, and ends by closing.
  void from_server(std::string_view bytes, Output& output) override {
    while (!bytes.empty()) {
      const std::string_view part = bytes.substr(0, left_ > 0 ? left_ : kFrameHeadBytes - head_.size());
      bytes.remove_prefix(part.size());
      if (left_ > 0) {
        left_ -= part.size();
        if ((receiving_ & kControlBit) == 0)
          output.to_client.emplace_back(1, static_cast<char>(receiving_ / 2)).append(part);
      } else if (head_.append(part).size() == kFrameHeadBytes) {
        receiving_ = read_big_endian(head_);
        left_ = read_big_endian(head_.substr(4)) & kLengthMask;
        head_.clear();
      }
    }
  }

 private:
  std::vector<uint8_t> channels_;
  uint8_t sending_ = kExitStatus;  ///< The channel of the client's current message.
  std::string head_;               ///< Of the server's next frame.
  uint32_t receiving_ = 0;         ///< The first word of its current frame: a stream's number, or kControlBit.
  size_t left_ = 0;                ///< Of that frame.
};

class PortForwardTunnel final : public net::Tunnel {
 public:
  void from_client(std::string_view part, bool /*first*/, Output& output) override { output.to_server += part; }
  void from_server(std::string_view bytes, Output& output) override { output.to_client.emplace_back(bytes); }
};

}  // namespace

std::unique_ptr<net::Tunnel> command_tunnel(const Query& options) { return std::make_unique<CommandTunnel>(options); }

std::unique_ptr<net::Tunnel> port_forward_tunnel() { return std::make_unique<PortForwardTunnel>(); }

}  // namespace trireme::apiserver
