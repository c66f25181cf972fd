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
  if (!path.starts_with("/v2/") || path.find_first_not_of(kCharacters) != std::string::npos ||
      path.find("/.") != std::string::npos)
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

  /// A failure is that of the last URL, which is the registry's own.
  Result<RegistryClient::Answer> ask(const Wanted& wanted, const std::string& method) {
    const auto registry =
        std::ranges::find_if(options_.registries, [&](const auto& each) { return each.first == wanted.registry; });
    if (registry == options_.registries.end()) return Status::not_found("the image cache does not serve this registry");
    Status failure;
    for (std::string base : registry->second) {
      while (base.ends_with('/')) base.pop_back();
      if ((base + "/").find("/v2/") == std::string::npos) base += "/v2";
      TRY_ASSIGN(const net::Url url, net::Url::parse(fmt::format("{}/{}/{}/{}?ns={}", base, wanted.repository,
                                                                 wanted.kind, wanted.reference, wanted.registry)));
      auto answer = client_.open(url, wanted.repository, {.method = method, .headers = {{"Accept", kManifestTypes}}},
                                 options_.stop);
      if (answer.ok()) return answer;
      failure = answer.status();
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
    const std::string tag =
        net::sha256_hex(fmt::format("{}/{}:{}", wanted.registry, wanted.repository, wanted.reference));
    const auto head = ask(wanted, "HEAD");  // Docker Hub does not count it as a pull.
    Result<std::string> hex =
        head.ok() ? Result(hex_of_digest(head->stream->headers().get("Docker-Content-Digest"))) : head.status();
    if (hex.ok() && (hex->empty() || !linux::exists(file_of("manifests", *hex)))) hex = download_manifest(wanted);
    if (hex.ok()) TRY(store("tags", tag, *hex));
    if (hex.ok() || hex.status().is(Reason::kNotFound) || !linux::exists(file_of("tags", tag))) return hex;
    return linux::read_file(file_of("tags", tag));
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
      auto answer = ask(wanted, "GET");
      if (!answer.ok()) {
        ::unlink(partial.c_str());
        return answer.status();
      }
      exchange->start(200, {{"Content-Type", "application/octet-stream"}});
      if (const Status stored = download_blob(exchange, *answer->stream, file, hex); !stored.ok()) {
        log::warning("Cannot download a layer", {{"repository", wanted.repository}, {"error", stored}});
        ::unlink(partial.c_str());
        exchange->abort();
      }
      return {};
    }
  }

  Status download_blob(const std::shared_ptr<net::Exchange>& exchange, net::ResponseStream& stream,
                       const Descriptor& file, const std::string& hex) {
    const std::string path = file_of("blobs", hex);
    if (::ftruncate(file.get(), 0) != 0) return linux::errno_status("write", path, errno);
    net::PacedWriter client(exchange, options_.stop);
    net::Sha256 digest;
    for (uint64_t size = 0;;) {
      TRY_ASSIGN(std::string piece, stream.read(options_.stop, kStalled));
      if (piece.empty()) break;
      size += piece.size();
      if (size > options_.most_bytes) return Status::unavailable("the layer is larger than the cache");
      digest.add(piece);
      TRY(linux::write_all(file.get(), path, piece));
      client.write(std::move(piece));  // Other requests need the rest, also when this one has ended.
    }
    if (digest.hex() != hex) return Status::unavailable("the layer does not match its digest");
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
      std::string piece(256 << 10, '\0');
      const ssize_t size = ::read(file.get(), piece.data(), piece.size());
      if (size < 0 || (size == 0 && is_complete)) break;
      if (size == 0) {
        is_complete = ::flock(file.get(), LOCK_SH | LOCK_NB) == 0;
        if (!is_complete && !real_clock()->sleep_for(std::chrono::milliseconds(20), client.gone())) break;
        continue;
      }
      if (!std::exchange(has_started, true)) exchange->start(200, {{"Content-Type", "application/octet-stream"}});
      piece.resize(static_cast<size_t>(size));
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
