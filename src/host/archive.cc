#include "host/archive.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "base/cut_off.h"
#include "base/descriptor.h"
#include "linux/file.h"
#include "linux/write_all.h"

namespace trireme::host {
namespace {

std::string archive_error(archive* stream) {
  const char* text = archive_error_string(stream);
  return text != nullptr ? text : "the archive is damaged";
}

/// libarchive warns of a name that is not ASCII, and then keeps its bytes.
bool is_success(int64_t code) { return code >= ARCHIVE_OK || code == ARCHIVE_WARN; }

}  // namespace

TarWriter::TarWriter(Format format, ByteSink sink) : sink_(std::move(sink)), archive_(archive_write_new()) {
  if (format == Format::kPax) {
    archive_write_set_format_pax(archive_);
    archive_write_set_format_option(archive_, "pax", "xattrheader", "SCHILY");  // The form that GNU tar reads.
  } else {
    archive_write_set_format_ustar(archive_);
  }
  archive_write_set_bytes_per_block(archive_, 0);
  const auto deliver = [](archive*, void* context, const void* bytes, size_t size) -> la_ssize_t {
    auto& self = *static_cast<TarWriter*>(context);
    if (self.sink_failure_.ok()) self.sink_failure_ = self.sink_({static_cast<const char*>(bytes), size});
    return self.sink_failure_.ok() ? static_cast<la_ssize_t>(size) : -1;
  };
  archive_write_open(archive_, this, nullptr, deliver, nullptr);
}

TarWriter::~TarWriter() {
  sink_failure_ = Status::internal("abandoned");  // An unfinished stream must not get an end marker.
  archive_write_free(archive_);
}

Status TarWriter::check(int64_t code) const {
  TRY(sink_failure_);
  return is_success(code) ? Status() : Status::internal(archive_error(archive_));
}

Status TarWriter::add_file(const std::string& name, std::string_view data) {
  const std::unique_ptr<archive_entry, void (*)(archive_entry*)> entry(archive_entry_new(), archive_entry_free);
  archive_entry_copy_pathname(entry.get(), name.c_str());
  archive_entry_set_mode(entry.get(), AE_IFREG | 0600);
  archive_entry_set_size(entry.get(), std::ssize(data));
  TRY(begin(entry.get()));
  return write(data);
}

Status TarWriter::begin(archive_entry* entry) { return check(archive_write_header(archive_, entry)); }

Status TarWriter::write(std::string_view data) {
  return data.empty() ? Status() : check(archive_write_data(archive_, data.data(), data.size()));
}

Status TarWriter::finish() { return check(archive_write_close(archive_)); }

TarReader::TarReader(Format format, ByteSource source) : source_(std::move(source)), archive_(archive_read_new()) {
  format == Format::kCompressedFile ? archive_read_support_format_raw(archive_)
                                    : archive_read_support_format_tar(archive_);
  if (format != Format::kTar) {
    archive_read_support_filter_gzip(archive_);
    archive_read_support_filter_xz(archive_);
    archive_read_support_filter_zstd(archive_);
  }
  const auto fetch = [](archive*, void* context, const void** bytes) -> la_ssize_t {
    auto& self = *static_cast<TarReader*>(context);
    Result<std::string> next = self.source_();
    if (!next.ok()) self.failure_ = next.status();
    self.buffer_ = std::move(next).value_or("");
    *bytes = self.buffer_.data();
    return self.failure_.ok() ? std::ssize(self.buffer_) : -1;
  };
  failure_ = check(archive_read_open(archive_, this, nullptr, fetch, nullptr));
}

TarReader::~TarReader() { archive_read_free(archive_); }

Status TarReader::check(int code) const {
  TRY(failure_);
  return is_success(code) ? Status() : Status::bad_request(archive_error(archive_));
}

Result<std::optional<TarReader::Member>> TarReader::next() {
  TRY(failure_);
  archive_entry* entry = nullptr;
  const int code = archive_read_next_header(archive_, &entry);
  TRY(check(code));
  if (code == ARCHIVE_EOF) return std::optional<Member>();
  const char* name = archive_entry_pathname(entry);
  const bool is_file = archive_entry_filetype(entry) == AE_IFREG && archive_entry_hardlink(entry) == nullptr;
  return std::optional(Member{name != nullptr ? name : "", is_file, archive_entry_size(entry), entry});
}

Status TarReader::read(const std::function<Status(int64_t offset, std::string_view piece)>& take) {
  for (;;) {
    const void* bytes = nullptr;
    size_t size = 0;
    la_int64_t offset = 0;
    const int code = archive_read_data_block(archive_, &bytes, &size, &offset);
    TRY(check(code));
    if (code == ARCHIVE_EOF) return {};
    if (size > 0) TRY(take(offset, {static_cast<const char*>(bytes), size}));
  }
}

Result<std::string> TarReader::read_all(const Member& member) {
  std::string content(static_cast<size_t>(member.size), '\0');
  TRY(read([&](int64_t offset, std::string_view piece) {
    if (offset < 0 || offset > member.size - std::ssize(piece))
      return Status::bad_request(member.name + " exceeds its size");
    piece.copy(content.data() + offset, piece.size());
    return Status();
  }));
  return content;
}

Status decompress_file(const std::string& from, const std::string& to) {
  const Descriptor input(::open(from.c_str(), O_RDONLY | O_CLOEXEC));
  if (!input.valid()) return linux::errno_status("open", from, errno);
  const Descriptor output(::open(to.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!output.valid()) return linux::errno_status("create", to, errno);
  TarReader reader(TarReader::Format::kCompressedFile, [&]() -> Result<std::string> {
    std::string piece(size_t{256} << 10, '\0');
    const ssize_t count = ::read(input.get(), piece.data(), piece.size());
    if (count < 0) return linux::errno_status("read", from, errno);
    piece.resize(static_cast<size_t>(count));
    return piece;
  });
  TRY(reader.next().status());
  return reader.read([&](int64_t, std::string_view piece) {
    return is_cut_off() ? Status::timeout("stopped while decompressing") : linux::write_all(output.get(), to, piece);
  });
}

}  // namespace trireme::host
