#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/apiextensionsv1.h"
#include "api/types/corev1.h"

namespace trireme::api {
namespace {

using testing::ElementsAre;
using testing::Pair;

TEST(MapFiller, SortsMapsAtEveryDepth) {
  const auto schema = decode_json<apiextensionsv1::JSONSchemaProps>(
      R"({"allOf":[{"not":{"properties":{"b":{"items":{"properties":{"y":{},"x":{}}}},"a":{}}}}]})");
  ASSERT_TRUE(schema.ok());
  EXPECT_EQ(encode_json(*schema),
            R"({"allOf":[{"not":{"properties":{"a":{},"b":{"items":{"properties":{"x":{},"y":{}}}}}}}]})");
}

TEST(MapFiller, TheLastOfEqualKeysReplacesTheWholeValue) {
  DecodeNotes notes;
  const auto schema = decode_json<apiextensionsv1::JSONSchemaProps>(
      R"({"properties":{"b":{"type":"string"},"a":{},"b":{"title":"last"}}})", &notes);
  ASSERT_TRUE(schema.ok());
  EXPECT_EQ(encode_json(*schema), R"({"properties":{"a":{},"b":{"title":"last"}}})");
  EXPECT_EQ(notes.duplicate.size(), 1U);
}

TEST(MapFiller, MergesTheMapsOfConcatenatedProtobufMessages) {
  corev1::ConfigMap part;
  std::string bytes;
  part.metadata.labels = {{"b", "1"}, {"c", "1"}};
  append_proto(type_info<corev1::ConfigMap>(), &part, bytes);
  part.metadata.labels = {{"a", "2"}, {"b", "2"}};
  append_proto(type_info<corev1::ConfigMap>(), &part, bytes);

  corev1::ConfigMap merged;
  ASSERT_TRUE(parse_proto(type_info<corev1::ConfigMap>(), bytes, &merged).ok());
  EXPECT_THAT(merged.metadata.labels, ElementsAre(Pair("a", "2"), Pair("b", "2"), Pair("c", "1")));
}

TEST(MapFiller, LeavesMapsSortedWhenDecodingFails) {
  corev1::ConfigMap partial;
  EXPECT_FALSE(
      parse_json(type_info<corev1::ConfigMap>(), R"({"data":{"b":"1","a":"2"},"x":})", &partial, nullptr).ok());
  EXPECT_THAT(partial.data, ElementsAre(Pair("a", "2"), Pair("b", "1")));
}

}  // namespace
}  // namespace trireme::api
