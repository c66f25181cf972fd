#include <gtest/gtest.h>

#include <random>

#include "api/codec.h"
#include "api/kinds.h"
#include "api/object.h"
#include "api/test_filler.h"

// Every kind with values made from its own table, through both codecs.
namespace trireme::api {
namespace {

std::string json_of(const Object& object) {
  std::string out;
  append_json(object.type(), object.data(), out);
  return out;
}

std::string proto_of(const Object& object) {
  std::string out;
  append_proto(object.type(), object.data(), out);
  return out;
}

Object from_json(const TypeInfo& type, std::string_view json, DecodeNotes* notes = nullptr) {
  Object object(type);
  const Status status = parse_json(type, json, object.data(), notes);
  EXPECT_TRUE(status.ok()) << type.schema_name << ": " << status.to_string();
  return object;
}

Object from_proto(const TypeInfo& type, std::string_view bytes) {
  Object object(type);
  const Status status = parse_proto(type, bytes, object.data());
  EXPECT_TRUE(status.ok()) << type.schema_name << ": " << status.to_string();
  return object;
}

/// Kinds whose Go types have no protobuf form.
bool has_proto(const TypeInfo& type) {
  for (const FieldInfo& field : type.fields) {
    if (field.proto_number == 0) return false;
  }
  return true;
}

class EveryKind : public testing::TestWithParam<const TypeInfo*> {};

TEST_P(EveryKind, EmptyRoundTrips) {
  const TypeInfo& type = *GetParam();
  const Object empty(type);
  const std::string json = json_of(empty);
  DecodeNotes notes;
  EXPECT_EQ(json_of(from_json(type, json, &notes)), json);
  EXPECT_TRUE(notes.unknown.empty() && notes.duplicate.empty());
  EXPECT_EQ(json_of(from_proto(type, proto_of(empty))), json);
  EXPECT_EQ(json_of(from_json(type, "{}")), json);
}

TEST_P(EveryKind, FilledRoundTrips) {
  const TypeInfo& type = *GetParam();
  const Object object = filled(type);
  const std::string json = json_of(object);
  DecodeNotes notes;
  const Object decoded = from_json(type, json, &notes);
  EXPECT_TRUE(notes.unknown.empty()) << notes.unknown.front();
  EXPECT_TRUE(notes.duplicate.empty()) << notes.duplicate.front();
  EXPECT_EQ(json_of(decoded), json);
  if (!has_proto(type)) return;
  const std::string bytes = proto_of(object);
  EXPECT_EQ(proto_of(decoded), bytes);
  const Object from_bytes = from_proto(type, bytes);
  EXPECT_EQ(proto_of(from_bytes), bytes);
  EXPECT_EQ(json_of(from_bytes), json);
}

TEST_P(EveryKind, CopiesAreDeep) {
  const TypeInfo& type = *GetParam();
  Object object = filled(type);
  const std::string json = json_of(object);
  Object copy = object.clone();
  object = Object(type);
  EXPECT_EQ(json_of(copy), json);
  type.copy(object.data(), copy.data());
  copy = Object();
  EXPECT_EQ(json_of(object), json);
}

TEST_P(EveryKind, UnknownFieldsAreNotedAndSkipped) {
  const TypeInfo& type = *GetParam();
  const Object object = filled(type);
  std::string json = json_of(object);
  json.insert(1, R"("zzUnknown":{"a":[1,2.5,{"b":null}],"c":"}"},)");
  DecodeNotes notes;
  EXPECT_EQ(json_of(from_json(type, json, &notes)), json_of(object));
  EXPECT_EQ(notes.unknown, std::vector<std::string>{R"(unknown field "zzUnknown")"});

  const std::string known = proto_of(object);
  // Field 9999 as varint, fixed64, bytes and fixed32.
  const std::string unknown =
      known + "\xF8\xF0\x04\x7F" + "\xF9\xF0\x04" + "12345678" + "\xFA\xF0\x04\x02hi" + "\xFD\xF0\x04" + "1234";
  EXPECT_EQ(proto_of(from_proto(type, unknown)), known);
}

TEST_P(EveryKind, DamagedBytesNeverCrash) {
  const TypeInfo& type = *GetParam();
  const Object object = filled(type);
  std::mt19937 random(1);
  for (std::string bytes : {proto_of(object), json_of(object)}) {
    const bool json = bytes.starts_with('{');
    for (int round = 0; round < 40 && !bytes.empty(); ++round) {
      std::string damaged = bytes.substr(0, 1 + random() % bytes.size());
      for (int i = 0; i < 3; ++i) damaged[random() % damaged.size()] = static_cast<char>(random());
      Object target(type);
      const Status status = json ? parse_json(type, damaged, target.data()) : parse_proto(type, damaged, target.data());
      if (status.ok()) json_of(target);
    }
  }
}

std::string test_name(const testing::TestParamInfo<const TypeInfo*>& info) {
  std::string name(info.param->schema_name);
  for (char& c : name) c = std::isalnum(static_cast<unsigned char>(c)) != 0 ? c : '_';
  return name;
}

INSTANTIATE_TEST_SUITE_P(Kinds, EveryKind, testing::ValuesIn(kinds().begin(), kinds().end()), test_name);

}  // namespace
}  // namespace trireme::api
