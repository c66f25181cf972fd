#include "upgrade/record.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "api/local_path.h"
#include "api/value.h"
#include "base/duration.h"
#include "linux/file.h"

namespace trireme::upgrade {
namespace {

using api::Value;

/// In the order of Phase.
constexpr std::string_view kPhaseNames[] = {"none", "preparing", "trial", "going-back", "done", "failed", "left-alone"};

std::string record_file(const config::DataFolder& folder) { return folder.upgrade_folder() + "/record.json"; }

std::string key_note(const config::DataFolder& folder) { return folder.data_dir + "/upgrade-key-path"; }

std::string text_of(const Value& value, std::string_view name) { return std::string(value.text_at({name})); }

Value progress_value(const Progress& progress) {
  return Value::Map{{"order", progress.order},
                    {"phase", kPhaseNames[static_cast<size_t>(progress.phase)]},
                    {"message", progress.message},
                    {"sha256", progress.sha256}};
}

Progress progress_of(const Value& value) {
  const auto* name = std::ranges::find(kPhaseNames, value.text_at({"phase"}));
  const Phase phase = name == std::end(kPhaseNames) ? Phase::kNone : static_cast<Phase>(name - kPhaseNames);
  return {text_of(value, "order"), phase, text_of(value, "message"), text_of(value, "sha256")};
}

}  // namespace

Record read_record(const config::DataFolder& folder) {
  const Value value = api::parse_value(linux::read_file(record_file(folder)).value_or("")).value_or({});
  Record record{progress_of(value),         text_of(value, "build"),
                text_of(value, "program"),  text_of(value, "restartCommand"),
                text_of(value, "snapshot"), parse_duration(value.text_at({"timeout"})).value_or({})};
  if (const Value* parts = value.find("unhealthyBefore"); parts != nullptr && parts->is_array()) {
    for (const Value& part : parts->as_array()) record.unhealthy_before.emplace_back(part.string_or_empty());
  }
  const Value* back = value.find("back");
  record.is_back = back != nullptr && *back == true;
  const Value* tried = value.find("triedCluster");
  record.has_tried_cluster = tried != nullptr && *tried == true;
  record.fallback = text_of(value, "fallback");
  // Earlier releases did not record it.
  if (record.fallback.empty())
    record.fallback = record.is_back ? record.program + ".newer" : previous_program(record.program);
  return record;
}

Status write_record(const config::DataFolder& folder, const Record& record) {
  Value value = progress_value(record);
  value["build"] = record.build;
  value["program"] = record.program;
  value["restartCommand"] = record.restart_command;
  value["snapshot"] = record.snapshot;
  value["timeout"] = format_duration(record.timeout);
  value["unhealthyBefore"] = Value::Array(record.unhealthy_before.begin(), record.unhealthy_before.end());
  value["fallback"] = record.fallback;
  value["back"] = record.is_back;
  value["triedCluster"] = record.has_tried_cluster;
  return linux::replace_file(record_file(folder), api::to_json(value) + "\n");
}

Status record_service_key(const config::DataFolder& folder, const std::string& key_file) {
  if (key_file.empty()) return linux::remove_tree(key_note(folder));
  return linux::update_file(key_note(folder), std::filesystem::absolute(key_file).string());
}

Result<std::string> required_key(const config::DataFolder& folder, const std::string& given) {
  auto recorded = linux::read_file(key_note(folder));
  if (recorded.status().is(Reason::kNotFound)) return given;
  if (!recorded.ok() || given.empty()) return recorded;
  TRY_ASSIGN(const std::string given_key, linux::read_file(given));
  if (linux::read_file(*recorded).value_or("") == given_key) return recorded;
  return Status(Reason::kConflict, fmt::format("Trireme runs here with the upgrade-key-file {}, and {} is another key. "
                                               "To change the key, change the setting and restart Trireme",
                                               *recorded, given));
}

std::string order_json(const Order& order) {
  return api::to_json(Value::Map{{"id", order.id},
                                 {"file", order.file},
                                 {"back", order.file.empty()},
                                 {"timeout", format_duration(order.timeout)}});
}

Result<Order> read_order(std::string_view json) {
  TRY_ASSIGN(const Value value, api::parse_value(json));
  const Value* back = value.find("back");
  Order order{text_of(value, "id"), text_of(value, "file"), parse_duration(value.text_at({"timeout"})).value_or({})};
  if (order.id.empty() || !(back != nullptr && *back == true ? order.file.empty() : api::is_plain_name(order.file)) ||
      order.timeout <= Duration::zero())
    return Status::bad_request("an order needs an id, the plain name of a file or \"back\", and a timeout");
  return order;
}

std::string report_json(const Report& report) {
  Value value = progress_value(report);
  value["machine"] = report.machine;
  value["architecture"] = report.architecture;
  value["release"] = report.release;
  value["allowed"] = report.is_allowed;
  value["build"] = report.build;
  value["previous"] = report.has_previous;
  return api::to_json(value);
}

Result<Report> read_report(std::string_view json) {
  TRY_ASSIGN(Value value, api::parse_value(json));
  if (!value.is_object()) return Status::bad_request("a report of an upgrade must be a JSON object");
  Report report{progress_of(value),        text_of(value, "machine"), text_of(value, "architecture"),
                text_of(value, "release"), value["allowed"] == true,  text_of(value, "build"),
                value["previous"] == true};
  // The operator's terminal shows what another machine has written.
  for (std::string* text : {&report.message, &report.machine, &report.architecture, &report.release})
    std::ranges::replace_if(
        *text, [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  return report;
}

}  // namespace trireme::upgrade
