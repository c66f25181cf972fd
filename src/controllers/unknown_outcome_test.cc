// The controllers' rows of docs/adr/0024-unknown-is-an-outcome.md.

#include "api/yaml.h"
#include "base/text.h"
#include "controllers/testing/suite.h"
#include "support/refusing_transport.h"

namespace trireme::controllers {
namespace {

using test::RefusingTransport;

struct RefusalCase {
  const char* name;
  const char* controller;
  const char* refused;
  const char* action;
  const char* scene;
};
std::ostream& operator<<(std::ostream& out, const RefusalCase& row) { return out << row.name; }

class RefusalSuite : public ControllersSuite {
 protected:
  std::shared_ptr<net::Transport> connect() override {
    if (!wire_) wire_ = std::make_shared<RefusingTransport>(ControllersSuite::connect());
    return wire_;
  }

  /// Sends requests of the form "METHOD PATH YAML", separated by semicolons.
  void play(std::string scene) {
    constexpr std::pair<const char*, const char*> kAbbreviations[] = {
        {"$READY_POD", R"(POST /api/v1/nodes {metadata: {name: n1}, status: {conditions:
                            [{type: Ready, status: "True", lastHeartbeatTime: "2020-01-01T00:00:00Z"}]}};
                          POST $CORE/pods {metadata: {name: web}, spec: {nodeName: n1, $CONTAINERS}};
                          PUT $CORE/pods/web/status {metadata: {name: web},
                            status: {phase: Running, conditions: [{type: Ready, status: "True"}]}})"},
        {"$CORE", "/api/v1/namespaces/default"},
        {"$APPS", "/apis/apps/v1/namespaces/default"},
        {"$BATCH", "/apis/batch/v1/namespaces/default"},
        {"$JOB", "template: {spec: {restartPolicy: Never, $CONTAINERS}}"},
        {"$TEMPLATE", "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {$CONTAINERS}}"},
        {"$CONTAINERS", "containers: [{name: c, image: i}]"},
        {"$CLAIM", "accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}"},
        {"$VOLUME", "accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /v}"}};
    for (const auto& [name, text] : kAbbreviations) scene = replace_all(scene, name, text);
    for (const std::string_view step : split_list(scene, ';')) {
      const auto words = split_list(step, ' ');
      const auto body = api::parse_yaml(step.substr(step.find('{')));
      ASSERT_TRUE(body.ok()) << step;
      const net::Response answer = send(std::string(words[0]), std::string(words[1]), api::to_json(*body));
      ASSERT_LT(answer.status, 300) << answer.body;
    }
  }
  void start(const RefusalCase& row) {
    play(row.scene);
    wire_->refuse(row.refused);
    run(row.controller);
  }
  [[nodiscard]] bool advance_until_sent(std::string_view pattern, int times = 1) {
    return test::Eventually{}([&] {
      clock_->advance(std::chrono::seconds(2));
      return wire_->count(pattern) >= times;
    });
  }

  std::shared_ptr<RefusingTransport> wire_;
};

constexpr RefusalCase kConfirmingReads[] = {
    {"SilentNode", "nodelifecycle", "GET /leases n1", "PUT /status", "$READY_POD"},
    {"NodeWhoseLeaseMayBeRefused", "nodelifecycle", "PUT /nodes/n1", "PUT /pods/web/status",
     R"($READY_POD; POST /apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases {
          metadata: {name: n1}, spec: {renewTime: "2020-01-01T00:00:00.000000Z"}})"},
    {"PodWithoutNode", "podgc", "GET /nodes/gone", "DELETE /pods/web",
     "POST $CORE/pods {metadata: {name: web}, spec: {nodeName: gone, $CONTAINERS}}"},
    {"DependentWithoutOwner", "garbagecollector", "GET /secrets/gone", "DELETE /configmaps/owned",
     R"(POST $CORE/configmaps {metadata: {name: owned,
          ownerReferences: [{apiVersion: v1, kind: Secret, name: gone, uid: u}]}})"},
    {"EmptyNamespace", "namespace", "GET /shop/secrets", "PUT /shop/finalize",
     "POST /api/v1/namespaces {metadata: {name: shop}}; DELETE /api/v1/namespaces/shop {}"},
    {"EndpointsWithoutService", "endpoint", "GET /services/db", "DELETE /endpoints/db",
     "POST $CORE/endpoints {metadata: {name: db}}"},
    {"TokenWithoutAccount", "serviceaccount-token", "GET /serviceaccounts/gone", "DELETE /secrets/token",
     R"(POST $CORE/secrets {type: kubernetes.io/service-account-token,
          metadata: {name: token, annotations: {kubernetes.io/service-account.name: gone}}})"},
    {"VolumeWithoutClaim", "persistentvolume-binder", "GET /persistentvolumeclaims/gone", "PUT Released",
     R"(POST /api/v1/persistentvolumes {metadata: {name: v},
          spec: {$VOLUME, claimRef: {namespace: default, name: gone, uid: u}}})"},
    {"ClaimWithoutVolume", "persistentvolume-binder", "GET /persistentvolumes/gone", "PUT Lost",
     R"(POST $CORE/persistentvolumeclaims {spec: {$CLAIM, volumeName: gone},
          metadata: {name: data, annotations: {pv.kubernetes.io/bind-completed: "yes"}}})"},
    {"ClaimWithoutPods", "pvc-protection", "GET /default/pods", "PUT /persistentvolumeclaims/data",
     R"(POST $CORE/persistentvolumeclaims {spec: {$CLAIM},
          metadata: {name: data, finalizers: [kubernetes.io/pvc-protection]}};
        DELETE $CORE/persistentvolumeclaims/data {})"},
    {"LocalVolumeWithoutNode", "local-path-provisioner-controller", "GET /nodes/gone", "DELETE /persistentvolumes/",
     R"(POST /api/v1/persistentvolumes {metadata: {name: pvc-u, annotations: {
            pv.kubernetes.io/provisioned-by: trireme.io/local-path, local-path.trireme.io/node: gone}},
          spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, local: {path: /v/pvc-u_default_data},
            persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: default, name: data, uid: u},
            nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: k, operator: Exists}]}]}}}};
        PUT /api/v1/persistentvolumes/pvc-u/status {status: {phase: Released}, metadata: {name: pvc-u, annotations: {
            pv.kubernetes.io/provisioned-by: trireme.io/local-path, local-path.trireme.io/node: gone}}})"},
    {"PodWithoutJob", "job", "GET /jobs/gone", "PATCH /pods/web",
     R"(POST $CORE/pods {spec: {$CONTAINERS}, metadata: {name: web, finalizers: [batch.kubernetes.io/job-tracking],
          ownerReferences: [{apiVersion: batch/v1, kind: Job, name: gone, uid: u, controller: true}]}})"},
    {"ResourceClaimWithoutPod", "resource-claim-controller", "GET /pods/gone", "/resourceclaims/gpu/status",
     R"(POST /apis/resource.k8s.io/v1/namespaces/default/resourceclaims {metadata: {name: gpu}, spec: {}};
        PUT /apis/resource.k8s.io/v1/namespaces/default/resourceclaims/gpu/status {metadata: {name: gpu}, spec: {},
          status: {allocation: {}, reservedFor: [{resource: pods, name: gone, uid: u}]}})"},
    {"CronJobWithoutItsJob", "cronjob", "GET /jobs/gone", "/cronjobs/nightly/status",
     R"(POST $BATCH/cronjobs {metadata: {name: nightly},
          spec: {schedule: "@yearly", suspend: true, jobTemplate: {spec: {$JOB}}}};
        PUT $BATCH/cronjobs/nightly/status {metadata: {name: nightly},
          status: {active: [{kind: Job, namespace: default, name: gone, uid: u}]}})"},
    {"ExpiredJob", "ttl-after-finished", "GET /jobs/old", "DELETE /jobs/old",
     R"(POST $BATCH/jobs {metadata: {name: old}, spec: {ttlSecondsAfterFinished: 1, $JOB}};
        PUT $BATCH/jobs/old/status {metadata: {name: old}, status: {startTime: "2020-01-01T00:00:00Z", conditions: [
          {type: FailureTarget, status: "True"},
          {type: Failed, status: "True", lastTransitionTime: "2020-01-01T00:00:00Z"}]}})"},
};

class ConfirmingRead : public RefusalSuite, public ::testing::WithParamInterface<RefusalCase> {};

TEST_P(ConfirmingRead, TheActionWaitsForAnAnswer) {
  ASSERT_NO_FATAL_FAILURE(start(GetParam()));
  ASSERT_TRUE(advance_until_sent(GetParam().refused, 3));
  EXPECT_EQ(wire_->count(GetParam().action), 0);
  wire_->refuse("");
  EXPECT_TRUE(advance_until_sent(GetParam().action));
}
INSTANTIATE_TEST_SUITE_P(Unknown, ConfirmingRead, ::testing::ValuesIn(kConfirmingReads));

constexpr RefusalCase kIndependentWrites[] = {
    {"PodsWithoutTheTaint", "nodelifecycle", "PUT /nodes/n1 unreachable", "PUT /pods/web/status", "$READY_POD"},
    {"PodsWithoutTheNodesStatus", "nodelifecycle", "PUT /nodes/n1", "PUT /pods/web/status", "$READY_POD"},
    {"TaintWithoutThePods", "nodelifecycle", "PUT /pods/web", "PUT /nodes/n1 unreachable", "$READY_POD"},
    {"DaemonOfAnotherNode", "daemonset", "POST /pods node-1", "POST /pods node-2",
     R"(POST /api/v1/nodes {metadata: {name: node-1}}; POST /api/v1/nodes {metadata: {name: node-2}};
        POST $APPS/daemonsets {metadata: {name: web}, spec: {$TEMPLATE}})"},
    {"AnotherParallelOrdinal", "statefulset", "POST /pods store-0", "POST /pods store-1",
     "POST $APPS/statefulsets {metadata: {name: store}, spec: {replicas: 2, podManagementPolicy: Parallel, "
     "$TEMPLATE}}"},
    {"RolloutWithoutItsStatus", "deployment", "PUT /deployments/web/status", "PUT /replicasets/old",
     R"(POST $APPS/replicasets {metadata: {name: old, labels: {a: b}}, spec: {selector: {matchLabels: {a: b}},
          template: {metadata: {labels: {a: b, c: d}}, spec: {$CONTAINERS}}}};
        POST $APPS/deployments {metadata: {name: web},
          spec: {strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}, $TEMPLATE}})"},
    {"AnotherEphemeralClaim", "ephemeral-volume", "POST /persistentvolumeclaims web-one",
     "POST /persistentvolumeclaims web-two",
     R"(POST $CORE/pods {metadata: {name: web}, spec: {$CONTAINERS, volumes: [
          {name: one, ephemeral: {volumeClaimTemplate: {spec: {$CLAIM}}}},
          {name: two, ephemeral: {volumeClaimTemplate: {spec: {$CLAIM}}}}]}})"},
    {"NamespaceWithoutItsStatus", "namespace", "PUT /shop/status", "PUT /shop/finalize",
     "POST /api/v1/namespaces {metadata: {name: shop}}; DELETE /api/v1/namespaces/shop {}"},
};

class IndependentWrite : public RefusalSuite, public ::testing::WithParamInterface<RefusalCase> {};

TEST_P(IndependentWrite, IsAttemptedWhileAnotherIsRefused) {
  ASSERT_NO_FATAL_FAILURE(start(GetParam()));
  ASSERT_TRUE(advance_until_sent(GetParam().refused));
  EXPECT_TRUE(advance_until_sent(GetParam().action));
}
INSTANTIATE_TEST_SUITE_P(Unknown, IndependentWrite, ::testing::ValuesIn(kIndependentWrites));

TEST_F(RefusalSuite, ARangeStaysTakenWhileItsWriteIsUnconfirmed) {
  ControllerOptions options;
  options.allocate_node_cidrs = true;
  options.cluster_cidrs = {"10.244.0.0/24"};
  create(node("n1"));
  wire_->refuse("/nodes/n1");
  run("nodeipam", options);
  ASSERT_TRUE(advance_until_sent("GET /nodes/n1"));
  create(node("n2"));
  ASSERT_TRUE(until_quiet());
  EXPECT_EQ(wire_->count("PATCH /nodes/n2"), 0);
  ASSERT_EQ(send("DELETE", "/api/v1/nodes/n1").status, 200);
  wire_->refuse("");
  EXPECT_TRUE(advance_until_sent("PATCH /nodes/n2"));
}

TEST_F(RefusalSuite, AClaimBindsOnceItsDelayingClassIsDeleted) {
  play(R"(POST /apis/storage.k8s.io/v1/storageclasses {metadata: {name: late}, provisioner: p,
            volumeBindingMode: WaitForFirstConsumer};
          POST /api/v1/persistentvolumes {metadata: {name: v}, spec: {$VOLUME, storageClassName: late}};
          POST $CORE/persistentvolumeclaims {metadata: {name: data}, spec: {$CLAIM, storageClassName: late}})");
  run("persistentvolume-binder");
  ASSERT_TRUE(until_quiet());
  play("DELETE /apis/storage.k8s.io/v1/storageclasses/late {}");
  EXPECT_TRUE(advance_until_sent("PUT /data/status Bound"));
}

TEST_F(RefusalSuite, ADaemonLeavesANodeThatIsRecreatedWithoutItsLabel) {
  play(R"(POST $CORE/pods {metadata: {name: left, labels: {a: b}}, spec: {nodeName: n1, $CONTAINERS}};
          POST $APPS/daemonsets {metadata: {name: web}, spec: {selector: {matchLabels: {a: b}},
            template: {metadata: {labels: {a: b}}, spec: {nodeSelector: {disk: ssd}, $CONTAINERS}}}})");
  run("daemonset");
  ASSERT_TRUE(until_quiet());
  ASSERT_EQ(wire_->count("DELETE /pods/left"), 0);
  create(node("n1"));
  ASSERT_TRUE(until_quiet());
  EXPECT_EQ(wire_->count("DELETE /pods/left"), 1);
}

}  // namespace
}  // namespace trireme::controllers
