#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "api/codec.h"
#include "api/int_or_string.h"
#include "api/json_text.h"
#include "api/map.h"
#include "api/omitted.h"
#include "api/raw_json.h"
#include "api/time.h"
#include "api/value.h"
#include "base/appender.h"
#include "base/base64.h"
#include "base/box.h"
#include "base/quantity.h"

namespace trireme::api {
namespace {

template <typename T>
const T& as(const void* value) {
  return *static_cast<const T*>(value);
}

class Writer {
 public:
  explicit Writer(std::string& out) : out_(out) {}

  void object(const TypeInfo& type, const void* value, bool type_meta) {
    if (type.json_union) return union_value(type, value);
    out_.push_back('{');
    bool first = true;
    if (type_meta && !type.kind.empty()) {
      key("kind", first);
      string(type.kind);
      if (!type.api_version.empty()) {
        key("apiVersion", first);
        string(type.api_version);
      }
    }
    fields(type, value, first);
    out_.push_back('}');
  }

 private:
  void key(std::string_view name, bool& first) {
    if (!first) out_.push_back(',');
    first = false;
    out_.push_back('"');
    out_ += name;
    out_ += "\":";
  }

  void fields(const TypeInfo& type, const void* object, bool& first) {
    for (const FieldInfo& field : type.fields) {
      const void* const member = member_at(object, field);
      if (field.json_name.empty() && field.kind == FieldKind::kRawJson) {
        members(as<RawJson>(member).text, first);
      } else if (field.json_name.empty()) {
        fields(*field.type, member, first);
      } else if (!is_omitted(field, member)) {
        key(field.json_name, first);
        this->field(field, member);
      }
    }
  }

  void field(const FieldInfo& field, const void* member) {
    switch (field.shape) {
      case FieldShape::kPlain:
        if (field.kind == FieldKind::kBytes && as<Bytes>(member).empty()) return null();
        return value(field, member);
      case FieldShape::kPointer: {
        const void* target = field.ops->at(member, 0);
        return target == nullptr ? null() : value(field, target);
      }
      case FieldShape::kSlice:
        return slice(field, member);
      case FieldShape::kMap:
      case FieldShape::kMapOfSlices:
        return map(field, member);
    }
  }

  void slice(const FieldInfo& field, const void* member) {
    const size_t count = field.ops->size(member);
    if (count == 0 && !field.empty_list) return null();
    out_.push_back('[');
    for (size_t i = 0; i < count; ++i) {
      if (i > 0) out_.push_back(',');
      value(field, field.ops->at(member, i));
    }
    out_.push_back(']');
  }

  void map(const FieldInfo& field, const void* member) {
    if (field.ops->size(member) == 0) return null();
    struct Visit {
      Writer& writer;
      const FieldInfo& field;
      bool first = true;
    } visit{*this, field};
    out_.push_back('{');
    field.ops->each(member, &visit, [](void* context, std::string_view key, const void* value) {
      Visit& visit = *static_cast<Visit*>(context);
      Appender& out = visit.writer.out_;
      if (!visit.first) out.push_back(',');
      visit.first = false;
      visit.writer.string(key);
      out.push_back(':');
      if (visit.field.shape == FieldShape::kMap) {
        visit.writer.value(visit.field, value);
      } else {
        visit.writer.strings(as<std::vector<std::string>>(value));
      }
    });
    out_.push_back('}');
  }

  void strings(const std::vector<std::string>& texts) {
    out_.push_back('[');
    for (const std::string& text : texts) {
      if (&text != &texts.front()) out_.push_back(',');
      string(text);
    }
    out_.push_back(']');
  }

  void value(const FieldInfo& field, const void* value) {
    switch (field.kind) {
      case FieldKind::kBool:
        out_ += as<bool>(value) ? "true" : "false";
        return;
      case FieldKind::kInt32:
        return integer(as<int32_t>(value));
      case FieldKind::kInt64:
        return integer(as<int64_t>(value));
      case FieldKind::kDouble:
        return out_.with_string([&](std::string& out) { append_json_double(as<double>(value), out); });
      case FieldKind::kString:
        return string(as<std::string>(value));
      case FieldKind::kBytes:
        out_.push_back('"');
        out_.with_string([&](std::string& out) { append_base64(as<Bytes>(value), out); });
        out_.push_back('"');
        return;
      case FieldKind::kTime:
        return as<Time>(value).is_zero() ? null() : plain(as<Time>(value).to_string());
      case FieldKind::kMicroTime:
        return as<MicroTime>(value).is_zero() ? null() : plain(as<MicroTime>(value).to_string());
      case FieldKind::kDuration:
        return plain(as<GoDuration>(value).to_string());
      case FieldKind::kQuantity:
        return plain(as<Quantity>(value).to_string());
      case FieldKind::kIntOrString:
        if (as<IntOrString>(value).is_int()) return integer(as<IntOrString>(value).int_value());
        return string(as<IntOrString>(value).string_value());
      case FieldKind::kRawJson:
        return raw(as<RawJson>(value).text);
      case FieldKind::kStruct:
        return object(*field.type, value, field.nested_type_meta);
    }
  }

  /// One of the fields stands for the whole: a schema if there is one, else the list or the boolean beside it.
  void union_value(const TypeInfo& type, const void* object) {
    const auto member = [&](const FieldInfo& field) { return member_at(object, field); };
    for (const FieldInfo& field : type.fields) {
      if (field.kind == FieldKind::kStruct && field.shape == FieldShape::kPointer &&
          field.ops->size(member(field)) != 0) {
        return this->field(field, member(field));
      }
    }
    for (const FieldInfo& field : type.fields) {
      if (field.shape != FieldShape::kPointer) return this->field(field, member(field));
    }
    null();
  }

  /// The members of a raw object, without its braces: what a custom kind has besides its metadata.
  void members(std::string_view object, bool& first) {
    if (object.size() <= 2) return;
    if (!first) out_.push_back(',');
    first = false;
    raw(object.substr(1, object.size() - 2));
  }

  /// Raw text is valid JSON already (decoders see to it); only the HTML characters in its strings are escaped.
  void raw(std::string_view text) {
    if (text.empty() || text.starts_with('k')) return null();  // nil, or protobuf in a protobuf-only place
    const auto has = [&](char c) { return text.contains(c); };
    const bool needs_escapes = has('<') || has('>') || has('&');
    while (needs_escapes) {
      // find_first_of() would call memchr() for each character.
      const auto found = std::ranges::find_if(text, [](char c) { return c == '<' || c == '>' || c == '&'; });
      if (found == text.end()) break;
      const auto special = static_cast<size_t>(found - text.begin());
      out_ += text.substr(0, special);
      out_ += text[special] == '<' ? "\\u003c" : text[special] == '>' ? "\\u003e" : "\\u0026";
      text.remove_prefix(special + 1);
    }
    out_ += text;
  }

  void string(std::string_view text) { append_quoted(text, out_, append_escaped_string); }

  void integer(int64_t number) {
    std::array<char, 24> digits;
    out_ += {digits.data(), std::to_chars(digits.begin(), digits.end(), number).ptr};
  }

  /// A string that needs no escapes.
  void plain(std::string_view text) {
    out_.push_back('"');
    out_ += text;
    out_.push_back('"');
  }
  void null() { out_ += "null"; }

  Appender out_;
};

}  // namespace

void append_json(const TypeInfo& type, const void* object, std::string& out) { Writer(out).object(type, object, true); }

}  // namespace trireme::api
