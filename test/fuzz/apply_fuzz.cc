#include "api/managed/managers.h"
#include "api/managed/merging.h"
#include "api/types/corev1.h"
#include "fuzz.h"

namespace trireme::fuzz {

// Two states of a pod, a line each.
const char* const kSeeds[] = {
    R"({"metadata":{"labels":{"a":"b"},"finalizers":["f"]},"spec":{"containers":[{"name":"a","ports":[{"containerPort":80}]}]}})"
    "\n"
    R"({"metadata":{"labels":null,"finalizers":["g"]},"spec":{"containers":[{"name":"b","env":[{"name":"x"}]},{"name":"a"}]}})",
    R"({"metadata":{"labels":["a"]},"spec":{"affinity":[{}],"containers":{"name":[[]]},"volumes":[[1],"a"]}})"
    "\n"
    R"({"metadata":{"labels":{"a":[1]}},"spec":{"affinity":{},"containers":[{"name":"a","resources":{}}]}})",
    nullptr};

}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;                // NOLINT
  using namespace trireme::api;           // NOLINT
  using namespace trireme::api::managed;  // NOLINT
  const std::string_view text = fuzz::text_of(data, size);
  const size_t line = text.find('\n');
  if (line == std::string_view::npos) return 0;
  const auto live = parse_value(text.substr(0, line));
  const auto wanted = parse_value(text.substr(line + 1));
  if (!live.ok() || !wanted.ok()) return 0;
  const Write write{.manager = "a", .api_version = "v1", .shape = Shape::of(type_info<corev1::Pod>())};
  const FieldSet fields = fields_of(*live, write.shape);
  const auto read_again = FieldSet::parse(fields.to_json());
  fuzz::require(read_again.ok() && *read_again == fields, "fields are read as they were written");
  const Entries entries = after_update({}, Value::object(), *live, true, write);
  (void)apply(entries, *live, *wanted, false, write);
  if (const auto forced = apply(entries, *live, *wanted, true, write); forced.ok()) {
    (void)apply(forced->entries, forced->object, *live, true, write);
  }
  return 0;
}
