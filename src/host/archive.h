#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

struct archive;
struct archive_entry;

/// Tar streams and compressed files, by libarchive. host/tar_tree.h transfers whole folders.
///
///   TarWriter tar(TarWriter::Format::kUstar, write_to_file);
///   TRY(tar.add_file("pki/ca.crt", pem));
///   TRY(tar.finish());
namespace trireme::host {

using ByteSink = std::function<Status(std::string_view bytes)>;
/// Returns the next bytes, and an empty string at the end.
using ByteSource = std::function<Result<std::string>()>;

/// Writes an uncompressed stream without padding behind its end marker. Used by one thread.
class TarWriter {
 public:
  enum class Format : uint8_t { kUstar, kPax };
  TarWriter(Format format, ByteSink sink);
  ~TarWriter();
  TarWriter(const TarWriter&) = delete;
  TarWriter& operator=(const TarWriter&) = delete;

  /// The file is root's, with mode 0600 and without a time.
  Status add_file(const std::string& name, std::string_view data);
  /// Begins a member. Zeros stand for the bytes that `write` does not deliver.
  Status begin(archive_entry* entry);
  Status write(std::string_view data);
  Status finish();

 private:
  Status check(int64_t code) const;

  const ByteSink sink_;
  Status sink_failure_;
  archive* const archive_;
};

/// A damaged stream is BadRequest. Used by one thread.
class TarReader {
 public:
  enum class Format : uint8_t {
    kTar,
    kCompressedTar,  ///< By gzip, xz or zstd, or not at all.
    kCompressedFile  ///< The same for any content, which is the only member.
  };
  TarReader(Format format, ByteSource source);
  ~TarReader();
  TarReader(const TarReader&) = delete;
  TarReader& operator=(const TarReader&) = delete;

  struct Member {
    std::string name;
    bool is_file = false;
    int64_t size = 0;
    archive_entry* entry = nullptr;  ///< Valid until the next member is read.
  };
  /// Nothing at the end of the stream.
  Result<std::optional<Member>> next();
  /// Passes the member's content in pieces, each with its offset. The holes of a sparse file are left out.
  Status read(const std::function<Status(int64_t offset, std::string_view piece)>& take);
  /// The content of a member whose size the caller has checked.
  Result<std::string> read_all(const Member& member);

 private:
  Status check(int code) const;

  const ByteSource source_;
  std::string buffer_;
  Status failure_;
  archive* const archive_;
};

/// Writes the content of a file that gzip, xz or zstd has compressed. It ends at the cut-off of this process.
Status decompress_file(const std::string& from, const std::string& to);

}  // namespace trireme::host
