#include "cluster/image_cache.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "base/wait_until.h"
#include "linux/file.h"
#include "net/digest.h"
#include "net/server.h"
#include "net/web_client.h"
#include "support/temp_folder.h"

namespace trireme::cluster {
namespace {

/// Answers as Docker Hub does: it asks for a token, and redirects to its layers.
struct Hub final : net::Handler {
  void handle(std::shared_ptr<net::Exchange> exchange) override {
    const net::Request& request = exchange->request();
    const std::string path(request.path());
    const std::lock_guard lock(mutex);
    if (path == "/token")
      return exchange->respond(200, {},
                               request.query() == "service=hub&scope=repository%3Alibrary%2Fshop%3Apull"
                                   ? R"({"token":")" + token + "\"}"
                                   : "{}");
    if (path == "/layer") {
      ++downloads;
      range = request.headers.get("Range");
      if (!range.empty() && honours_range) return exchange->respond(206, {}, layer.substr(std::stoul(range.substr(6))));
      if (!sends_half) return exchange->respond(200, {}, layer);
      exchange->start(200, {});
      exchange->write(std::make_shared<const std::string>(layer.substr(0, layer.size() / 2)));
      unfinished = exchange;
      return;
    }
    // ECR Public answers an expired token in this way.
    if (request.headers.has("Authorization") && request.headers.get("Authorization") != "Bearer " + token)
      return exchange->respond(400, {}, "");
    if (!request.headers.has("Authorization") || !path.starts_with("/v2/library/shop/"))
      return exchange->respond(401,
                               {{"WWW-Authenticate", fmt::format(R"(Bearer realm="http://{}/token",service="hub")",
                                                                 request.headers.get("Host"))}},
                               "");
    if (path.contains("/blobs/")) return exchange->respond(307, {{"Location", "/layer"}}, "");
    if (limits_pulls && request.method == "GET") return exchange->respond(429, {}, "");
    exchange->respond(
        status, {{"Content-Type", "a/b"}, {"Docker-Content-Digest", "sha256:" + net::sha256_hex(manifest)}}, manifest);
  }
  template <typename T>
  void set(T& field, T value) {
    const std::lock_guard lock(mutex);
    field = std::move(value);
  }

  std::mutex mutex;
  int status = 200;
  bool limits_pulls = false;
  bool honours_range = true;
  bool sends_half = false;
  std::shared_ptr<net::Exchange> unfinished;
  std::string range;
  std::string token = "t";
  std::string manifest = "first";
  std::string layer = std::string(8 << 20, 'x');
  std::atomic<int> downloads = 0;
};

class ImageCacheTest : public testing::Test {
 protected:
  /// The body, or the status of another answer than 200, or "broken".
  std::string get(const std::string& path, const std::string& registry = "docker.io") const {
    const auto response =
        net::fetch(fmt::format("http://127.0.0.1:{}/v2/{}?ns={}", server_->port(), path, registry), {});
    return !response.ok() ? "broken" : response->status == 200 ? response->body : std::to_string(response->status);
  }
  static std::string path_of(const std::string& layer) { return "library/shop/blobs/sha256:" + net::sha256_hex(layer); }
  std::string partial_file(const std::string& layer) const {
    return fmt::format("{}/blobs/{}.partial", folder_.path(), net::sha256_hex(layer));
  }

  const test::TempFolder folder_;
  Hub hub_;
  std::unique_ptr<net::Server> hub_server_ = net::Server::start({}, hub_).value_or(nullptr);
  const std::unique_ptr<net::Handler> cache_ =
      image_cache({folder_.path(),
                   {{"docker.io", {fmt::format("http://127.0.0.1:{}", hub_server_->port())}}},
                   /*most_bytes=*/12 << 20});
  const std::unique_ptr<net::Server> server_ = net::Server::start({.workers = 8}, *cache_).value_or(nullptr);
};

TEST_F(ImageCacheTest, DownloadsALayerOnceForConcurrentPulls) {
  const std::string layer = hub_.layer;
  std::vector<std::future<std::string>> pulls(6);
  for (auto& pull : pulls) pull = std::async(std::launch::async, [&] { return get(path_of(layer)); });
  for (auto& pull : pulls) EXPECT_TRUE(pull.get() == layer);
  EXPECT_EQ(hub_.downloads, 1);
}

TEST_F(ImageCacheTest, KeepsNoLayerThatDiffersFromItsDigest) {
  EXPECT_EQ(get(path_of("wanted")), "broken");
  hub_.set(hub_.layer, std::string("wanted"));
  EXPECT_EQ(get(path_of("wanted")), "wanted");
}

TEST_F(ImageCacheTest, StaysWithinItsSize) {
  for (const char filling : {'a', 'b'}) {
    hub_.set(hub_.layer, std::string(8 << 20, filling));
    EXPECT_EQ(get(path_of(std::string(8 << 20, filling))).size(), 8U << 20);
  }
  EXPECT_EQ(linux::list_dir(folder_.path() + "/blobs").size(), 1U);
}

TEST_F(ImageCacheTest, FollowsATagAndUsesItsLastMeaningOnlyWhenTheRegistryFails) {
  const std::string tag = "library/shop/manifests/latest";
  EXPECT_EQ(get(tag), "first");
  hub_.set(hub_.manifest, std::string("second"));
  EXPECT_EQ(get(tag), "second");
  hub_.set(hub_.status, 404);
  EXPECT_EQ(get(tag), "404");
  hub_.set(hub_.status, 429);
  EXPECT_EQ(get(tag), "404");
  hub_.set(hub_.status, 503);
  EXPECT_EQ(get(tag), "second");
  hub_server_.reset();
  EXPECT_EQ(get(tag), "second");
  EXPECT_EQ(get("library/shop/manifests/sha256:" + net::sha256_hex("first")), "first");
}

TEST_F(ImageCacheTest, NeverServesABuildThatItKnowsToBeReplaced) {
  const std::string tag = "library/shop/manifests/latest";
  EXPECT_EQ(get(tag), "first");
  hub_.set(hub_.limits_pulls, true);
  EXPECT_EQ(get(tag), "first");
  hub_.set(hub_.manifest, std::string("second"));
  EXPECT_EQ(get(tag), "404");
  hub_server_.reset();
  EXPECT_EQ(get(tag), "404");
}

TEST_F(ImageCacheTest, RenewsAnExpiredToken) {
  EXPECT_EQ(get("library/shop/manifests/1"), "first");
  hub_.set(hub_.token, std::string("next"));
  EXPECT_EQ(get("library/shop/manifests/2"), "first");
}

TEST_F(ImageCacheTest, ResumesADownloadThatBreaks) {
  hub_.set(hub_.layer, std::string("0123456789"));
  hub_.set(hub_.sends_half, true);
  auto pull = std::async(std::launch::async, [&] { return get(path_of("0123456789")); });
  ASSERT_TRUE(wait_until([&] { return linux::read_file(partial_file("0123456789")).value_or("") == "01234"; },
                         std::chrono::seconds(60)));
  std::unique_lock lock(hub_.mutex);
  std::exchange(hub_.unfinished, nullptr)->abort();
  lock.unlock();
  EXPECT_EQ(pull.get(), "0123456789");
  lock.lock();
  EXPECT_EQ(hub_.range, "bytes=5-");
}

TEST_F(ImageCacheTest, ResumesAnEarlierDownloadAlsoIfTheRegistryIgnoresRanges) {
  ASSERT_TRUE(linux::make_dirs(folder_.path() + "/blobs").ok());
  for (const std::string layer : {"abc, by range", "abc, whole"}) {
    hub_.set(hub_.layer, layer);
    hub_.set(hub_.honours_range, layer.ends_with("range"));
    ASSERT_TRUE(linux::write_file(partial_file(layer), "abc").ok());
    EXPECT_EQ(get(path_of(layer)), layer);
    const std::lock_guard lock(hub_.mutex);
    EXPECT_EQ(hub_.range, "bytes=3-");
  }
}

TEST_F(ImageCacheTest, ServesNoPrivateImageAndNoOtherRegistry) {
  EXPECT_EQ(get("private/shop/manifests/latest"), "404");
  EXPECT_EQ(get("library/shop/manifests/latest", fmt::format("127.0.0.1:{}", hub_server_->port())), "404");
  for (const char* path : {"", "a", "manifests/a", "library/shop/../shop/manifests/latest",
                           "library/shop/blobs/sha256:..", "library/shop/tags/list"})
    EXPECT_EQ(get(path), "404") << path;
}

}  // namespace
}  // namespace trireme::cluster
