#include "base/flags.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>

#include "base/duration.h"
#include "base/text.h"

namespace trireme {
namespace {

template <typename Number>
Status parse_number(std::string_view text, Number* value, std::string_view what = "a whole number") {
  Number parsed{};
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), parsed);
  if (error != std::errc() || end != text.data() + text.size()) {
    return Status::bad_request(fmt::format("\"{}\" is not {}", text, what));
  }
  *value = parsed;
  return {};
}

/// `same_name("etcd_servers", "etcd-servers")`
bool same_name(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](char x, char y) { return (x == '_' ? '-' : x) == (y == '_' ? '-' : y); });
}

/// How many letters must be added, removed or replaced to make `b` of `a`.
size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = std::exchange(row[0], i);
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({replaced, row[j] + 1, row[j - 1] + 1});
    }
  }
  return row[b.size()];
}

}  // namespace

FlagSet::Flag& FlagSet::insert(Flag flag) {
  flag.section = section_;
  flags_.push_back(std::move(flag));
  return flags_.back();
}

FlagSet::Flag& FlagSet::add(std::string name, std::string* value, std::string help) {
  return insert({.name = std::move(name),
                 .help = std::move(help),
                 .default_text = *value,
                 .set =
                     [value](std::string_view text) {
                       *value = text;
                       return Status();
                     },
                 .value = [value] { return std::vector{*value}; }});
}

FlagSet::Flag& FlagSet::add(std::string name, bool* value, std::string help) {
  const auto set = [value](std::string_view text) {
    const bool yes = text == "true" || text == "1" || text == "t";
    if (!yes && text != "false" && text != "0" && text != "f") {
      return Status::bad_request(fmt::format("\"{}\" is neither true nor false", text));
    }
    *value = yes;
    return Status();
  };
  return insert({.name = std::move(name),
                 .help = std::move(help),
                 .default_text = *value ? "true" : "",
                 .type = Type::kBool,
                 .set = set,
                 .value = [value] { return std::vector<std::string>{*value ? "true" : "false"}; }});
}

namespace {

template <typename Number>
FlagSet::Flag number_flag(std::string name, Number* value, std::string help, std::string_view what) {
  return {.name = std::move(name),
          .help = std::move(help),
          .default_text = fmt::to_string(*value),
          .type = FlagSet::Type::kNumber,
          .set = [value, what](std::string_view text) { return parse_number(text, value, what); },
          .value = [value] { return std::vector{fmt::to_string(*value)}; }};
}

}  // namespace

FlagSet::Flag& FlagSet::add(std::string name, int* value, std::string help) {
  return insert(number_flag(std::move(name), value, std::move(help), "a whole number"));
}

FlagSet::Flag& FlagSet::add(std::string name, int64_t* value, std::string help) {
  return insert(number_flag(std::move(name), value, std::move(help), "a whole number"));
}

FlagSet::Flag& FlagSet::add(std::string name, double* value, std::string help) {
  return insert(number_flag(std::move(name), value, std::move(help), "a number"));
}

FlagSet::Flag& FlagSet::add(std::string name, Duration* value, std::string help) {
  const auto set = [value](std::string_view text) {
    auto parsed = parse_duration(text);
    if (!parsed.ok()) return parsed.status();
    *value = *parsed;
    return Status();
  };
  return insert({.name = std::move(name),
                 .help = std::move(help),
                 .default_text = format_duration(*value),
                 .type = Type::kDuration,
                 .set = set,
                 .value = [value] { return std::vector{format_duration(*value)}; }});
}

FlagSet::Flag& FlagSet::add(std::string name, std::vector<std::string>* value, std::string help) {
  const auto is_old = std::make_shared<bool>(true);
  const auto set = [value, is_old](std::string_view text) {
    if (std::exchange(*is_old, false)) value->clear();
    for (const std::string_view part : split_list(text)) value->emplace_back(part);
    return Status();
  };
  return insert({.name = std::move(name),
                 .help = std::move(help),
                 .default_text = join_texts(*value, ","),
                 .type = Type::kList,
                 .set = set,
                 .value = [value] { return *value; },
                 .begin_source = [is_old] { *is_old = true; }});
}

FlagSet::Flag& FlagSet::add_unsplit(std::string name, std::vector<std::string>* values, std::string help) {
  Flag& flag = add(std::move(name), values, std::move(help));
  flag.set = [values, begin = flag.set](std::string_view text) {
    TRY(begin(""));  // Drops what an earlier source has set.
    values->emplace_back(text);
    return Status();
  };
  return flag;
}

FlagSet::Flag& FlagSet::add_choice(std::string name, std::string* value, std::vector<std::string> choices,
                                   std::string help) {
  Flag& flag = add(std::move(name), value, std::move(help));
  flag.choices = choices;
  flag.set = [value, choices = std::move(choices)](std::string_view text) {
    if (std::ranges::count(choices, text) == 0)
      return Status::bad_request(fmt::format("\"{}\" is not {}", text, join_texts(choices, " or ")));
    *value = text;
    return Status();
  };
  return flag;
}

void FlagSet::add_ignored(std::string name) {
  insert({.name = std::move(name), .hidden = true, .set = [](std::string_view) { return Status(); }});
}

FlagSet::Flag& FlagSet::add_without_effect(std::string name, std::string why) {
  std::string note = fmt::format("--{} has no effect here: {}", name, why);
  return insert(
      {.name = std::move(name), .hidden = true, .set = [notes = notes_, note = std::move(note)](std::string_view) {
         if (std::ranges::find(*notes, note) == notes->end()) notes->push_back(note);
         return Status();
       }});
}

FlagSet::Flag& FlagSet::add_refused(std::string name, std::string why) {
  return insert({.name = std::move(name), .hidden = true, .set = [why = std::move(why)](std::string_view) {
                   return Status::bad_request(why);
                 }});
}

const FlagSet::Flag* FlagSet::find(std::string_view name) const {
  for (const Flag& flag : flags_) {
    const auto is_it = [&](const std::string& alias) { return same_name(alias, name); };
    if (is_it(flag.name) || std::ranges::any_of(flag.aliases, is_it)) return &flag;
  }
  return nullptr;
}

bool FlagSet::has(std::string_view name) const { return find(name) != nullptr; }

std::string FlagSet::hint(std::string_view name) const {
  constexpr size_t kMostEdits = 3;
  const Flag* nearest = nullptr;
  size_t least = std::min(kMostEdits, name.size() / 2) + 1;
  for (const Flag& flag : flags_) {
    if (flag.hidden) continue;
    const size_t distance = edit_distance(flag.name, name);
    if (distance < least) {
      least = distance;
      nearest = &flag;
    }
  }
  return nearest == nullptr ? "" : fmt::format(", did you mean --{}?", nearest->name);
}

Status FlagSet::set(std::string_view name, const std::vector<std::string>& values) {
  const Flag* flag = find(name);
  if (flag == nullptr) return Status::bad_request(fmt::format("unknown option \"{}\"{}", name, hint(name)));
  if (flag->type != Type::kList && values.size() != 1) {
    return Status::bad_request(fmt::format("{}: one value, not a list", flag->name));
  }
  if (flag->begin_source) flag->begin_source();
  if (values.empty()) return flag->set("");
  for (const std::string& value : values) TRY(flag->set(value).with_context(flag->name));
  return {};
}

Result<std::vector<std::string>> FlagSet::parse(const std::vector<std::string>& words) {
  for (Flag& flag : flags_) {
    if (flag.begin_source) flag.begin_source();
  }
  std::vector<std::string> arguments;
  for (size_t i = 0; i < words.size(); ++i) {
    std::string_view word = words[i];
    if (word == "--") {
      arguments.insert(arguments.end(), words.begin() + static_cast<std::ptrdiff_t>(i) + 1, words.end());
      break;
    }
    if (word.size() < 2 || word[0] != '-') {
      if (stop_at_first_argument_) {
        arguments.insert(arguments.end(), words.begin() + static_cast<std::ptrdiff_t>(i), words.end());
        break;
      }
      arguments.emplace_back(word);
      continue;
    }
    word.remove_prefix(word[1] == '-' ? 2 : 1);
    size_t equals = word.find('=');
    std::string_view name = word.substr(0, equals);
    const Flag* flag = find(name);
    if (flag == nullptr) {
      const std::string nearest = hint(name);
      return Status::bad_request(
          fmt::format("unknown flag --{}{}", name, nearest.empty() ? "; --help lists the flags" : nearest));
    }
    std::string_view value;
    if (equals != std::string_view::npos) {
      value = word.substr(equals + 1);
    } else if (flag->type == Type::kBool) {
      value = "true";
    } else if (i + 1 < words.size()) {
      value = words[++i];
    } else {
      return Status::bad_request(fmt::format("flag --{} needs a value", name));
    }
    TRY(flag->set(value).with_context(fmt::format("flag --{}", name)));
  }
  return arguments;
}

std::vector<const FlagSet::Flag*> FlagSet::visible() const {
  std::vector<const Flag*> out;
  for (const Flag& flag : flags_) {
    if (!flag.hidden) out.push_back(&flag);
  }
  return out;
}

std::string FlagSet::Flag::synopsis() const {
  constexpr const char* kValues[] = {" TEXT", "", " NUMBER", " DURATION", " LIST"};
  std::string text;
  for (const std::string& alias : aliases) text += fmt::format("{}{}, ", alias.size() == 1 ? "-" : "--", alias);
  text += (name.size() == 1 ? "-" : "--") + name;
  if (!choices.empty()) return fmt::format("{} {}", text, join_texts(choices, "|"));
  if (type == Type::kText && (name.ends_with("file") || name.ends_with("config"))) return text + " FILE";
  if (type == Type::kText && name.ends_with("dir")) return text + " DIR";
  return text + kValues[static_cast<size_t>(type)];
}

std::string FlagSet::help(bool all) const {
  constexpr size_t kColumn = 30;
  std::string text;
  const std::string usage = "Usage: " + usage_;
  for (const std::string_view line : split(usage, '\n')) {
    const size_t indent = std::min(line.find_first_not_of(' '), line.size());
    text += wrapped(line, text.empty() || indent > 0 ? std::max<size_t>(indent, 7) + 4 : 0);
  }
  const std::vector<std::string_view> common = split_list(all ? std::string_view() : common_, ' ');
  const std::string* section = nullptr;
  size_t left_out = 0;
  for (const Flag* flag : visible()) {
    if (!common.empty() && std::ranges::count(common, flag->name) == 0) {
      ++left_out;
      continue;
    }
    if (section == nullptr || *section != flag->section) {
      section = &flag->section;
      text += fmt::format("\n{}:\n", section->empty() ? "Flags" : *section);
    }
    std::string start = "  " + flag->synopsis();
    if (start.size() + 2 > kColumn) text += std::exchange(start, "") + '\n';
    const std::string note = flag->default_text.empty() ? "" : fmt::format(" (default {})", flag->default_text);
    const std::string meaning = flag->help + note;
    for (const std::string_view line : split(meaning, '\n'))
      text += wrapped(fmt::format("{:<{}}{}", std::exchange(start, ""), kColumn, line), kColumn);
  }
  if (left_out > 0) text += fmt::format("\n--help=all lists {} more flags.\n", left_out);
  return text;
}

}  // namespace trireme
