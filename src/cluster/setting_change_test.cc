#include "cluster/setting_change.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::cluster {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Result<Spec> after_change(const SettingChange& change) {
  const Spec spec{.nodes = {{.name = "node-1", .number = 1, .is_server = true, .settings = {"max-pods=3"}}},
                  .settings = {"max_pods=7", "disable=overlay", "dns-host=db=10.0.0.1", "dns-host=web=10.0.0.2"},
                  .mounts = {{"/a", "/src"}},
                  .host_ports = {5432}};
  TRY_ASSIGN(const SettingChange sent, SettingChange::parse(change.to_json()));
  return changed_spec(spec, sent);
}

TEST(SettingChange, ReplacesAValueAndAKeyButExtendsAList) {
  const Spec spec = after_change({.settings = {"disable=metrics", "dns-host=db=10.0.0.9", "dns-host=db=fd00::9",
                                               "max-pods=8", "max-pods=9"},
                                  .mounts = {{"/b", "/src", true}}})
                        .value_or({});
  EXPECT_THAT(spec.settings, ElementsAre("disable=overlay", "dns-host=web=10.0.0.2", "disable=metrics",
                                         "dns-host=db=10.0.0.9", "dns-host=db=fd00::9", "max-pods=9"));
  EXPECT_THAT(spec.nodes.at(0).settings, ElementsAre());
  ASSERT_EQ(spec.mounts.size(), 1);
  EXPECT_EQ(spec.mounts[0].to_string(), "/b:/src:ro");
}

TEST(SettingChange, RemovesByNameKeyOrValue) {
  const Spec spec =
      after_change({.removed = {"max-pods", "dns-host=db", "disable=overlay", "mount=/src", "host-port=5432"}})
          .value_or({});
  EXPECT_THAT(spec.settings, ElementsAre("dns-host=web=10.0.0.2"));
  EXPECT_TRUE(spec.mounts.empty() && spec.host_ports.empty());
}

TEST(SettingChange, DropsTheKubeletArgThatWouldOverrideTheSetting) {
  const Spec before{
      .nodes = {{.name = "node-1", .settings = {"kubelet-arg=max-pods=60", "kubelet-arg=config=/k.yaml"}}},
      .settings = {"kubelet-arg=--max_pods=70"}};
  const Spec spec = changed_spec(before, {.settings = {"max-pods=50", "config=/t.yaml"}}).value_or({});
  EXPECT_THAT(spec.settings, ElementsAre("max-pods=50", "config=/t.yaml"));
  EXPECT_THAT(spec.nodes.at(0).settings, ElementsAre("kubelet-arg=config=/k.yaml"));
}

TEST(SettingChange, RefusesWhatItCannotDo) {
  const std::pair<SettingChange, const char*> cases[] = {
      {{.removed = {"dns-host=mail"}}, "has no setting dns-host=mail"},
      {{.removed = {"host-port=80"}}, "has no setting"},
      {{.removed = {"dns-host="}}, "empty value"},
      {{.removed = {"etcd"}}, "etcd cannot change"},
      {{.settings = {"cluster_cidr=10.1.0.0/16"}}, "cluster-cidr cannot change"},
      {{.settings = {"disable="}}, "is a list"},
      {{.settings = {"cluster-name=" + std::string(4 << 20, 'a')}}, "larger than 4 MiB"}};
  for (const auto& [change, message] : cases) EXPECT_THAT(after_change(change).status().message(), HasSubstr(message));
}

}  // namespace
}  // namespace trireme::cluster
