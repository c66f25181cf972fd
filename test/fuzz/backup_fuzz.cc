// A backup's container and its entries. The input overwrites a part of a whole archive, before its compression, because
// random bytes would not get past the first checksum.
#include <sys/mman.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <filesystem>
#include <string>

#include "backup/archive.h"
#include "backup/backup.h"
#include "backup/entries_codec.h"
#include "fuzz.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {"\1\1../name", "\1\17400000000777", "\2\1{\"format\":1}", "\3\1\3key\5value", nullptr};

namespace {

constexpr size_t kTarBlock = 512;

std::string whole_tar() {
  const std::string path = std::filesystem::temp_directory_path() / ("fuzz-backup-" + std::to_string(::getpid()));
  const auto writer = *backup::ArchiveWriter::create(path);
  require(writer->add("backup.json", R"({"format":1})").ok() && writer->add("state/1", "entries").ok() &&
              writer->finish().ok(),
          "an archive can be written");
  std::string tar(64 * 1024, '\0');
  gzFile file = ::gzopen(path.c_str(), "rb");
  tar.resize(static_cast<size_t>(::gzread(file, tar.data(), static_cast<unsigned>(tar.size()))));
  ::gzclose(file);
  std::filesystem::remove(path);
  return tar;
}

/// Sets the checksum of a tar header (POSIX ustar).
void seal_header(char* header) {
  std::fill_n(header + 148, 8, ' ');
  unsigned sum = 0;
  for (size_t i = 0; i < kTarBlock; ++i) sum += static_cast<unsigned char>(header[i]);
  std::snprintf(header + 148, 7, "%06o", sum & 0777777);
}

}  // namespace
}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  (void)backup::parse_entries(fuzz::text_of(data, size));
  if (size < 2) return 0;
  static const std::string kWhole = fuzz::whole_tar();
  std::string tar = kWhole;
  const size_t block = (data[0] + 7U) % 8;
  const size_t at = std::min(block * fuzz::kTarBlock + data[1], tar.size());
  tar.replace(at, size - 2, fuzz::text_of(data + 2, size - 2));
  if (block % 2 == 0 && (block + 1) * fuzz::kTarBlock <= tar.size()) fuzz::seal_header(&tar[block * fuzz::kTarBlock]);

  const int memory = ::memfd_create("backup", 0);
  gzFile file = ::gzdopen(::dup(memory), "wb0");
  ::gzwrite(file, tar.data(), static_cast<unsigned>(tar.size()));
  ::gzclose(file);
  const std::string path = "/proc/self/fd/" + std::to_string(memory);
  (void)backup::read_backup(path);
  if (const auto reader = backup::ArchiveReader::open(path); reader.ok()) {
    for (auto member = (*reader)->next(); member.ok() && *member;) member = (*reader)->next();
  }
  ::close(memory);
  return 0;
}
