#include "api/status_pages.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <mutex>

#include "api/time.h"
#include "api/value.h"
#include "api/yaml.h"
#include "base/text.h"
#include "base/version.h"

namespace trireme::api {
namespace {

constexpr const char* kPlainText = "text/plain; charset=utf-8";

struct RecordedFlags {
  std::mutex mutex;
  std::map<std::string, std::string> values;
};
RecordedFlags& recorded_flags() {
  static RecordedFlags flags;
  return flags;
}

bool is_secret_flag(std::string_view name, std::string_view value) {
  const bool has_login = value.find('@', value.find("://")) != std::string_view::npos;
  return has_login || name.ends_with("token") || name.ends_with("password") || name.ends_with("secret");
}

Value statusz_of(const ComponentFacts& component) {
  std::vector<std::string> paths = component.paths;
  paths.emplace_back("/flagz");
  std::ranges::sort(paths);
  const int64_t uptime = std::chrono::duration_cast<std::chrono::seconds>(component.now - component.started).count();
  return Value::Map{{"startTime", Time(component.started).to_string()},
                    {"uptimeSeconds", std::max<int64_t>(uptime, 0)},
                    {"goVersion", ""},
                    {"binaryVersion", kVersion.substr(1)},
                    {"emulationVersion", fmt::format("1.{}", component.level.minor)},
                    {"paths", Value::Array(paths.begin(), paths.end())}};
}

Value flagz_of() {
  RecordedFlags& flags = recorded_flags();
  const std::lock_guard lock(flags.mutex);
  return Value::Map{{"flags", Value::Map(flags.values.begin(), flags.values.end())}};
}

std::string page_text(const Value& page) {
  std::string text;
  if (const Value* flags = page.find("flags")) {
    for (const auto& [name, value] : flags->as_object()) text += fmt::format("{}={}\n", name, value.string_or_empty());
    return text;
  }
  const int64_t up = page.find("uptimeSeconds")->as_int();
  text = fmt::format("Started: {}\nUp: {} hr {:02} min {:02} sec\nBinary version: {}\nEmulation version: {}\nPaths:",
                     page.text_at({"startTime"}), up / 3600, up / 60 % 60, up % 60, page.text_at({"binaryVersion"}),
                     page.text_at({"emulationVersion"}));
  for (const Value& path : page.find("paths")->as_array()) text += fmt::format(" {}", path.string_or_empty());
  return text + "\n";
}

}  // namespace

void record_flags(const FlagSet& flags) {
  RecordedFlags& recorded = recorded_flags();
  const std::lock_guard lock(recorded.mutex);
  for (const FlagSet::Flag* flag : flags.visible()) {
    if (!flag->value) continue;
    const std::string value = join_texts(flag->value(), ",");
    recorded.values[flag->name] = !value.empty() && is_secret_flag(flag->name, value) ? "CLASSIFIED" : value;
  }
}

StatusPage status_page(std::string_view path, std::string_view accept, const ComponentFacts& component) {
  const bool is_flagz = path == "/flagz";
  const std::string kind = is_flagz ? "Flagz" : "Statusz";
  Value page = is_flagz ? flagz_of() : statusz_of(component);
  for (const std::string_view range : split_list(accept.empty() ? "*/*" : accept)) {
    const std::vector<std::string_view> parts = split_list(range, ';');
    const auto has = [&](std::string_view part) { return std::ranges::count(parts, part) > 0; };
    if (has("*/*") || has("text/*") || has("text/plain")) {
      return {200, kPlainText,
              fmt::format("\n{} {}\nWarning: the format of this text may change; programs should ask for JSON.\n\n{}",
                          component.name, path.substr(1), page_text(page))};
    }
    if (!has("g=config.k8s.io") || !has("v=v1beta1") || !has("as=" + kind)) continue;
    page["kind"] = kind;
    page["apiVersion"] = "config.k8s.io/v1beta1";
    page["metadata"] = Value::Map{{"name", component.name}};
    if (has("application/json")) return {200, "application/json", to_json(page) + "\n"};
    if (has("application/yaml")) return {200, "application/yaml", to_yaml(page)};
  }
  return {406, kPlainText,
          fmt::format("only these media types are accepted: text/plain, and application/json or application/yaml with "
                      ";g=config.k8s.io;v=v1beta1;as={}\n",
                      kind)};
}

}  // namespace trireme::api
