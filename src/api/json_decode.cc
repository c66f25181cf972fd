#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <bitset>
#include <limits>
#include <memory>
#include <mutex>
#include <set>
#include <vector>

#include "api/codec.h"
#include "api/int_or_string.h"
#include "api/json_syntax.h"
#include "api/map_filler.h"
#include "api/raw_json.h"
#include "api/strict_json.h"
#include "api/time.h"
#include "api/value.h"
#include "base/base64.h"
#include "base/quantity.h"

namespace trireme::api {
namespace {

namespace ondemand = simdjson::ondemand;
using simdjson::ondemand::json_type;

/// Far above what real objects nest (their schemas are a dozen levels deep), far below what a stack holds.
constexpr int kMaxDepth = 300;
/// Upstream too stops collecting notes somewhere.
constexpr size_t kMaxNotes = 100;
constexpr size_t kMaxNotedPath = 4096;
/// A parser takes six times the size of its largest input: one that grew beyond this is not kept.
constexpr size_t kKeptCapacity = 128 << 10;
constexpr size_t kKeptParsers = 4;

/// Where the decoder stands; a chain on the stack that becomes text only for notes and errors.
struct Path {
  const Path* parent = nullptr;
  std::string_view name;  // of a field or map key, which may be ""; without data for an element
  size_t index = 0;
  bool is_map_key = false;
  size_t offset = 0;  // of a field in its struct, which grows in the order of declaration

  /// Orders all places by the declared order of fields.
  std::vector<size_t> order() const {
    std::vector<size_t> above = parent != nullptr ? parent->order() : std::vector<size_t>();
    above.push_back(name.data() == nullptr ? index : offset);
    return above;
  }
  std::string to_string(bool with_indexes) const {
    std::string text = parent != nullptr ? parent->to_string(with_indexes) : "";
    if (name.data() != nullptr) {
      if (!text.empty()) text += '.';
      text += name;
    } else if (with_indexes && parent != nullptr) {
      text += '[' + std::to_string(index) + ']';
    }
    return text;
  }
  /// As Go names fields in errors: without indexes and map keys.
  std::string field_path() const {
    std::string text = parent != nullptr ? parent->field_path() : "";
    if (name.empty() || is_map_key) return text;
    if (!text.empty()) text += '.';
    return text += name;
  }
};

std::string_view go_name(json_type type) {
  switch (type) {
    case json_type::array:
      return "array";
    case json_type::object:
      return "object";
    case json_type::number:
      return "number";
    case json_type::string:
      return "string";
    case json_type::boolean:
      return "bool";
    default:
      return "null";
  }
}

std::string go_name(const FieldInfo& field, bool element) {
  static constexpr std::string_view kNames[] = {"bool",
                                                "int32",
                                                "int64",
                                                "float64",
                                                "string",
                                                "[]uint8",
                                                "string",
                                                "string",
                                                "string",
                                                "resource.Quantity",
                                                "intstr.IntOrString",
                                                "json.RawMessage"};
  std::string name(field.kind == FieldKind::kStruct ? "" : kNames[static_cast<size_t>(field.kind)]);
  if (field.kind == FieldKind::kStruct) {
    // "io.k8s.api.core.v1.Pod" is v1.Pod in Go.
    const std::string_view schema = field.type->schema_name;
    const size_t last = schema.rfind('.');
    name = schema.substr(schema.rfind('.', last - 1) + 1);
  }
  if (element) return name;
  switch (field.shape) {
    case FieldShape::kSlice:
      return "[]" + name;
    case FieldShape::kMap:
      return "map[string]" + name;
    case FieldShape::kMapOfSlices:
      return "map[string][]" + name;
    default:
      return name;
  }
}

Status syntax_error(simdjson::error_code error) {
  return Status::bad_request(std::string("json: invalid document: ") + simdjson::error_message(error));
}

/// A parser and its padded copy of the input.
struct Scratch {
  ondemand::parser parser;
  simdjson::dom::parser validator;
  std::string buffer;
};

/// A scratch space for the time of one call. A few are kept between calls, for all threads together.
class ScratchLease {
 public:
  ScratchLease() {
    {
      const std::lock_guard lock(kept().mutex);
      if (!kept().spaces.empty()) {
        scratch_ = std::move(kept().spaces.back());
        kept().spaces.pop_back();
      }
    }
    if (!scratch_) scratch_ = std::make_unique<Scratch>();
  }
  ~ScratchLease() {
    const size_t largest =
        std::max({scratch_->buffer.capacity(), scratch_->parser.capacity(), scratch_->validator.capacity()});
    if (largest > kKeptCapacity) return;
    const std::lock_guard lock(kept().mutex);
    if (kept().spaces.size() < kKeptParsers) kept().spaces.push_back(std::move(scratch_));
  }
  ScratchLease(const ScratchLease&) = delete;
  ScratchLease& operator=(const ScratchLease&) = delete;

  Scratch& operator*() const { return *scratch_; }

 private:
  struct Kept {
    std::mutex mutex;
    std::vector<std::unique_ptr<Scratch>> spaces;
  };
  /// Never destroyed: threads may decode while the process ends.
  static Kept& kept() {
    static Kept& instance = *new Kept;
    return instance;
  }

  std::unique_ptr<Scratch> scratch_;
};

#define TRY_JSON(expression)                                                           \
  do {                                                                                 \
    if (const simdjson::error_code error_ = (expression)) return syntax_error(error_); \
  } while (false)

/// Where notes go: both null when the caller wants none, and the same list when their common order counts.
struct NoteLists {
  std::vector<std::string>* unknown = nullptr;
  std::vector<std::string>* duplicate = nullptr;
};

void add_note(std::vector<std::string>* list, std::string_view what, const Path& path) {
  if (list == nullptr || list->size() >= kMaxNotes) return;
  std::string note = fmt::format("{} field \"{}\"", what, path.to_string(true).substr(0, kMaxNotedPath));
  if (std::ranges::find(*list, note) == list->end()) list->push_back(std::move(note));
}

class Reader {
 public:
  Reader(Scratch& scratch, MapFiller& maps, DecodeBudget& budget, NoteLists notes, FirstFault first)
      : scratch_(scratch), maps_(maps), budget_(budget), notes_(notes), first_(first) {}

  /// Why the document does not fit, when reading it has come to its end.
  Status fault() && { return std::move(fault_); }

  Status object(const TypeInfo& type, ondemand::object& json, void* target, const Path* path, int depth) {
    if (depth > kMaxDepth) return Status::bad_request("json: exceeded max depth");
    std::bitset<256> seen;
    size_t hint = 0;
    for (auto entry : json) {
      ondemand::field member;
      TRY_JSON(std::move(entry).get(member));
      std::string_view name;
      TRY_JSON(member.unescaped_key().get(name));
      ondemand::value value = member.value();
      Path here{path, name};
      if (!type.kind.empty() && (name == "kind" || name == "apiVersion")) {
        TRY(type_meta(name, value, here, seen));
        continue;
      }
      const Found found = find(type, name, target, hint);
      if (found.field != nullptr && found.field->json_name.empty()) {
        TRY(member_of_rest(name, value, static_cast<RawJson*>(found.member)->text));
        continue;
      }
      if (found.field == nullptr) {
        add_note(notes_.unknown, "unknown", here);
        TRY(skip(value));
        continue;
      }
      here.offset = static_cast<size_t>(static_cast<char*>(found.member) - static_cast<char*>(target));
      note_duplicate(seen, found.index, here);
      TRY(field(type, *found.field, value, found.member, here, depth));
    }
    return {};
  }

 private:
  struct Found {
    const FieldInfo* field = nullptr;
    void* member = nullptr;
    size_t index = 0;  // among all fields at this level of the JSON
  };

  /// Finds a field at this level, inlined structs included. `hint` is where the last one was found: documents mostly
  /// keep some order.
  static Found find(const TypeInfo& type, std::string_view name, void* object, size_t& hint) {
    const size_t count = type.fields.size();
    for (size_t i = 0, at = hint; i < count; ++i, ++at) {
      if (at >= count) at = 0;
      const FieldInfo& field = type.fields[at];
      if (field.json_name.size() == name.size() && field.json_name == name && !name.empty()) {
        hint = at + 1;
        return {&field, member_at(object, field), at};
      }
    }
    size_t base = count;
    for (const FieldInfo& field : type.fields) {
      if (!field.json_name.empty()) continue;
      if (field.kind == FieldKind::kRawJson) return {&field, member_at(object, field), base};
      size_t inner_hint = 0;
      Found found = find(*field.type, name, member_at(object, field), inner_hint);
      found.index += base;
      if (found.field != nullptr) return found;
      base += field.type->fields.size();
    }
    return {};
  }

  void note_duplicate(std::bitset<256>& seen, size_t index, const Path& path) {
    if (notes_.duplicate == nullptr || index >= seen.size()) return;
    if (seen[index]) add_note(notes_.duplicate, "duplicate", path);
    seen.set(index);
  }

  /// kind and apiVersion: the caller chose the type by them; here they only must be strings.
  Status type_meta(std::string_view name, ondemand::value& value, const Path& path, std::bitset<256>& seen) {
    note_duplicate(seen, name == "kind" ? 255 : 254, path);
    json_type type;
    TRY_JSON(value.type().get(type));
    if (type == json_type::null) return skip(value);
    if (type != json_type::string) {
      TRY(skip(value));
      return note_fault(
          Status::bad_request(fmt::format("json: cannot unmarshal {} into Go struct field TypeMeta.{} of type string",
                                          go_name(type), path.field_path())),
          path);
    }
    std::string_view text;
    TRY_JSON(value.get_string().get(text));
    return {};
  }

  /// A value that does not fit its field, which does not end the reading.
  Status note_fault(Status fault, const Path& path) {
    if (first_ == FirstFault::kOfDocument) {
      if (fault_.ok()) fault_ = std::move(fault);
      return {};
    }
    std::vector<size_t> place = path.order();
    if (fault_.ok() || place < fault_place_) {
      fault_ = std::move(fault);
      fault_place_ = std::move(place);
    }
    return {};
  }
  /// A value that its own type cannot read: Go's decoder stops there.
  Status unreadable(Status fault, const Path& path) {
    return first_ == FirstFault::kOfDocument ? std::move(fault) : note_fault(std::move(fault), path);
  }

  /// Sets a value that was written as a text, or as a number.
  template <typename T>
  Status assign(Result<T> read, void* target, const Path& path) {
    if (!read.ok()) {
      return std::is_same_v<T, Bytes> ? note_fault(read.status(), path) : unreadable(read.status(), path);
    }
    *static_cast<T*>(target) = std::move(*read);
    return {};
  }
  /// Of the types that are written as a text, those that read it themselves.
  static bool reads_itself(FieldKind kind) {
    return kind == FieldKind::kTime || kind == FieldKind::kMicroTime || kind == FieldKind::kDuration ||
           kind == FieldKind::kQuantity || kind == FieldKind::kIntOrString;
  }

  Status mismatch(const TypeInfo& owner, const FieldInfo& field, ondemand::value& value, std::string_view found,
                  const Path& path, bool element) {
    // A number is one token, which was looked at already.
    if (!found.starts_with("number")) TRY(skip(value));
    const bool stops = element && (reads_itself(field.kind) || &field == &kInt32Field);
    if (!stops && !fault_.ok() && first_ == FirstFault::kOfDocument) return {};  // there may be a million of them
    Status fault = Status::bad_request(fmt::format("json: cannot unmarshal {} into Go struct field {}.{} of type {}",
                                                   found, owner.name, path.field_path(), go_name(field, element)));
    return stops ? unreadable(std::move(fault), path) : note_fault(std::move(fault), path);
  }

  Status field(const TypeInfo& owner, const FieldInfo& field, ondemand::value& value, void* member, const Path& path,
               int depth) {
    json_type type;
    TRY_JSON(value.type().get(type));
    if (type == json_type::null) {
      TRY(skip(value));
      // As in Go: null empties what can be nil and leaves the rest.
      if (field.shape != FieldShape::kPlain) field.ops->clear(member);
      return {};
    }
    switch (field.shape) {
      case FieldShape::kPlain:
        return element(owner, field, type, value, member, path, depth);
      case FieldShape::kPointer: {
        const void* present = field.ops->at(member, 0);
        if (present == nullptr && field.kind == FieldKind::kStruct) TRY(budget_.add_element(field));
        void* target = present != nullptr ? const_cast<void*>(present) : field.ops->add(member);
        return element(owner, field, type, value, target, path, depth);
      }
      case FieldShape::kSlice:
        if (type != json_type::array) return mismatch(owner, field, value, go_name(type), path, false);
        return slice(owner, field, value, member, path, depth);
      case FieldShape::kMap:
      case FieldShape::kMapOfSlices:
        if (type != json_type::object) return mismatch(owner, field, value, go_name(type), path, false);
        return map(owner, field, value, member, path, depth);
    }
    return {};
  }

  Status slice(const TypeInfo& owner, const FieldInfo& field, ondemand::value& value, void* member, const Path& path,
               int depth) {
    ondemand::array array;
    TRY_JSON(value.get_array().get(array));
    field.ops->clear(member);
    size_t index = 0;
    for (auto entry : array) {
      ondemand::value item;
      TRY_JSON(std::move(entry).get(item));
      TRY(budget_.add_element(field));
      TRY(nullable_element(owner, field, item, field.ops->add(member), Path{&path, {}, index++}, depth));
    }
    return {};
  }

  Status map(const TypeInfo& owner, const FieldInfo& field, ondemand::value& value, void* member, const Path& path,
             int depth) {
    ondemand::object object;
    TRY_JSON(value.get_object().get(object));
    std::set<std::string_view> seen;  // The parser keeps the keys until the document is read.
    for (auto entry : object) {
      ondemand::field item;
      TRY_JSON(std::move(entry).get(item));
      std::string_view key;
      TRY_JSON(item.unescaped_key().get(key));
      const Path here{&path, key, 0, true};
      if (notes_.duplicate != nullptr && !seen.insert(key).second) add_note(notes_.duplicate, "duplicate", here);
      TRY(budget_.add_element(field));
      void* target = maps_.add(field, member, key);
      ondemand::value inner = item.value();
      if (field.shape == FieldShape::kMap) {
        TRY(nullable_element(owner, field, inner, target, here, depth));
      } else {
        TRY(strings(owner, field, inner, *static_cast<std::vector<std::string>*>(target), here));
      }
    }
    return {};
  }

  Status strings(const TypeInfo& owner, const FieldInfo& field, ondemand::value& value, std::vector<std::string>& out,
                 const Path& path) {
    json_type type;
    TRY_JSON(value.type().get(type));
    out.clear();
    if (type == json_type::null) return skip(value);
    if (type != json_type::array) return mismatch(owner, field, value, go_name(type), path, false);
    ondemand::array array;
    TRY_JSON(value.get_array().get(array));
    for (auto entry : array) {
      ondemand::value item;
      TRY_JSON(std::move(entry).get(item));
      TRY(nullable_element(owner, field, item, &out.emplace_back(), path, 0));
    }
    return {};
  }

  Status nullable_element(const TypeInfo& owner, const FieldInfo& field, ondemand::value& value, void* target,
                          const Path& path, int depth) {
    json_type type;
    TRY_JSON(value.type().get(type));
    if (type == json_type::null) return skip(value);
    return element(owner, field, type, value, target, path, depth);
  }

  Status element(const TypeInfo& owner, const FieldInfo& field, json_type type, ondemand::value& value, void* target,
                 const Path& path, int depth) {
    switch (field.kind) {
      case FieldKind::kStruct:
        return structure(owner, field, type, value, target, path, depth);
      case FieldKind::kRawJson:
        return raw(value, static_cast<RawJson*>(target)->text);
      case FieldKind::kBool:
        if (type != json_type::boolean) return mismatch(owner, field, value, go_name(type), path, true);
        TRY_JSON(value.get_bool().get(*static_cast<bool*>(target)));
        return {};
      case FieldKind::kInt32:
      case FieldKind::kInt64:
        return integer(owner, field, type, value, target, path);
      case FieldKind::kDouble:
        if (type != json_type::number) return mismatch(owner, field, value, go_name(type), path, true);
        TRY_JSON(value.get_double().get(*static_cast<double*>(target)));
        return {};
      case FieldKind::kIntOrString:
        if (type == json_type::number) {
          int32_t number = 0;
          TRY(integer(owner, kInt32Field, type, value, &number, path));
          *static_cast<IntOrString*>(target) = IntOrString(number);
          return {};
        }
        if (type != json_type::string) return mismatch(owner, kInt32Field, value, go_name(type), path, true);
        return text(field, value, target, path);
      case FieldKind::kQuantity:
        // A bare number is a quantity too.
        if (type != json_type::string) {
          const std::string number(type == json_type::number ? literal(value) : std::string_view());
          TRY(skip(value));
          return assign(Quantity::parse(number), target, path);
        }
        break;
      case FieldKind::kBytes:
        if (type == json_type::array) return bytes(owner, value, *static_cast<Bytes*>(target), path);
        break;
      default:
        break;
    }
    if (type != json_type::string) return mismatch(owner, field, value, go_name(type), path, true);
    return text(field, value, target, path);
  }

  /// Everything that JSON writes as a string.
  Status text(const FieldInfo& field, ondemand::value& value, void* target, const Path& path) {
    std::string_view text;
    TRY_JSON(value.get_string().get(text));
    switch (field.kind) {
      case FieldKind::kString:
        static_cast<std::string*>(target)->assign(text);
        return {};
      case FieldKind::kBytes:
        return assign(base64_decode(text), target, path);
      case FieldKind::kTime:
        return assign(Time::parse(text), target, path);
      case FieldKind::kMicroTime:
        return assign(MicroTime::parse(text), target, path);
      case FieldKind::kDuration:
        return assign(GoDuration::parse(text), target, path);
      case FieldKind::kQuantity: {
        // Upstream too forgives space around quantities.
        const size_t begin = std::min(text.find_first_not_of(" \t\r\n"), text.size());
        const size_t end = text.find_last_not_of(" \t\r\n") + 1;
        return assign(Quantity::parse(text.substr(begin, end - begin)), target, path);
      }
      default:
        *static_cast<IntOrString*>(target) = IntOrString(std::string(text));
        return {};
    }
  }

  Status integer(const TypeInfo& owner, const FieldInfo& field, json_type type, ondemand::value& value, void* target,
                 const Path& path) {
    if (type != json_type::number) return mismatch(owner, field, value, go_name(type), path, true);
    const std::string_view digits = literal(value);
    int64_t number = 0;
    const bool valid = value.get_int64().get(number) == simdjson::SUCCESS;
    const bool narrow = field.kind == FieldKind::kInt32;
    if (!valid ||
        (narrow && (number < std::numeric_limits<int32_t>::min() || number > std::numeric_limits<int32_t>::max()))) {
      return mismatch(owner, field, value, "number " + std::string(digits.substr(0, 64)), path, true);
    }
    if (narrow) {
      *static_cast<int32_t*>(target) = static_cast<int32_t>(number);
    } else {
      *static_cast<int64_t*>(target) = number;
    }
    return {};
  }

  Status structure(const TypeInfo& owner, const FieldInfo& field, json_type type, ondemand::value& value, void* target,
                   const Path& path, int depth) {
    if (field.type->json_union) return union_value(*field.type, type, value, target, path, depth);
    if (type != json_type::object) return mismatch(owner, field, value, go_name(type), path, true);
    ondemand::object object;
    TRY_JSON(value.get_object().get(object));
    return this->object(*field.type, object, target, &path, depth + 1);
  }

  /// A schema, or what else the type allows, told apart by the value's type.
  Status union_value(const TypeInfo& type, json_type found, ondemand::value& value, void* target, const Path& path,
                     int depth) {
    if (depth > kMaxDepth) return Status::bad_request("json: exceeded max depth");
    const FieldInfo* chosen = nullptr;
    for (const FieldInfo& field : type.fields) {
      void* member = member_at(target, field);
      const bool fits = field.shape == FieldShape::kSlice  ? found == json_type::array
                        : field.kind == FieldKind::kStruct ? found == json_type::object
                                                           : found == json_type::boolean;
      if (fits) chosen = &field;
      // A schema allows as `true` does.
      if (field.kind == FieldKind::kBool && found == json_type::object) *static_cast<bool*>(member) = true;
    }
    if (chosen == nullptr) {
      // Upstream reads these types by hand: one that could be a boolean insists, the others ignore what they don't
      // know.
      const bool insists =
          std::ranges::any_of(type.fields, [](const FieldInfo& each) { return each.kind == FieldKind::kBool; });
      TRY(skip(value));
      return insists ? unreadable(Status::bad_request("boolean or JSON schema expected"), path) : Status();
    }
    // Nor does it take notes of what is inside. What does not fit there makes the whole unreadable.
    const NoteLists notes = std::exchange(notes_, {});
    Status outside = std::exchange(fault_, {});
    const Status read = field(type, *chosen, value, member_at(target, *chosen), path, depth + 1);
    notes_ = notes;
    Status inside = std::exchange(fault_, std::move(outside));
    TRY(read);
    return inside.ok() ? Status() : unreadable(std::move(inside), path);
  }

  /// Bytes may be written as a list of numbers, too.
  Status bytes(const TypeInfo& owner, ondemand::value& value, Bytes& out, const Path& path) {
    ondemand::array array;
    TRY_JSON(value.get_array().get(array));
    out.clear();
    for (auto entry : array) {
      ondemand::value item;
      TRY_JSON(std::move(entry).get(item));
      json_type type;
      TRY_JSON(item.type().get(type));
      uint64_t number = 0;
      if (type == json_type::null) {
        TRY(skip(item));
      } else if (type != json_type::number || item.get_uint64().get(number) != simdjson::SUCCESS || number > 255) {
        const std::string found = type == json_type::number ? fmt::format("number {}", literal(item).substr(0, 64))
                                                            : std::string(go_name(type));
        TRY(note_fault(
            Status::bad_request(fmt::format("json: cannot unmarshal {} into Go struct field {}.{} of type uint8", found,
                                            owner.name, path.field_path())),
            path));
      }
      out += static_cast<char>(number);
    }
    return {};
  }

  /// The token as written, without the space behind it.
  static std::string_view literal(ondemand::value& value) {
    const std::string_view token = value.raw_json_token();
    return token.substr(0, token.find_last_not_of(" \t\r\n") + 1);
  }

  /// The text of a whole value, which this also checks.
  Status source(ondemand::value& value, std::string_view& text) {
    json_type type;
    TRY_JSON(value.type().get(type));
    if (type == json_type::object) {
      ondemand::object object;
      TRY_JSON(value.get_object().get(object));
      TRY_JSON(object.raw_json().get(text));
    } else if (type == json_type::array) {
      ondemand::array array;
      TRY_JSON(value.get_array().get(array));
      TRY_JSON(array.raw_json().get(text));
    } else {
      text = literal(value);
      if (text == "null") return {};
    }
    simdjson::dom::element checked;
    const simdjson::error_code error = scratch_.validator.parse(text.data(), text.size()).get(checked);
    // It knows no whole numbers beyond 64 bits, as which Go writes 1e20.
    if (error == simdjson::NUMBER_ERROR) return api::parse_value(text).status();
    TRY_JSON(error);
    return {};
  }

  Status raw(ondemand::value& value, std::string& out) {
    std::string_view text;
    TRY(source(value, text));
    out.resize(text.size());
    size_t length = 0;
    TRY_JSON(simdjson::minify(text.data(), text.size(), out.data(), length));
    out.resize(length);
    return {};
  }

  /// A member of a custom kind's object, added to the raw object that holds all but the metadata.
  /// Duplicates stay there, for the reader of that object to report.
  Status member_of_rest(std::string_view name, ondemand::value& value, std::string& rest) {
    std::string text;
    TRY(raw(value, text));
    if (rest.empty()) {
      rest = '{';
    } else {
      rest.back() = ',';
    }
    append_json_string(name, rest);
    rest += ':';
    rest += text;
    rest += '}';
    return {};
  }

  /// Unused values must be well-formed all the same.
  Status skip(ondemand::value& value) {
    std::string_view text;
    return source(value, text);
  }

  /// The number in an int-or-string, which its type reads.
  static constexpr FieldInfo kInt32Field{.kind = FieldKind::kInt32};

  Scratch& scratch_;
  MapFiller& maps_;
  DecodeBudget& budget_;
  NoteLists notes_;
  const FirstFault first_;
  Status fault_;
  std::vector<size_t> fault_place_;
};

Status parse_document(const TypeInfo& type, std::string_view json, void* object, NoteLists notes, FirstFault first,
                      DecodeBudget& budget) {
  const ScratchLease lease;
  Scratch& space = *lease;
  space.buffer.reserve(json.size() + simdjson::SIMDJSON_PADDING);
  space.buffer.assign(json);
  ondemand::document document;
  TRY_JSON(space.parser.iterate(simdjson::padded_string_view(space.buffer.data(), json.size(), space.buffer.capacity()))
               .get(document));
  json_type root_type;
  TRY_JSON(document.type().get(root_type));
  if (root_type != json_type::object) {
    return Status::bad_request(
        fmt::format("json: cannot unmarshal {} into Go value of type {}", go_name(root_type), type.name));
  }
  ondemand::object root;
  TRY_JSON(document.get_object().get(root));
  MapFiller maps(type, object);
  Reader reader(space, maps, budget, notes, first);
  TRY(reader.object(type, root, object, nullptr, 0));
  // In bounds means that something follows the top-level value.
  const char* rest = nullptr;
  if (document.current_location().get(rest) == simdjson::SUCCESS) {
    return Status::bad_request("json: invalid document: data after the top-level value");
  }
  return std::move(reader).fault();
}

}  // namespace

bool is_json(std::string_view text) {
  simdjson::dom::element element;
  const ScratchLease lease;
  return (*lease).validator.parse(text.data(), text.size()).get(element) == simdjson::SUCCESS;
}

namespace {

Status parse_with_notes(const TypeInfo& type, std::string_view json, void* object, NoteLists notes,
                        FirstFault first = FirstFault::kOfDocument, DecodeBudget* budget = nullptr) {
  DecodeBudget unlimited;
  const Status status = parse_document(type, json, object, notes, first, budget != nullptr ? *budget : unlimited);
  if (status.ok() || type.kind.empty()) return status;
  const std::string_view version = type.api_version.substr(type.api_version.find('/') + 1);
  return status.with_context(
      fmt::format("{} in version \"{}\" cannot be handled as a {}", type.kind, version, type.kind));
}

}  // namespace

Status parse_json(const TypeInfo& type, std::string_view json, void* object, DecodeNotes* notes) {
  if (notes == nullptr) return parse_with_notes(type, json, object, {});
  return parse_with_notes(type, json, object, {&notes->unknown, &notes->duplicate});
}

Status parse_json_strictly(const TypeInfo& type, std::string_view json, void* object,
                           std::vector<std::string>& problems, FirstFault first, DecodeBudget* budget) {
  return parse_with_notes(type, json, object, {&problems, &problems}, first, budget);
}

}  // namespace trireme::api
