#include "apiserver/registry/certificate_fields.h"

#include <gtest/gtest.h>

namespace trireme::apiserver {
namespace {

TEST(CertificateFields, AConversionsBundleCountsOnlyWithTheStrategyWebhook) {
  api::apiextensionsv1::CustomResourceDefinition definition;
  auto& conversion = definition.spec.conversion.emplace();
  conversion.webhook.emplace().client_config.emplace().ca_bundle = "placeholder";
  conversion.strategy = "Webhook";
  EXPECT_TRUE(has_invalid_ca_bundle(definition));
  conversion.strategy = "None";
  EXPECT_FALSE(has_invalid_ca_bundle(definition));
}

}  // namespace
}  // namespace trireme::apiserver
