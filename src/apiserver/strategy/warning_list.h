#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace trireme::apiserver {

/// The distinct warnings of one response, in the order found.
///
/// Clients and proxies limit the size of headers. So, as upstream, if all warnings together exceed kMaxCharacters, each
/// is cut to kMaxCharactersOfOne and the last ones are dropped. The list does not keep what it would drop.
class WarningList {
 public:
  static constexpr size_t kMaxCharacters = 4096;
  static constexpr size_t kMaxCharactersOfOne = 256;

  using value_type = std::string;
  using const_iterator = std::vector<std::string>::const_iterator;

  void add(std::string warning);
  template <typename Warnings>
  void add_all(const Warnings& warnings) {
    for (const std::string& warning : warnings) add(warning);
  }
  /// Whether further warnings are dropped. A loop that can find very many stops then.
  bool full() const { return cut_characters_ >= kMaxCharacters; }

  bool empty() const { return warnings_.empty(); }
  size_t size() const { return warnings_.size(); }
  const_iterator begin() const { return warnings_.begin(); }
  const_iterator end() const { return warnings_.end(); }
  /// The texts for the Warning headers, cut if necessary. They point into this list.
  std::vector<std::string_view> header_texts() const;

 private:
  std::vector<std::string> warnings_;
  size_t characters_ = 0;
  size_t cut_characters_ = 0;  ///< What `characters_` would be if each warning were cut.
};

}  // namespace trireme::apiserver
