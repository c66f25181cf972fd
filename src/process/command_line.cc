#include "process/command_line.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status_pages.h"
#include "api/value.h"
#include "api/yaml.h"
#include "base/log.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/readable.h"

namespace trireme::process {
namespace {

using api::Value;

/// Where `print_help_if_asked` puts the flags while `flags_of_command` runs.
thread_local FlagSet* described_flags = nullptr;

std::string text_of(const Value& value) { return value.is_string() ? value.as_string() : api::to_json(value); }

Status set_from(FlagSet& flags, const Value& options, const std::string& file, const FlagSet* skipped) {
  std::vector<std::string> errors;
  for (const auto& [name, value] : options.as_object()) {
    if (value.is_null() || (skipped != nullptr && !flags.has(name) && skipped->has(name))) continue;
    if (name == "config") return Status::bad_request(file + ": a file cannot name further ones");
    std::vector<std::string> values;
    if (value.is_array()) {
      for (const Value& each : value.as_array()) values.push_back(text_of(each));
    } else {
      values.push_back(text_of(value));
    }
    if (const Status set = flags.set(name, values); !set.ok()) errors.push_back(set.with_context(file).message());
  }
  return errors.empty() ? Status() : Status::bad_request(join_texts(errors, "\n"));
}

Status read_options_file(FlagSet& flags, const std::string& file, const FlagSet* skipped) {
  TRY_ASSIGN(const std::string text, linux::read_file(file));
  for (const std::string_view document : api::split_yaml_documents(text)) {
    const Result<Value> parsed = api::parse_yaml_document(text, document);
    if (!parsed.ok()) return parsed.status().with_context(file);
    if (parsed->is_null()) continue;
    if (!parsed->is_object())
      return Status::bad_request(file + ": must be a map of options, such as `https-port: 6443`");
    TRY(set_from(flags, *parsed, file, skipped));
  }
  return {};
}

/// A folder stands for its *.yaml files, in the order of their names.
Result<std::vector<std::string>> files_of(const std::vector<std::string>& given) {
  std::vector<std::string> out;
  for (const std::string& path : given) {
    TRY(linux::check_readable(path));
    if (!linux::is_directory(path)) {
      out.push_back(path);
      continue;
    }
    std::vector<std::string> names = linux::list_dir(path);
    std::ranges::sort(names);
    for (const std::string& name : names) {
      if (name.ends_with(".yaml")) out.push_back(fmt::format("{}/{}", path, name));
    }
  }
  return out;
}

std::string as_yaml(const FlagSet& flags) {
  std::string text = fmt::format(
      "# Options of `{}`. Remove the # before those that shall differ from the default.\n"
      "# What is given on the command line counts for more.\n",
      flags.usage().substr(0, flags.usage().find(" [")));
  std::string section;
  for (const FlagSet::Flag* flag : flags.visible()) {
    if (flag->name == "config") continue;
    if (flag->section != section) text += fmt::format("\n# ---- {} ----\n", section = flag->section);
    text += fmt::format("\n# {}\n# {}: {}\n", flag->help, flag->name, yaml_value(*flag));
  }
  return text;
}

/// A bar or a smaller-than would be part of the table or of HTML.
std::string in_table(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '|' || c == '<' || c == '*' || c == '_') out += '\\';
    out += c;
  }
  return out;
}

std::string as_markdown(const FlagSet& flags) {
  std::string text;
  const std::string* section = nullptr;
  for (const FlagSet::Flag* flag : flags.visible()) {
    if (section == nullptr || *section != flag->section) {
      section = &flag->section;
      if (!section->empty()) text += fmt::format("\n### {}\n", *section);
      text += "\n| Option | Default | Meaning |\n|---|---|---|\n";
    }
    text += fmt::format("| `{}` | {} | {} |\n", flag->name,
                        flag->default_text.empty() ? "" : "`" + flag->default_text + "`", in_table(flag->help));
  }
  return text;
}

Value json_value(const FlagSet::Flag& flag) {
  const std::vector<std::string> texts = flag.value();
  if (flag.type == FlagSet::Type::kList) {
    Value list = Value::array();
    for (const std::string& each : texts) list.push_back(each);
    return list;
  }
  const bool is_text = flag.type == FlagSet::Type::kText || flag.type == FlagSet::Type::kDuration;
  return is_text ? Value(texts.front()) : api::parse_value(texts.front()).value_or(Value(texts.front()));
}

}  // namespace

std::string yaml_value(const FlagSet::Flag& flag) {
  const bool is_json = flag.type == FlagSet::Type::kList || flag.type == FlagSet::Type::kText;
  return is_json ? api::to_json(json_value(flag)) : flag.value().front();
}

Status set_options(FlagSet& flags, const Value& options) { return set_from(flags, options, "settings", nullptr); }

void add_config_flag(FlagSet& flags, std::vector<std::string>& files) {
  flags.add("config", &files, "YAML settings file, or a folder of such files; flags override them");
}

Result<std::vector<std::string>> parse_with_files(FlagSet& flags, const std::vector<std::string>& words,
                                                  const std::vector<std::string>& files, const FlagSet* skipped) {
  // The first reading finds the files, the second puts the command line above them.
  TRY_ASSIGN(auto arguments, flags.parse(words));
  api::record_flags(flags);
  if (files.empty()) return arguments;
  TRY_ASSIGN(const std::vector<std::string> found, files_of(files));
  for (const std::string& file : found) TRY(read_options_file(flags, file, skipped));
  TRY_ASSIGN(arguments, flags.parse(words));
  api::record_flags(flags);
  return arguments;
}

bool print_help_if_asked(const FlagSet& flags, const std::vector<std::string>& words) {
  if (described_flags != nullptr) {
    *described_flags = flags;
    return true;
  }
  for (const std::string& word : words) {
    if (word == "--") return false;
    if (word == "-h" || word == "-help" || word == "--help" || word == "--help=true" || word == "--help=all") {
      fmt::print("{}", flags.help(word == "--help=all"));
      return true;
    }
    if (word == "--help=yaml" || word == "--help=markdown") {
      fmt::print("{}", word.ends_with("yaml") ? as_yaml(flags) : as_markdown(flags));
      return true;
    }
  }
  return false;
}

FlagSet flags_of_command(int (*command)(const std::vector<std::string>& words), std::string_view verb) {
  FlagSet flags("");
  described_flags = &flags;
  std::vector<std::string> words = {"--help=all"};
  if (!verb.empty()) words.emplace(words.begin(), verb);
  command(words);
  described_flags = nullptr;
  return flags;
}

std::string configz(const FlagSet& flags, std::string_view root) {
  Value document = Value::object();
  Value& top = document[root];
  top = Value::object();
  for (const FlagSet::Flag* flag : flags.visible()) {
    if (flag->configz.empty()) continue;
    Value* at = &top;
    for (const std::string_view name : split(flag->configz, '.')) at = &(*at)[name];
    *at = json_value(*flag);
  }
  return api::to_json(document);
}

}  // namespace trireme::process
