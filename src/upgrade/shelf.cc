#include "upgrade/shelf.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "api/local_path.h"
#include "base/descriptor.h"
#include "controlplane/routes.h"
#include "linux/file.h"
#include "linux/write_all.h"
#include "net/query.h"
#include "upgrade/release.h"

namespace trireme::upgrade {
namespace {

constexpr size_t kPieceBytes = 1 << 20;
constexpr size_t kMostFiles = 8;

/// Empty at the end of the file.
Result<std::string> read_piece(const std::string& path, size_t offset) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return linux::errno_status("open", path, errno);
  std::string piece(kPieceBytes, '\0');
  const ssize_t count = ::pread(file.get(), piece.data(), piece.size(), static_cast<off_t>(offset));
  if (count < 0) return linux::errno_status("read", path, errno);
  piece.resize(static_cast<size_t>(count));
  return piece;
}

Status write_piece(const config::DataFolder& folder, const std::string& name, size_t offset, std::string_view piece) {
  const std::string shelf = shelf_folder(folder);
  const std::string path = fmt::format("{}/{}", shelf, name);
  if (offset + piece.size() > kLargestRelease || (!linux::exists(path) && linux::list_dir(shelf).size() >= kMostFiles))
    return {Reason::kRequestEntityTooLarge, fmt::format("a release has at most {} files of 1 GiB", kMostFiles)};
  TRY(linux::make_dirs(shelf, 0700));
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | (offset == 0 ? O_TRUNC : 0), 0600));
  if (!file.valid() || ::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0)
    return linux::errno_status("open", path, errno);
  return linux::write_all(file.get(), path, piece);
}

std::string piece_target(const std::string& name, size_t offset) {
  return fmt::format("{}/{}?offset={}", kShelfPath, net::percent_encode(name), offset);
}

}  // namespace

std::string shelf_folder(const config::DataFolder& folder) { return folder.upgrade_folder() + "/files"; }

Result<std::string> answer_shelf(const config::DataFolder& folder, const apiserver::Call& call) {
  const net::Request& request = call.exchange->request();
  if (request.method != "GET" || !call.user.in_group("system:nodes"))
    TRY(controlplane::check_is_master(call.user, "use the files of an upgrade"));
  if (request.method == "DELETE") {
    TRY(linux::remove_tree(shelf_folder(folder)));
    return std::string();
  }
  const std::string_view path = request.path();
  TRY_ASSIGN(const std::string name, net::percent_decode(path.substr(std::min(path.size(), kShelfPath.size() + 1))));
  TRY_ASSIGN(const std::optional<int64_t> offset, net::Query(request.query()).number("offset"));
  if (!api::is_plain_name(name) || offset.value_or(0) < 0)
    return Status::bad_request("name a file, and an offset in it");
  const auto at = static_cast<size_t>(offset.value_or(0));
  if (request.method == "GET") return read_piece(fmt::format("{}/{}", shelf_folder(folder), name), at);
  if (request.method != "PUT") return Status(Reason::kMethodNotAllowed, "files are read by GET and written by PUT");
  TRY(write_piece(folder, name, at, request.body));
  return std::string();
}

Status upload(net::Transport& server, const std::string& path) {
  const std::string name = std::filesystem::path(path).filename();
  for (size_t offset = 0;; offset += kPieceBytes) {
    TRY_ASSIGN(std::string piece, read_piece(path, offset));
    const bool is_last = piece.size() < kPieceBytes;
    TRY(controlplane::call_route(server, "PUT", piece_target(name, offset), std::move(piece)).status());
    if (is_last) return {};
  }
}

Status download(net::Transport& server, const std::string& name, const config::DataFolder& folder,
                const std::stop_token& stop) {
  for (size_t offset = 0;; offset += kPieceBytes) {
    TRY_ASSIGN(const std::string piece, controlplane::call_route(server, "GET", piece_target(name, offset), {}, stop));
    TRY(write_piece(folder, name, offset, piece));
    if (piece.size() < kPieceBytes) return {};
  }
}

Status clear_shelf(net::Transport& server) {
  return controlplane::call_route(server, "DELETE", std::string(kShelfPath)).status();
}

}  // namespace trireme::upgrade
