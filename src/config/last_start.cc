#include "config/last_start.h"

#include <fmt/format.h>
#include <unistd.h>

#include <utility>

#include "api/value.h"
#include "base/version.h"
#include "linux/build_id.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::config {
namespace {

std::vector<std::string> texts(const api::Value* array) {
  std::vector<std::string> result;
  if (array == nullptr || !array->is_array()) return result;
  for (const api::Value& each : array->as_array()) {
    if (each.is_string()) result.push_back(each.as_string());
  }
  return result;
}

api::Value array_of(const std::vector<std::string>& texts) { return api::Value::Array(texts.begin(), texts.end()); }

}  // namespace

std::string etcd_prefix_of(const std::vector<std::string>& etcd) {
  constexpr std::string_view kFlag = "--etcd-prefix=";
  for (const std::string& word : etcd) {
    if (word.starts_with(kFlag) && word.substr(kFlag.size()) != "/registry") return word.substr(kFlag.size());
  }
  return {};
}

std::string program_version() { return fmt::format("{} {} build {:.12}", release_text(), kVersion, linux::build_id()); }

Result<LastStart> read_last_start(const std::string& path) {
  TRY_ASSIGN(const std::string text, linux::read_file(path));
  auto parsed = api::parse_value(text);
  if (!parsed.ok()) return parsed.status().with_context(path);
  LastStart start;
  if (const api::Value* program = parsed->find("program")) start.program = program->string_or_empty();
  start.command = texts(parsed->find("command"));
  start.files = texts(parsed->find("files"));
  start.etcd = texts(parsed->find("etcd"));
  start.encryption_config = parsed->text_at({"encryptionConfig"});
  return start;
}

Status write_last_start(const std::string& path, const LastStart& start) {
  if (auto existing = read_last_start(path); existing.ok() && *existing == start) return {};
  api::Value value = api::Value::object();
  value["program"] = start.program;
  value["command"] = array_of(start.command);
  value["files"] = array_of(start.files);
  if (!start.etcd.empty()) value["etcd"] = array_of(start.etcd);
  if (!start.encryption_config.empty()) value["encryptionConfig"] = start.encryption_config;
  return linux::replace_file(path, api::to_json(value) + "\n");
}

LastStart this_start(std::vector<std::string> files, std::vector<std::string> etcd) {
  return {program_version(), linux::command_line_of(::getpid()), std::move(files), std::move(etcd)};
}

}  // namespace trireme::config
