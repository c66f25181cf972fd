#include "apiserver/watch/cached_object.h"

#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/admissionregistrationv1.h"
#include "api/types/apiextensionsv1.h"
#include "api/types/corev1.h"

namespace trireme::apiserver {
namespace {

using api::apiextensionsv1::CustomResourceDefinition;

/// The definition as kube-apiserver 1.32 stores it, of which `spec` is a part.
CustomResourceDefinition definition(std::string_view spec) {
  const std::string stored =
      R"({"kind":"CustomResourceDefinition","apiVersion":"apiextensions.k8s.io/v1beta1","metadata":{"name":"things.x.org"},
          "spec":{"group":"x.org","names":{"plural":"things","kind":"Thing"},"scope":"Namespaced",)" +
      std::string(spec) + "}}";
  auto object = decode_stored(api::resource_of<CustomResourceDefinition>(), stored);
  EXPECT_TRUE(object.ok()) << object.status().to_string();
  return object.ok() ? *object->as<CustomResourceDefinition>() : CustomResourceDefinition();
}

TEST(DecodeStoredTest, DefinitionsOfUpstreamHaveWhatTheirVersionsShareInOnePlace) {
  const auto found = definition(R"("version":"v1",
      "validation":{"openAPIV3Schema":{"type":"object","properties":{"a":{"type":"integer"}}}},
      "subresources":{"status":{}},"additionalPrinterColumns":[{"name":"A","type":"integer","JSONPath":".a"}],
      "versions":[{"name":"v1","served":true,"storage":true},{"name":"v0","served":true,"storage":false}],
      "conversion":{"strategy":"Webhook","webhookClientConfig":{"url":"https://x"},"conversionReviewVersions":["v1"]})");
  ASSERT_EQ(found.spec.versions.size(), 2u);
  for (const auto& version : found.spec.versions) {
    ASSERT_TRUE(version.schema) << version.name;
    EXPECT_TRUE(version.subresources);
    ASSERT_EQ(version.additional_printer_columns.size(), 1u);
    EXPECT_EQ(version.additional_printer_columns[0].json_path, ".a");
  }
  ASSERT_TRUE(found.spec.conversion && found.spec.conversion->webhook);
  EXPECT_EQ(found.spec.conversion->webhook->conversion_review_versions, (std::vector<std::string>{"v1"}));
}

TEST(DecodeStoredTest, DefinitionsOfUpstreamMayHaveASchemaPerVersion) {
  const auto found = definition(R"("version":"v1","versions":[
      {"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}},
      {"name":"v0","served":true,"storage":false,"schema":{"openAPIV3Schema":{"type":"object"}},
       "subresources":{"status":{}}}])");
  ASSERT_EQ(found.spec.versions.size(), 2u);
  EXPECT_FALSE(found.spec.versions[0].subresources);
  EXPECT_TRUE(found.spec.versions[1].subresources);
  EXPECT_EQ(definition(R"("version":"v7")").spec.versions.at(0).name, "v7");
}

TEST(DecodeStoredTest, FillsInWhatUpstreamLeavesOut) {
  api::corev1::PersistentVolumeClaim claim;
  claim.metadata.name = "a";
  const auto object = decode_stored(api::resource_of<api::corev1::PersistentVolumeClaim>(), api::encode_proto(claim));
  ASSERT_TRUE(object.ok()) << object.status().to_string();
  EXPECT_EQ(object->as<api::corev1::PersistentVolumeClaim>()->status.phase, "Pending");
}

TEST(DecodeStoredTest, ReadsTheBetaVersionInWhichUpstreamStoresAKind) {
  using Policy = api::admissionregistrationv1::MutatingAdmissionPolicy;
  const std::string stored = api::wrap_proto("admissionregistration.k8s.io/v1beta1", "MutatingAdmissionPolicy", "");
  EXPECT_EQ(decode_stored(api::resource_of<Policy>(), stored).status().to_string(), "OK");
}

}  // namespace
}  // namespace trireme::apiserver
