#include "apiserver/strategy/warning_list.h"

#include <algorithm>

#include "base/text.h"

namespace trireme::apiserver {
namespace {

std::string_view first_characters(std::string_view text, size_t limit) {
  size_t end = 0;
  for (size_t count = 0; end < text.size(); ++end) {
    if (starts_character(text[end]) && count++ == limit) break;
  }
  return text.substr(0, end);
}

}  // namespace

void WarningList::add(std::string warning) {
  if (full() || std::ranges::find(warnings_, warning) != warnings_.end()) return;
  const size_t characters = count_characters(warning);
  characters_ += characters;
  cut_characters_ += std::min(characters, kMaxCharactersOfOne);
  warnings_.push_back(std::move(warning));
}

std::vector<std::string_view> WarningList::header_texts() const {
  std::vector<std::string_view> texts(warnings_.begin(), warnings_.end());
  if (characters_ <= kMaxCharacters) return texts;
  for (std::string_view& text : texts) text = first_characters(text, kMaxCharactersOfOne);
  return texts;
}

}  // namespace trireme::apiserver
