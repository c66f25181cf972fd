// etcd's database. The input changes a small valid one: each three bytes are a place and its new content.
#include <string>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "fuzz.h"
#include "store/etcd/database_file.h"

namespace trireme::fuzz {
namespace {

constexpr size_t kPageBytes = 512;

std::string little_endian(uint64_t number, size_t size = 8) {
  std::string bytes;
  for (size_t i = 0; i < size; ++i) bytes += static_cast<char>(number >> (8 * i));
  return bytes;
}

std::string page_head(uint64_t flags, size_t count) {
  return little_endian(0) + little_endian(flags, 2) + little_endian(count, 2) + little_endian(0, 4);
}

std::string leaf(const std::vector<std::pair<std::string, std::string>>& entries) {
  std::string elements, contents;
  for (const auto& [key, value] : entries) {
    elements += little_endian(0, 4) + little_endian(16 * entries.size() - elements.size() + contents.size(), 4) +
                little_endian(key.size(), 4) + little_endian(value.size(), 4);
    contents += key + value;
  }
  return page_head(2, entries.size()) + elements + contents;
}

std::string revision(char number) { return std::string(7, '\0') + number + '_' + little_endian(0); }

/// It has the key "a", and had the key "b".
std::string small_database() {
  std::string meta = little_endian(0xED0CDAED) + little_endian(kPageBytes) + little_endian(2) + std::string(32, '\0');
  meta = page_head(4, 0) + meta + little_endian(fnv1a_64(meta));
  const std::string buckets = leaf({{"key", little_endian(3) + little_endian(0)},
                                    {"meta", std::string(16, '\0') + leaf({{"finishedCompactRev", revision(9)}})}});
  const std::string branch = page_head(1, 1) + little_endian(0) + little_endian(4);
  const std::string keys = leaf({{revision(2), "\n\1a*\1x"}, {revision(3), "\n\1b*\1y"}, {revision(4) + 't', "\n\1b"}});
  std::string bytes;
  for (const std::string& page : {meta, meta, buckets, branch, keys})
    bytes += page + std::string(kPageBytes - page.size(), '\0');
  return bytes;
}

}  // namespace

const char* const kSeeds[] = {"", "\6\30\3", "\4\12\177\10\24\377", nullptr};

}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  std::string bytes = fuzz::small_database();
  for (size_t at = 0; at + 3 <= size; at += 3)
    bytes[(data[at] * 256U + data[at + 1]) % bytes.size()] = static_cast<char>(data[at + 2]);
  const auto state = store::parse_etcd_database(bytes);
  fuzz::require(size >= 3 || (state.ok() && state->revision == 9 && state->entries.size() == 1),
                "a valid database is read");
  return 0;
}
