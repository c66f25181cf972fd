#include "cluster/image_cache.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>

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
      return exchange->respond(
          200, {},
          request.query() == "service=hub&scope=repository%3Alibrary%2Fshop%3Apull" ? R"({"token":"t"})" : "{}");
    if (path == "/layer") {
      ++downloads;
      return exchange->respond(200, {}, layer);
    }
    if (request.headers.get("Authorization") != "Bearer t" || !path.starts_with("/v2/library/shop/"))
      return exchange->respond(401,
                               {{"WWW-Authenticate", fmt::format(R"(Bearer realm="http://{}/token",service="hub")",
                                                                 request.headers.get("Host"))}},
                               "");
    if (path.find("/blobs/") != std::string::npos) return exchange->respond(307, {{"Location", "/layer"}}, "");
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
  EXPECT_EQ(get(tag), "second");
  hub_server_.reset();
  EXPECT_EQ(get(tag), "second");
  EXPECT_EQ(get("library/shop/manifests/sha256:" + net::sha256_hex("first")), "first");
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
