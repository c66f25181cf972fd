#include "kubelet/node/amounts.h"

#include "base/quantity.h"

namespace trireme::kubelet {

std::optional<uint64_t> parse_amount(std::string_view text, uint64_t capacity) {
  const bool is_percentage = text.ends_with('%');
  if (is_percentage) text.remove_suffix(1);
  const auto number = Quantity::parse(text);
  if (!number.ok() || number->sign() < 0) return std::nullopt;
  if (!is_percentage) return static_cast<uint64_t>(number->value());
  if (*number > Quantity::of(100)) return std::nullopt;
  // "100%" is how upstream's users switch a threshold off.
  if (*number == Quantity::of(100)) return 0;
  return static_cast<uint64_t>(static_cast<double>(capacity) * number->to_double() / 100);
}

uint64_t amount_of(const Amounts& amounts, const std::string& name, uint64_t capacity) {
  const auto entry = amounts.find(name);
  return entry == amounts.end() ? 0 : parse_amount(entry->second, capacity).value_or(0);
}

}  // namespace trireme::kubelet
