// Both HTTP sessions of the server, with screening and a small budget. An input that begins with '2' is a script of
// HTTP/2 frames, because random bytes would not get past nghttp2.
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "fuzz.h"
#include "net/session.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {
    "GET /a?b=c HTTP/1.1\r\nHost: x\r\n\r\nHEAD /drop HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
    "POST / HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 70000\r\n\r\n*********",
    "PUT /refuse HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n12000\r\n*********\r\n0\r\nA: b\r\n\r\n",
    "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: y\r\nLong: ***\r\n\r\nrest",
    "2H1:method GET\n:scheme http\n:path /\n:authority x\ncookie a\ncookie b|R1",
    "2h1:method POST\n:scheme http\n:path /\n:authority x\nexpect 100-continue|d1**|d1**|d1**|d1**|d1**|D1end",
    "2h1:method PUT\n:scheme http\n:path /refuse\n:authority x\ncontent-length 70000|d1*|"
    "h2:method PUT\n:scheme http\n:path /\n:authority x|d2*|H2trailer a",
    nullptr};

namespace {

class Host final : public net::SessionHost, public net::Waker, public std::enable_shared_from_this<Host> {
 public:
  const net::ServerOptions& options() const override { return options_; }
  const net::Peer& peer() const override { return peer_; }
  std::weak_ptr<net::Waker> waker() override { return weak_from_this(); }
  std::shared_ptr<net::RequestBudget> budget() const override { return budget_; }
  bool authenticated() const override { return false; }
  void wake(int32_t stream) override { woken_.push_back(stream); }
  void screen(std::shared_ptr<net::ServerExchange> head) override { screened_.push_back(std::move(head)); }
  void dispatch(std::shared_ptr<net::ServerExchange> exchange) override {
    const auto handle = net::ServerExchange::for_handler(std::move(exchange));
    require(handle->request().body.size() <= options_.max_body_bytes, "no body is larger than the limit");
    if (handle->request().target == "/drop" || handle->upgrade({}, [](std::string_view) { return true; })) return;
    handle->respond(200, handle->request().headers, handle->take_body());
  }

  /// Does what the workers and the event loop would do between two reads.
  void run(net::Session& session) {
    for (const auto& head : std::exchange(screened_, {})) {
      if (head->request().target == "/refuse") head->respond(401, {}, "no");
      head->pass("user");
    }
    do {
      for (const int32_t stream : std::exchange(woken_, {})) session.wake(stream);
      net::OutputQueue out;
      session.produce(out, 1 << 20);
    } while (!woken_.empty());
  }

 private:
  const net::ServerOptions options_{.max_body_bytes = 100'000, .max_header_bytes = 30'000};
  const net::Peer peer_{};
  const std::shared_ptr<net::RequestBudget> budget_ = std::make_shared<net::RequestBudget>(400'000);
  std::vector<int32_t> woken_;
  std::vector<std::shared_ptr<net::ServerExchange>> screened_;
};

/// Each '*' becomes 8 KB, so that a short input reaches the limits.
std::string expanded(std::string_view text) {
  std::string out;
  for (const char c : text) out.append(c == '*' && out.size() < 300'000 ? 8192 : 1, c);
  return out;
}

std::string frame(char type, char flags, char stream, std::string_view payload) {
  payload = payload.substr(0, 16384);
  const auto size = payload.size();
  return std::string{0, static_cast<char>(size >> 8), static_cast<char>(size), type, flags, 0, 0, 0, stream}.append(
      payload);
}

/// Steps are parted by '|': a letter (h, d: headers, data; in capitals with END_STREAM; R: reset), a stream, a payload.
std::string http2_frames(std::string_view script) {
  std::string bytes = std::string(net::kHttp2Preface) + frame(4, 0, 0, "");
  for (const std::string_view step : split(script, '|')) {
    if (step.size() < 2) continue;
    const char stream = static_cast<char>((step[1] & 15) * 2 + 1);
    const char end = step[0] == 'H' || step[0] == 'D' ? 1 : 0;
    std::string block;
    for (const std::string_view line : split(step.substr(2), '\n')) {
      const std::string_view name = line.substr(0, std::min<size_t>(line.find(' '), 126));
      const std::string_view value = line.substr(std::min(name.size() + 1, line.size()), 126);
      block.append({0, static_cast<char>(name.size())})
          .append(name)
          .append(1, static_cast<char>(value.size()))
          .append(value);
    }
    if (step[0] == 'H' || step[0] == 'h') {
      bytes += frame(1, static_cast<char>(4 | end), stream, block);
    } else if (step[0] == 'D' || step[0] == 'd') {
      bytes += frame(0, end, stream, expanded(step.substr(2)));
    } else {
      bytes += step[0] == 'R' ? frame(3, 0, stream, std::string_view("\0\0\0\10", 4)) : std::string(step.substr(2));
    }
  }
  return bytes;
}

}  // namespace
}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  const std::string_view text = fuzz::text_of(data, size);
  const bool http2 = text.starts_with('2');
  const std::string bytes = http2 ? fuzz::http2_frames(text.substr(1)) : fuzz::expanded(text);
  const auto host = std::make_shared<fuzz::Host>();
  const auto session = http2 ? net::new_http2_session(*host) : net::new_http1_session(*host);
  const size_t piece = 1 + bytes.size() / (1 + size % 13);
  for (size_t at = 0; at < bytes.size() && !session->finished() && !session->broken(); at += piece) {
    session->receive(std::string_view(bytes).substr(at, piece));
    if (!session->wants_input() || at % 3 != 1) host->run(*session);
  }
  session->receive_end();
  host->run(*session);
  session->disconnect();
  return 0;
}
