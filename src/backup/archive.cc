#include "backup/archive.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/evp.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/descriptor.h"
#include "base/text.h"
#include "linux/file.h"

namespace trireme::backup {
namespace {

constexpr std::string_view kSums = "SHA256SUMS";
constexpr std::size_t kBlock = 512;
constexpr std::size_t kLargestMember = std::size_t{16} << 20;
constexpr unsigned kZlibBuffer = 256u << 10;

// The fields of a tar header (POSIX ustar): where each begins, and how many octal digits its number has.
constexpr std::size_t kMode = 100;
constexpr std::size_t kOwner = 108;
constexpr std::size_t kGroup = 116;
constexpr std::size_t kSize = 124;
constexpr std::size_t kTime = 136;
constexpr std::size_t kChecksum = 148;
constexpr std::size_t kType = 156;
constexpr std::size_t kMagic = 257;
constexpr std::size_t kNumberDigits = 11;
constexpr std::size_t kChecksumDigits = 6;
constexpr std::size_t kNameLength = 99;

unsigned header_checksum(std::string_view header) {
  unsigned sum = 0;
  for (std::size_t i = 0; i < kBlock; ++i) {
    const bool own = i >= kChecksum && i < kChecksum + 8;
    sum += own ? unsigned{' '} : static_cast<unsigned char>(header[i]);
  }
  return sum;
}

std::string tar_header(std::string_view name, std::size_t size) {
  std::string header(kBlock, '\0');
  const auto put = [&](std::size_t at, std::string_view text) { header.replace(at, text.size(), text); };
  put(0, name);
  put(kMode, "0000600");
  put(kOwner, "0000000");
  put(kGroup, "0000000");
  put(kSize, fmt::format("{:0{}o}", size, kNumberDigits));
  put(kTime, fmt::format("{:0{}o}", 0, kNumberDigits));
  put(kType, "0");
  put(kMagic, std::string_view("ustar\00000", 8));
  put(kChecksum, fmt::format("{:0{}o}", header_checksum(header), kChecksumDigits));
  header[kChecksum + kChecksumDigits + 1] = ' ';
  return header;
}

std::optional<std::size_t> octal(std::string_view text) {
  std::size_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 8);
  if (error != std::errc() || end == text.data()) return std::nullopt;
  return number;
}

/// A relative path that neither leaves the folder it is unpacked in nor upsets `sha256sum`.
bool is_member_name(std::string_view name) {
  if (name.empty() || name.size() > kNameLength) return false;
  if (!std::ranges::all_of(name, [](char c) { return c >= ' ' && c <= '~' && c != '\\'; })) return false;
  return std::ranges::none_of(split(name, '/'),
                              [](std::string_view part) { return part.empty() || part == "." || part == ".."; });
}

/// A line of `sha256sum`.
std::string sum_line(std::string_view name, std::string_view data) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  EVP_Digest(data.data(), data.size(), digest.data(), &size, EVP_sha256(), nullptr);
  std::string line;
  for (unsigned i = 0; i < size; ++i) line += fmt::format("{:02x}", digest[i]);
  return line.append("  ").append(name).append("\n");
}

std::string padding(std::size_t size) { return std::string((kBlock - size % kBlock) % kBlock, '\0'); }

Status cannot(std::string_view action, const std::string& path, int error) {
  if (error == ENOSPC || error == EDQUOT) {
    return Status::unavailable(fmt::format("can't {} {}: the disk is full", action, path));
  }
  return Status::unavailable(fmt::format("can't {} {}: {}", action, path, std::strerror(error)));
}

}  // namespace

struct ArchiveWriter::Stream {
  gzFile file = nullptr;
  int fd = -1;

  ~Stream() {
    if (file != nullptr) gzclose(file);
    if (fd >= 0) ::close(fd);
  }
};

ArchiveWriter::ArchiveWriter(std::string path)
    : path_(std::move(path)), unfinished_(path_ + kUnfinishedEnding), stream_(std::make_unique<Stream>()) {}

ArchiveWriter::~ArchiveWriter() {
  if (!stream_) return;
  const bool made = stream_->fd >= 0;
  stream_.reset();
  if (made) ::unlink(unfinished_.c_str());
}

Result<std::unique_ptr<ArchiveWriter>> ArchiveWriter::create(std::string path) {
  if (linux::is_directory(path)) return Status::bad_request(path + " is a folder: name a file in it");
  if (linux::exists(path)) {
    // A typing error must not cost another file.
    auto existing = ArchiveReader::open(path);
    if (!existing.ok() || !(*existing)->next().ok()) {
      return Status::bad_request(path + " exists and is no backup: choose another name, or delete it");
    }
  }
  std::unique_ptr<ArchiveWriter> writer(new ArchiveWriter(std::move(path)));
  Stream& stream = *writer->stream_;
  ::unlink(writer->unfinished_.c_str());
  stream.fd = ::open(writer->unfinished_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (stream.fd < 0) return cannot("write", writer->unfinished_, errno);
  // Level 1: the strongest level takes ten times as long for a sixth less.
  stream.file = gzdopen(::dup(stream.fd), "wb1");
  if (stream.file == nullptr) return Status::unavailable("out of memory");
  gzbuffer(stream.file, kZlibBuffer);
  return writer;
}

Status ArchiveWriter::write(std::string_view data) {
  if (data.empty()) return {};
  errno = 0;
  if (gzwrite(stream_->file, data.data(), static_cast<unsigned>(data.size())) > 0) return {};
  return cannot("write", unfinished_, errno);
}

Status ArchiveWriter::add(std::string_view name, std::string_view data) {
  if (!is_member_name(name) || data.size() > kLargestMember) {
    return Status::internal(fmt::format("{} ({} bytes) does not fit into a backup", name, data.size()));
  }
  if (name != kSums) sums_ += sum_line(name, data);
  TRY(write(tar_header(name, data.size())));
  TRY(write(data));
  return write(padding(data.size()));
}

Status ArchiveWriter::finish() {
  TRY(add(kSums, sums_));
  TRY(write(std::string(2 * kBlock, '\0')));
  errno = 0;
  if (gzclose(std::exchange(stream_->file, nullptr)) != Z_OK) return cannot("write", unfinished_, errno);
  if (::fsync(stream_->fd) != 0) return cannot("write", unfinished_, errno);
  if (::rename(unfinished_.c_str(), path_.c_str()) != 0) return cannot("write", path_, errno);
  stream_.reset();
  std::string folder = std::filesystem::path(path_).parent_path().string();
  const Descriptor fd(::open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd.valid()) return cannot("open", folder, errno);
  const bool synced = ::fsync(fd.get()) == 0;
  const int error = errno;
  return synced ? Status() : cannot("write", folder, error);
}

struct ArchiveReader::Stream {
  gzFile file = nullptr;
  ~Stream() {
    if (file != nullptr) gzclose(file);
  }
};

ArchiveReader::ArchiveReader(std::string path) : path_(std::move(path)), stream_(std::make_unique<Stream>()) {}
ArchiveReader::~ArchiveReader() = default;

Result<std::unique_ptr<ArchiveReader>> ArchiveReader::open(std::string path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0 && errno == ENOENT) return Status::not_found("there is no file " + path);
  if (fd < 0) return cannot("read", path, errno);
  std::unique_ptr<ArchiveReader> reader(new ArchiveReader(std::move(path)));
  struct stat info = {};
  if (::fstat(fd, &info) != 0 || !S_ISREG(info.st_mode)) {
    ::close(fd);
    return Status::bad_request(reader->path_ + " is no file");
  }
  reader->stream_->file = gzdopen(fd, "rb");
  if (reader->stream_->file == nullptr) {
    ::close(fd);
    return Status::unavailable("out of memory");
  }
  gzbuffer(reader->stream_->file, kZlibBuffer);
  return reader;
}

Status ArchiveReader::damaged(std::string_view what) const {
  return Status::bad_request(fmt::format("{} is damaged: {}. Copy it here again, or use an older backup", path_, what));
}

Status ArchiveReader::read(std::string& data, std::size_t size) {
  data.resize(size);
  std::size_t have = 0;
  while (have < size) {
    errno = 0;
    const int got = gzread(stream_->file, data.data() + have, static_cast<unsigned>(size - have));
    if (got < 0) {
      int code = Z_OK;
      gzerror(stream_->file, &code);
      if (code == Z_ERRNO) return cannot("read", path_, errno);
      if (code == Z_BUF_ERROR) return damaged("its end is missing");
      return damaged("its compression is broken");
    }
    if (gzdirect(stream_->file) != 0) return Status::bad_request(path_ + " is no backup of Trireme");
    if (got == 0) return damaged("its end is missing");
    have += static_cast<std::size_t>(got);
  }
  return {};
}

Result<std::optional<ArchiveMember>> ArchiveReader::next() {
  if (over_) return std::optional<ArchiveMember>();
  std::string header;
  TRY(read(header, kBlock));
  const bool first = sums_.empty();
  const auto checksum = octal(std::string_view(header).substr(kChecksum, kChecksumDigits));
  const auto size = octal(std::string_view(header).substr(kSize, kNumberDigits));
  ArchiveMember member;
  member.name = header.substr(0, std::min(header.find('\0'), kNameLength));
  if (!checksum || *checksum != header_checksum(header) || !size || header[kType] != '0' ||
      !is_member_name(member.name)) {
    if (first) return Status::bad_request(path_ + " is no backup of Trireme");
    return damaged("what follows " + sums_.substr(sums_.rfind(' ') + 1, sums_.size() - sums_.rfind(' ') - 2) +
                   " can't be read");
  }
  if (*size > kLargestMember) return damaged(member.name + " is larger than any part of a backup");
  TRY(read(member.data, *size));
  std::string rest;
  TRY(read(rest, padding(*size).size()));
  if (member.name != kSums) {
    sums_ += sum_line(member.name, member.data);
    return std::optional<ArchiveMember>(std::move(member));
  }
  if (member.data != sums_) return damaged("its parts don't agree with their checksums");
  // The end of the compressed stream has a checksum of its own, over everything.
  TRY(read(rest, 2 * kBlock));
  char beyond = 0;
  int code = Z_OK;
  const int more = gzread(stream_->file, &beyond, 1);
  gzerror(stream_->file, &code);
  if (more > 0) return damaged("something follows its end");
  if (code != Z_OK) return damaged(code == Z_BUF_ERROR ? "its end is missing" : "its compression is broken");
  over_ = true;
  return std::optional<ArchiveMember>();
}

}  // namespace trireme::backup
