#pragma once

#include <string>
#include <string_view>

namespace trireme::history {

/// What changed between two texts, line by line, as `diff -u` shows it but without the lines that name files: "-" for
/// lines that are gone, "+" for new ones, three unchanged lines around them, and "@@" between parts that are far from
/// each other. Empty when the texts are equal. Texts that differ in thousands of lines are shown as one change.
std::string text_diff(std::string_view before, std::string_view after);

}  // namespace trireme::history
