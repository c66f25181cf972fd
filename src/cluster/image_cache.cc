#include "cluster/image_cache.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>

#include "base/descriptor.h"
#include "base/log.h"
#include "cluster/registry_client.h"
#include "linux/file.h"
#include "linux/write_all.h"
#include "net/digest.h"
#include "net/paced_writer.h"
#include "net/query.h"

namespace trireme::cluster {
namespace {

constexpr std::string_view kDigestPrefix = "sha256:";
constexpr size_t kLargestManifest = 4 << 20;
constexpr Duration kStalled = std::chrono::seconds(60);
constexpr Duration kRegistryTimeout = std::chrono::seconds(20);
constexpr Duration kCachedTagTimeout = std::chrono::seconds(5);
constexpr const char* kManifestTypes =
    "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json";

/// Empty unless `digest` is a SHA-256.
std::string hex_of_digest(std::string_view digest) {
  if (!digest.starts_with(kDigestPrefix)) return {};
  digest.remove_prefix(kDigestPrefix.size());
  return std::string(digest.size() == 64 && digest.find_first_not_of("0123456789abcdef") == std::string::npos ? digest
                                                                                                              : "");
}

/// What a request names: /v2/REPOSITORY/KIND/REFERENCE?ns=REGISTRY.
struct Wanted {
  std::string registry;
  std::string repository;
  std::string kind;
  std::string reference;
};

std::optional<Wanted> parse_wanted(const net::Request& request) {
  constexpr std::string_view kCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:";
  const std::string path(request.path());
  const size_t last = path.rfind('/');
  if (!path.starts_with("/v2/") || path.find_first_not_of(kCharacters) != std::string::npos || path.contains("/."))
    return std::nullopt;
  const size_t before = path.rfind('/', last - 1);
  if (before < 5) return std::nullopt;
  return Wanted{net::Query(request.query()).get("ns"), path.substr(4, before - 4),
                path.substr(before + 1, last - before - 1), path.substr(last + 1)};
}

bool is_same_file(const Descriptor& file, const std::string& path) {
  struct stat opened {};
  struct stat named {};
  return ::fstat(file.get(), &opened) == 0 && ::stat(path.c_str(), &named) == 0 && opened.st_ino == named.st_ino;
}

/// Whether containerd would get no answer either. It may have a login, or a CA that only the nodes have mounted.
bool is_out_of_reach(const Status& failure) {
  return !failure.is(Reason::kNotFound) && !failure.is(Reason::kTooManyRequests) &&
         !failure.message().contains("certificate");
}

/// A layer on its way to the partial file and to the client that has asked first.
struct LayerDownload {
  const Descriptor& file;
  net::PacedWriter client;
  net::Sha256 digest = {};
  uint64_t size = 0;

  /// Other requests need the rest of the layer, so the end of this client is no failure.
  void pass_on(std::string piece) {
    size += piece.size();
    digest.add(piece);
    client.write(std::move(piece));
  }
};

/// Empty at the end of the file, and after a failure.
std::string read_piece(const Descriptor& file) {
  std::string piece(256 << 10, '\0');
  piece.resize(static_cast<size_t>(std::max<ssize_t>(::read(file.get(), piece.data(), piece.size()), 0)));
  return piece;
}

class ImageCache final : public net::Handler {
 public:
  explicit ImageCache(ImageCacheOptions options) : options_(std::move(options)) {}

  void handle(std::shared_ptr<net::Exchange> exchange) override {
    const std::string& method = exchange->request().method;
    const std::optional<Wanted> wanted = parse_wanted(exchange->request());
    Status served = Status::not_found("the image cache has no such path");
    if (wanted && wanted->kind == "manifests" && (method == "GET" || method == "HEAD"))
      served = serve_manifest(*exchange, *wanted);
    if (wanted && wanted->kind == "blobs" && method == "GET") served = serve_blob(exchange, *wanted);
    if (served.ok()) return;
    if (!served.is(Reason::kNotFound))
      log::warning("The image cache cannot serve a request", {{"path", exchange->request().target}, {"error", served}});
    exchange->respond(404, {{"Content-Type", "text/plain"}},
                      served.message() + "\n");  // Then containerd asks the next host.
  }

 private:
  std::string file_of(std::string_view kind, std::string_view name) const {
    return fmt::format("{}/{}/{}", options_.folder, kind, name);
  }

  Status store(std::string_view kind, std::string_view name, std::string_view content) const {
    TRY(linux::make_dirs(file_of(kind, ""), 0700));
    return linux::update_file(file_of(kind, name), content);
  }

  /// A failure is that of the last URL, which is the registry's own, or else a mirror's rate limit.
  Result<RegistryClient::Answer> ask(const Wanted& wanted, const std::string& method, uint64_t offset = 0,
                                     Duration timeout = kRegistryTimeout) {
    const auto registry =
        std::ranges::find_if(options_.registries, [&](const auto& each) { return each.first == wanted.registry; });
    if (registry == options_.registries.end()) return Status::not_found("the image cache does not serve this registry");
    net::Request request{.method = method, .headers = {{"Accept", kManifestTypes}}};
    if (offset > 0) request.headers.set("Range", fmt::format("bytes={}-", offset));
    Status failure;
    for (std::string base : registry->second) {
      while (base.ends_with('/')) base.pop_back();
      if (!(base + "/").contains("/v2/")) base += "/v2";
      TRY_ASSIGN(const net::Url url, net::Url::parse(fmt::format("{}/{}/{}/{}?ns={}", base, wanted.repository,
                                                                 wanted.kind, wanted.reference, wanted.registry)));
      auto answer = client_.open(url, wanted.repository, request, timeout, options_.stop);
      if (answer.ok()) return answer;
      if (!failure.is(Reason::kTooManyRequests)) failure = answer.status();
    }
    return failure;
  }

  /// Returns its digest. The file has the media type, a line end, and the manifest.
  Result<std::string> download_manifest(const Wanted& wanted) {
    TRY_ASSIGN(const RegistryClient::Answer answer, ask(wanted, "GET"));
    std::string body;
    for (size_t before = 1; body.size() != before;) {
      before = body.size();
      TRY_ASSIGN(const std::string piece, answer.stream->read(options_.stop, kStalled));
      body += piece;
      if (body.size() > kLargestManifest) return Status::unavailable("the manifest is larger than 4 MiB");
    }
    std::string hex = net::sha256_hex(body);
    TRY(store("manifests", hex, fmt::format("{}\n{}", answer.stream->headers().get("Content-Type"), body)));
    return hex;
  }

  Result<std::string> resolve_tag(const Wanted& wanted) {
    const std::string image = fmt::format("{}/{}:{}", wanted.registry, wanted.repository, wanted.reference);
    const std::string tag = net::sha256_hex(image);
    Result<std::string> last = linux::read_file(file_of("tags", tag));
    // Docker Hub does not count a HEAD as a pull.
    const auto head = ask(wanted, "HEAD", 0, last.ok() ? kCachedTagTimeout : kRegistryTimeout);
    if (!head.ok()) {
      if (!last.ok() || !is_out_of_reach(head.status())) return head.status();
      log::warning("The registry is out of reach, so the image cache serves the last known build",
                   {{"image", image}, {"error", head.status()}});
      return last;
    }
    std::string hex = hex_of_digest(head->stream->headers().get("Docker-Content-Digest"));
    if (hex.empty() || !linux::exists(file_of("manifests", hex))) {
      TRY(linux::remove_tree(file_of("tags", tag)));  // A replaced build is not served offline either.
      TRY_ASSIGN(hex, download_manifest(wanted));
    }
    TRY(store("tags", tag, hex));
    return hex;
  }

  Status serve_manifest(net::Exchange& exchange, const Wanted& wanted) {
    std::string hex = hex_of_digest(wanted.reference);
    if (hex.empty()) {
      TRY_ASSIGN(hex, resolve_tag(wanted));
    } else if (!linux::exists(file_of("manifests", hex))) {
      TRY(download_manifest(wanted).status());
    }
    TRY_ASSIGN(const std::string stored, linux::read_file(file_of("manifests", hex)));
    const size_t end = stored.find('\n');
    exchange.respond(
        200, {{"Content-Type", stored.substr(0, end)}, {"Docker-Content-Digest", std::string(kDigestPrefix) + hex}},
        stored.substr(end + 1));
    return {};
  }

  /// The request that gets the lock of the partial file downloads it, and the others follow the file as it grows.
  Status serve_blob(const std::shared_ptr<net::Exchange>& exchange, const Wanted& wanted) {
    const std::string hex = hex_of_digest(wanted.reference);
    if (hex.empty()) return Status::not_found("the image cache knows only SHA-256");
    TRY(linux::make_dirs(file_of("blobs", ""), 0700));
    const std::string path = file_of("blobs", hex);
    const std::string partial = path + ".partial";
    while (true) {
      if (const Descriptor whole(::open(path.c_str(), O_RDONLY | O_CLOEXEC)); whole.valid())
        return send_file(exchange, whole, path);
      const Descriptor file(::open(partial.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
      if (!file.valid()) return linux::errno_status("create", partial, errno);
      if (::flock(file.get(), LOCK_EX | LOCK_NB) != 0) return send_file(exchange, file, path);
      if (!is_same_file(file, partial)) continue;
      if (linux::exists(path)) {
        ::unlink(partial.c_str());
        continue;
      }
      struct stat kept {};
      ::fstat(file.get(), &kept);
      auto answer = ask(wanted, "GET", static_cast<uint64_t>(kept.st_size));
      if (!answer.ok()) {
        if (kept.st_size == 0 || answer.status().is(Reason::kNotFound)) ::unlink(partial.c_str());
        return answer.status();
      }
      exchange->start(200, {{"Content-Type", "application/octet-stream"}});
      if (const Status stored = download_blob(exchange, wanted, *std::move(answer), file); !stored.ok()) {
        log::warning("Cannot download a layer", {{"repository", wanted.repository}, {"error", stored}});
        // After a broken connection the partial file stays, and the next request resumes it.
        if (!stored.is(Reason::kServiceUnavailable) && !stored.is(Reason::kTimeout)) ::unlink(partial.c_str());
        exchange->abort();
      }
      return {};
    }
  }

  /// A registry that ignores `Range` sends the whole layer again.
  Status append_body(net::ResponseStream& stream, LayerDownload& layer) const {
    for (uint64_t repeated = stream.status() == 206 ? 0 : layer.size;;) {
      TRY_ASSIGN(std::string piece, stream.read(options_.stop, kStalled));
      if (piece.empty()) return {};
      const size_t skipped = std::min<uint64_t>(repeated, piece.size());
      repeated -= skipped;
      if (piece.erase(0, skipped).empty()) continue;
      if (layer.size + piece.size() > options_.most_bytes)
        return Status::internal("the layer is larger than the cache");
      TRY(linux::write_all(layer.file.get(), options_.folder, piece));
      layer.pass_on(std::move(piece));
    }
  }

  /// `answer` continues what `file` has. A broken download is resumed as long as each attempt brings new bytes.
  Status download_blob(const std::shared_ptr<net::Exchange>& exchange, const Wanted& wanted,
                       RegistryClient::Answer answer, const Descriptor& file) {
    const std::string hex = hex_of_digest(wanted.reference);
    const std::string path = file_of("blobs", hex);
    LayerDownload layer{file, net::PacedWriter(exchange, options_.stop)};
    for (std::string piece = read_piece(file); !piece.empty(); piece = read_piece(file)) layer.pass_on(piece);
    while (true) {
      const uint64_t before = layer.size;
      Status appended = append_body(*answer.stream, layer);
      if (appended.ok()) break;
      if (layer.size == before || appended.is(Reason::kInternalError)) return appended;
      answer.stream.reset();
      TRY_ASSIGN(answer, ask(wanted, "GET", layer.size));
    }
    if (layer.digest.hex() != hex) return Status::internal("the layer does not match its digest");
    if (::fdatasync(file.get()) != 0 || ::rename((path + ".partial").c_str(), path.c_str()) != 0)
      return linux::errno_status("write", path, errno);
    delete_least_used();
    exchange->finish();
    return {};
  }

  /// `file` is `path`, or becomes that when the download that has locked it succeeds.
  Status send_file(const std::shared_ptr<net::Exchange>& exchange, const Descriptor& file,
                   const std::string& path) const {
    ::futimens(file.get(), nullptr);
    net::PacedWriter client(exchange, options_.stop);
    bool has_started = false;
    for (bool is_complete = false;;) {
      std::string piece = read_piece(file);
      if (piece.empty()) {
        if (is_complete) break;
        is_complete = ::flock(file.get(), LOCK_SH | LOCK_NB) == 0;
        if (!is_complete && !real_clock()->sleep_for(std::chrono::milliseconds(20), client.gone())) break;
        continue;
      }
      if (!std::exchange(has_started, true)) exchange->start(200, {{"Content-Type", "application/octet-stream"}});
      if (!client.write(std::move(piece))) break;
    }
    if (!has_started) return Status::not_found("another request could not download the layer");
    is_same_file(file, path) && !client.gone().stop_requested() ? exchange->finish() : exchange->abort();
    return {};
  }

  void delete_least_used() const {
    std::vector<std::tuple<time_t, uint64_t, std::string>> blobs;
    for (const std::string& name : linux::list_dir(file_of("blobs", ""))) {
      struct stat info {};
      if (::stat(file_of("blobs", name).c_str(), &info) == 0) blobs.emplace_back(info.st_mtime, info.st_size, name);
    }
    std::ranges::sort(blobs, std::greater());
    uint64_t total = 0;
    for (const auto& [used, size, name] : blobs) {
      total += size;
      if (total > options_.most_bytes) ::unlink(file_of("blobs", name).c_str());
    }
  }

  const ImageCacheOptions options_;
  RegistryClient client_;
};

}  // namespace

std::unique_ptr<net::Handler> image_cache(ImageCacheOptions options) {
  return std::make_unique<ImageCache>(std::move(options));
}

}  // namespace trireme::cluster
