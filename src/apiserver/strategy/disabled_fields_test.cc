#include "apiserver/strategy/disabled_fields.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "api/types/coordinationv1.h"
#include "api/types/corev1.h"

namespace trireme::apiserver::strategy {
namespace {

template <typename T>
api::Object object_from(std::string_view json) {
  auto decoded = api::decode_json<T>(json);
  EXPECT_TRUE(decoded.ok()) << decoded.status().to_string();
  return api::Object::of(std::move(*decoded));
}

constexpr std::string_view kPod = R"({"hostUsers": false, "resourceClaims": [{"name": "gpu"}],
    "securityContext": {"supplementalGroupsPolicy": "Strict", "seLinuxChangePolicy": "Recursive"},
    "volumes": [{"name": "i", "image": {"reference": "x"}}, {"name": "e", "emptyDir": {}},
                {"name": "t", "projected": {"sources": [{"clusterTrustBundle": {"path": "p"}}]}}],
    "containers": [{"name": "c", "resources": {"claims": [{"name": "gpu"}]}, "securityContext": {"procMount": "Unmasked"},
                    "resizePolicy": [{"resourceName": "cpu"}],
                    "volumeMounts": [{"name": "i", "mountPath": "/i"}, {"name": "e", "mountPath": "/e"}]}]})";
constexpr std::string_view kWithout =
    R"({"volumes":[{"name":"e","emptyDir":{}},{"name":"t","projected":{"sources":[{}]}}],)"
    R"("containers":[{"name":"c","resources":{},"volumeMounts":[{"name":"e","mountPath":"/e"}],)"
    R"("securityContext":{"procMount":"Default"}}],"securityContext":{}})";

TEST(DisabledFields, AreDroppedFromPodsAndTemplates) {
  const std::string pod(kPod);
  api::Object plain = object_from<api::corev1::Pod>(R"({"spec": )" + pod + "}");
  drop_disabled_fields(plain, nullptr, api::Level{32});
  EXPECT_EQ(api::encode_json(plain.as<api::corev1::Pod>()->spec), kWithout);

  api::Object set = object_from<api::appsv1::StatefulSet>(
      R"({"spec": {"updateStrategy": {"rollingUpdate": {"maxUnavailable": 2}}, "template": {"spec": )" + pod + "}}}");
  drop_disabled_fields(set, nullptr, api::Level{32});
  const auto& spec = set.as<api::appsv1::StatefulSet>()->spec;
  EXPECT_EQ(api::encode_json(spec.template_.spec), kWithout);
  EXPECT_FALSE(spec.update_strategy.rolling_update->max_unavailable.has_value());

  api::Object cron =
      object_from<api::batchv1::CronJob>(R"({"spec": {"jobTemplate": {"spec": {"template": {"spec": )" + pod + "}}}}}");
  drop_disabled_fields(cron, nullptr, api::Level{32});
  EXPECT_EQ(api::encode_json(cron.as<api::batchv1::CronJob>()->spec.job_template.spec.template_.spec), kWithout);
}

TEST(DisabledFields, StayWhereTheStoredObjectHasThem) {
  const api::Object old = object_from<api::corev1::Pod>(R"({"spec": )" + std::string(kPod) + "}");
  api::Object updated = old.clone();
  drop_disabled_fields(updated, &old, api::Level{32});
  EXPECT_EQ(api::encode_json(*updated.as<api::corev1::Pod>()), api::encode_json(*old.as<api::corev1::Pod>()));
}

TEST(DisabledFields, AreDroppedFromOtherKinds) {
  api::Object lease = object_from<api::coordinationv1::Lease>(
      R"({"spec": {"strategy": "OldestEmulationVersion", "preferredHolder": "a"}})");
  drop_disabled_fields(lease, nullptr, api::Level{32});
  EXPECT_EQ(api::encode_json(lease.as<api::coordinationv1::Lease>()->spec), "{}");

  // What is neither a claim nor a snapshot is no data source, unless `dataSourceRef` names it.
  const std::pair<std::string_view, bool> cases[] = {
      {R"("dataSource": {"kind": "PersistentVolumeClaim", "name": "a"})", true},
      {R"("dataSource": {"kind": "Thing", "apiGroup": "example.com", "name": "a"})", false},
      {R"("dataSourceRef": {"kind": "Thing", "apiGroup": "example.com", "name": "a"})", true},
      {R"("dataSourceRef": {"kind": "PersistentVolumeClaim", "name": "a", "namespace": "other"})", false}};
  for (const auto& [source, kept] : cases) {
    api::Object claim = object_from<api::corev1::PersistentVolumeClaim>(R"({"spec": {)" + std::string(source) + "}}");
    drop_disabled_fields(claim, nullptr, api::Level{32});
    const auto& spec = claim.as<api::corev1::PersistentVolumeClaim>()->spec;
    EXPECT_EQ(spec.data_source || spec.data_source_ref, kept) << source;
  }
}

}  // namespace
}  // namespace trireme::apiserver::strategy
