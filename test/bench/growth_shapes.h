#pragma once

#include <functional>
#include <string>
#include <vector>

#include "api/codec.h"
#include "api/types/metav1.h"
#include "base/base64.h"
#include "bench/objects.h"
#include "bench/server_process.h"
#include "net/x509.h"

/// The loads of growth_bench.
namespace trireme::bench::growth {

/// One way in which a cluster fills.
struct Shape {
  std::string name;
  std::string unit;  ///< What `add` does, in words.
  int count = 0;
  std::function<void(net::Transport&, int number)> add;
  /// Whether the controllers have done their part of the first `units`. Null: they have none.
  std::function<bool(net::Transport&, int units)> is_done = nullptr;
  std::function<void(net::Transport&)> prepare = nullptr;
  std::vector<std::string> trireme_flags = {};
};

inline constexpr std::string_view kTime = "2026-01-01T00:00:00Z";

inline std::string path_of(std::string_view api, std::string_view resource) {
  return fmt::format("{}/namespaces/default/{}", api, resource);
}

inline int count_objects(net::Transport& api, const std::string& path) {
  net::Request list = request("GET", path + "?limit=1");
  list.headers.set("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1");
  const auto page = must(api::decode_json<api::metav1::PartialObjectMetadataList>(must(api.round_trip(list)).body));
  return static_cast<int>(std::ssize(page.items) + page.metadata.remaining_item_count.value_or(0));
}

inline auto has_each(std::string path, int per_unit) {
  return [path = std::move(path), per_unit](net::Transport& api, int units) {
    return count_objects(api, path) >= units * per_unit;
  };
}

/// Sends a request as another user, again while it is forbidden: upstream's authorizers learn of objects with a delay.
inline void send_as(net::Transport& api, net::Request sent, const std::string& user, const std::string& group) {
  sent.headers.set("Impersonate-User", user);
  sent.headers.set("Impersonate-Group", group);
  await([&] { return must(api.round_trip(sent)).status == 200; }, sent.target, std::chrono::seconds(60));
}

inline net::Request patch(std::string path, std::string_view type, std::string body) {
  net::Request result = request("PATCH", std::move(path), std::move(body));
  result.headers.set("Content-Type", fmt::format("application/{}", type));
  return result;
}

inline auto with_nodes(int count) {
  return [count](net::Transport& api) {
    for (int i = 0; i < count; ++i) {
      create(api, "/api/v1/nodes", node_json(i, kTime));
    }
  };
}

inline std::string add_deployment(net::Transport& api, int number) {
  std::string app = fmt::format("app-{}", number);
  create(api, path_of("/apis/apps/v1", "deployments"), deployment_json(app, 2));
  return app;
}

inline void add_definition(net::Transport& api, int number) {
  create(api, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
         fmt::format(R"({{"metadata":{{"name":"w{0}s.g{1}.example.com"}},"spec":{{"group":"g{1}.example.com",
      "scope":"Namespaced","names":{{"plural":"w{0}s","kind":"W{0}"}},"versions":[{{"name":"v1","served":true,
      "storage":true,"schema":{{"openAPIV3Schema":{{"type":"object","properties":{{"spec":{{"type":"object",
      "properties":{{"items":{{"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["name"],
      "items":{{"type":"object","required":["name"],
      "properties":{{"name":{{"type":"string"}},"value":{{"type":"integer"}}}}}}}}}}}}}}}}}}}}]}}}})",
                     number, number / 10));
  const auto list = request("GET", fmt::format("/apis/g{}.example.com/v1/w{}s", number / 10, number));
  if (number % 10 == 0) await([&] { return must(api.round_trip(list)).status == 200; }, list.target);
}

inline void add_tenant(net::Transport& api, int number) {
  const std::string name = fmt::format("tenant-{}", number);
  create(api, "/api/v1/namespaces", named_json(name));
  create(api, fmt::format("/apis/rbac.authorization.k8s.io/v1/namespaces/{}/rolebindings", name),
         fmt::format(R"({{"metadata":{{"name":"a"}},"subjects":[{{"kind":"User","name":"{}"}}],
      "roleRef":{{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"view"}}}})",
                     name));
  send_as(api, request("GET", fmt::format("/api/v1/namespaces/{}/pods", name)), name, "tenants");
}

inline void add_working_node(net::Transport& api, int number) {
  const std::string node = node_name(number);
  const auto as_node = [&](net::Request sent) { send_as(api, std::move(sent), "system:node:" + node, "system:nodes"); };
  create(api, "/api/v1/nodes", node_json(number, kTime));
  for (int i = 0; i < 5; ++i) {
    create(api, path_of("/api/v1", "pods"),
           fmt::format(R"({{"metadata":{{"name":"{0}-{1}"}},"spec":{{"nodeName":"{0}",
        "imagePullSecrets":[{{"name":"login"}}],"containers":[{{"name":"main","image":"app"}}]}}}})",
                       node, i));
    as_node(request("GET", path_of("/api/v1", "secrets/login")));
  }
  as_node(patch(fmt::format("/api/v1/nodes/{}/status", node), "strategic-merge-patch+json",
                fmt::format(R"({{"status":{{{}}}}})", node_conditions("2026-01-01T00:01:00Z"))));
  as_node(request("GET", "/api/v1/pods?fieldSelector=spec.nodeName%3D" + node));
}

inline void apply_twice(net::Transport& api, int number) {
  for (const int value : {1, 2}) {
    std::string items;
    for (int i = 0; i < 60; ++i) items += fmt::format(R"({}{{"name":"i{}","value":{}}})", i > 0 ? "," : "", i, value);
    expect(
        api,
        patch(path_of("/apis/g0.example.com/v1", fmt::format("w0s/w{}?fieldManager=bench", number)), "apply-patch+yaml",
              fmt::format(R"({{"apiVersion":"g0.example.com/v1","kind":"W0","metadata":{{"name":"w{}"}},
          "spec":{{"items":[{}]}}}})",
                          number, items)),
        value == 1 ? 201 : 200);
  }
}

inline void add_budget(net::Transport& api, int number) {
  const std::string app = add_deployment(api, number);
  create(api, path_of("/apis/policy/v1", "poddisruptionbudgets"),
         fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{"maxUnavailable":1,"selector":{{"matchLabels":{}}}}}}})",
                     app, app_labels(app)));
}

inline void add_autoscaler(net::Transport& api, int number) {
  const std::string app = add_deployment(api, number);
  create(api, path_of("/apis/autoscaling/v2", "horizontalpodautoscalers"),
         fmt::format(R"({{"metadata":{{"name":"{0}"}},"spec":{{"minReplicas":3,"maxReplicas":5,
      "scaleTargetRef":{{"apiVersion":"apps/v1","kind":"Deployment","name":"{0}"}}}}}})",
                     app));
}

inline void add_policy(net::Transport& api, int number) {
  constexpr std::string_view kPolicies = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic";
  create(api, fmt::format("{}ies", kPolicies),
         fmt::format(R"cel({{"metadata":{{"name":"p{0}"}},"spec":{{
      "matchConstraints":{{"objectSelector":{{"matchLabels":{{"policy":"p{0}"}}}},"resourceRules":[{{"apiGroups":[""],
      "apiVersions":["v1"],"operations":["CREATE"],"resources":["configmaps"]}}]}},
      "validations":[{{"expression":"object.metadata.name.startsWith('c{0}')"}}]}}}})cel",
                     number));
  create(api, fmt::format("{}ybindings", kPolicies),
         fmt::format(R"({{"metadata":{{"name":"p{0}"}},"spec":{{"policyName":"p{0}","validationActions":["Deny"]}}}})",
                     number));
  create(api, path_of("/api/v1", "configmaps"),
         fmt::format(R"({{"metadata":{{"name":"c{0}","labels":{{"policy":"p{0}"}}}}}})", number));
}

inline void add_daemon_sets(net::Transport& api) {
  for (const std::string_view app : {"logs", "network", "storage"}) {
    create(api, path_of("/apis/apps/v1", "daemonsets"),
           fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{{}}}}})", app, pod_template(app)));
  }
}

inline void add_event(net::Transport& api, int number) {
  const std::string events = path_of("/api/v1", "events");
  create(api, events,
         fmt::format(R"({{"metadata":{{"name":"e{0}"}},"reason":"Pulled","type":"Normal","count":1,
      "message":"The image is present","involvedObject":{{"kind":"Pod","namespace":"default","name":"p{0}"}}}})",
                     number));
  expect(api, patch(fmt::format("{}/e{}", events, number), "strategic-merge-patch+json", R"({"count":2})"), 200);
}

inline void add_and_delete_namespace(net::Transport& api, int number) {
  const std::string name = fmt::format("brief-{}", number);
  create(api, "/api/v1/namespaces", named_json(name));
  create(api, fmt::format("/api/v1/namespaces/{}/configmaps", name), named_json("a"));
  expect(api, request("DELETE", "/api/v1/namespaces/" + name), 200);
}

/// With the labels and the default anti-affinity of common charts.
inline void add_chart(net::Transport& api, int number) {
  const std::string app = fmt::format("app-{}", number);
  const std::string labels = fmt::format(R"({{"app.kubernetes.io/component":"primary","app.kubernetes.io/instance":"{}",
      "app.kubernetes.io/name":"database"}})",
                                         app);
  create(api, path_of("/apis/apps/v1", "deployments"),
         fmt::format(R"({{"metadata":{{"name":"{0}"}},"spec":{{"replicas":3,"selector":{{"matchLabels":{1}}},
      "template":{{"metadata":{{"labels":{1}}},"spec":{{"containers":[{{"name":"main","image":"app"}}],
      "affinity":{{"podAntiAffinity":{{"preferredDuringSchedulingIgnoredDuringExecution":[{{"weight":1,
      "podAffinityTerm":{{"topologyKey":"kubernetes.io/hostname","labelSelector":{{"matchLabels":{1}}}}}}}]}}}}}}}}}}}})",
                     app, labels));
  create(
      api, path_of("/api/v1", "services"),
      fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{"selector":{},"ports":[{{"port":8080}}]}}}})", app, labels));
}

inline void add_pending_pod(net::Transport& api, int number) {
  const std::string pods = path_of("/api/v1", "pods");
  create(api, pods,
         fmt::format(R"({{"metadata":{{"name":"large-{}"}},"spec":{{"containers":
      [{{"name":"main","image":"app","resources":{{"requests":{{"cpu":"64"}}}}}}]}}}})",
                     number));
  create(api, pods,
         fmt::format(R"({{"metadata":{{"name":"brief-{}"}},"spec":{{"nodeName":"{}","containers":
      [{{"name":"main","image":"app","resources":{{"requests":{{"cpu":"1"}}}}}}]}}}})",
                     number, node_name(number % 200)));
  expect(api, request("DELETE", fmt::format("{}/brief-{}?gracePeriodSeconds=0", pods, number)), 200);
}

inline void add_claim(net::Transport& api, const std::string& name, std::string_view size) {
  create(api, path_of("/api/v1", "persistentvolumeclaims"),
         fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{"storageClassName":"static",
      "accessModes":["ReadWriteOnce"],"resources":{{"requests":{{"storage":"{}"}}}}}}}})",
                     name, size));
}

inline void add_volume(net::Transport& api, int number) {
  create(
      api, "/api/v1/persistentvolumes",
      fmt::format(R"({{"metadata":{{"name":"v{0}"}},"spec":{{"storageClassName":"static","capacity":{{"storage":"1Gi"}},
      "accessModes":["ReadWriteOnce"],"nfs":{{"server":"nfs.example","path":"/v{0}"}}}}}})",
                  number));
}

inline void add_volume_and_claim(net::Transport& api, int number) {
  if (number % 10 == 0) add_claim(api, fmt::format("large-{}", number), "1Ti");
  add_volume(api, number);
  add_claim(api, fmt::format("c{}", number), "1Gi");
}

inline bool are_bound(net::Transport& api, int units) {
  const std::string path = path_of("/api/v1", fmt::format("persistentvolumeclaims/c{}", units - 1));
  return units == 0 || must(api.round_trip(request("GET", path))).body.contains(R"("phase":"Bound")");
}

inline void add_quota(net::Transport& api) {
  with_nodes(50)(api);
  const std::string path = path_of("/api/v1", "resourcequotas");
  create(api, path, R"({"metadata":{"name":"team"},"spec":{"hard":{"pods":"100k","requests.cpu":"10k"}}})");
  await([&] { return must(api.round_trip(request("GET", path))).body.contains(R"("used":)"); }, path);
}

inline void add_job(net::Transport& api, int number) {
  create(api, path_of("/apis/batch/v1", "jobs"),
         fmt::format(R"({{"metadata":{{"name":"job-{}"}},"spec":{{"template":{{"spec":{{"restartPolicy":"Never",
      "containers":[{{"name":"main","image":"app","resources":{{"requests":{{"cpu":"10m"}}}}}}]}}}}}}}})",
                     number));
}

inline void add_stateful_set(net::Transport& api, int number) {
  const std::string app = fmt::format("app-{}", number);
  add_volume(api, number);
  create(api, path_of("/apis/apps/v1", "statefulsets"),
         fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{{},"volumeClaimTemplates":[{{"metadata":{{"name":"data"}},
      "spec":{{"storageClassName":"static","accessModes":["ReadWriteOnce"],"resources":{{"requests":{{"storage":"1Gi"}}}}}}}}]}}}})",
                     app, pod_template(app)));
}

inline void add_operator(net::Transport& api, int number) {
  add_definition(api, number);
  create(
      api, "/apis/rbac.authorization.k8s.io/v1/clusterroles",
      fmt::format(R"({{"metadata":{{"name":"w{0}s","labels":{{"rbac.authorization.k8s.io/aggregate-to-view":"true"}}}},
      "rules":[{{"apiGroups":["g{1}.example.com"],"resources":["w{0}s"],"verbs":["get","list","watch"]}}]}})",
                  number, number / 10));
}

inline void add_joining_node(net::Transport& api, int number) {
  static const std::string key = must(net::generate_key());
  const std::string user = "system:node:" + node_name(number);
  create(api, "/api/v1/nodes", node_json(number, kTime));
  const std::string pem = must(net::create_request(
      key, {.common_name = user, .organizations = {"system:nodes"}, .ip_addresses = {node_address(number)}}));
  net::Request post = request("POST", "/apis/certificates.k8s.io/v1/certificatesigningrequests",
                              fmt::format(R"({{"metadata":{{"generateName":"csr-"}},"spec":{{"request":"{}",
      "signerName":"kubernetes.io/kubelet-serving","usages":["digital signature","server auth"]}}}})",
                                          base64_encode(pem)));
  post.headers.set("Impersonate-User", user);
  post.headers.set("Impersonate-Group", "system:nodes");
  expect(api, post, 201);
}

inline void add_balancer(net::Transport& api, int number) {
  const std::string app = fmt::format("app-{}", number);
  create(api, path_of("/api/v1", "services"),
         fmt::format(
             R"({{"metadata":{{"name":"{}"}},"spec":{{"type":"LoadBalancer","selector":{},"ports":[{{"port":{}}}]}}}})",
             app, app_labels(app), 11'000 + number));
}

inline constexpr std::string_view kDevices = "/apis/resource.k8s.io/v1";

inline void add_device_class(net::Transport& api) {
  create(api, fmt::format("{}/deviceclasses", kDevices), R"({"metadata":{"name":"gpu"},
      "spec":{"selectors":[{"cel":{"expression":"device.driver == 'gpu.example.com'"}}]}})");
  create(api, path_of(kDevices, "resourceclaimtemplates"), R"({"metadata":{"name":"gpu"},
      "spec":{"spec":{"devices":{"requests":[{"name":"gpu","exactly":{"deviceClassName":"gpu"}}]}}}})");
}

/// `spec`: further members, each followed by a comma.
inline void add_pod(net::Transport& api, std::string_view name, std::string_view labels, std::string_view spec = "") {
  create(api, path_of("/api/v1", "pods"),
         fmt::format(R"({{"metadata":{{"name":"{}","labels":{}}},
      "spec":{{{}"containers":[{{"name":"main","image":"app"}}]}}}})",
                     name, labels, spec));
}

inline bool are_scheduled(net::Transport& api, int /*units*/) {
  const auto unbound = request("GET", path_of("/api/v1", "pods?resourceVersion=0&fieldSelector=spec.nodeName%3D"));
  return must(api.round_trip(unbound)).body.contains(R"("items":[])");
}

inline void add_node_with_devices(net::Transport& api, int number) {
  create(api, "/api/v1/nodes", node_json(number, kTime));
  create(api, fmt::format("{}/resourceslices", kDevices),
         fmt::format(R"({{"metadata":{{"name":"{0}"}},"spec":{{"driver":"gpu.example.com","nodeName":"{0}",
      "pool":{{"name":"{0}","generation":1,"resourceSliceCount":1}},
      "devices":[{{"name":"a"}},{{"name":"b"}},{{"name":"c"}},{{"name":"d"}}]}}}})",
                     node_name(number)));
  for (int i = 0; i < 2; ++i) {
    add_pod(api, fmt::format("p{}-{}", number, i), "{}",
            R"("resourceClaims":[{"name":"gpu","resourceClaimTemplateName":"gpu"}],)");
  }
}

inline void describe_pod(net::Transport& api, int number) {
  const std::string events = path_of("/api/v1", "events");
  for (const char* reason : {"Pulled", "Created", "Started"}) {
    create(api, events,
           fmt::format(R"({{"metadata":{{"generateName":"p{0}."}},"reason":"{1}","type":"Normal",
      "involvedObject":{{"kind":"Pod","namespace":"default","name":"p{0}","uid":"u{0}"}}}})",
                       number, reason));
  }
  expect(api,
         request("GET", fmt::format("{0}?limit=500&fieldSelector=involvedObject.name%3Dp{1},"
                                    "involvedObject.namespace%3Ddefault,involvedObject.uid%3Du{1}",
                                    events, number)),
         200);
}

inline void add_budget_by_key(net::Transport& api, int number) {
  add_pod(api, fmt::format("p{}", number), fmt::format(R"({{"team-{}":"yes"}})", number));
  create(api, path_of("/apis/policy/v1", "poddisruptionbudgets"),
         fmt::format(R"({{"metadata":{{"name":"b{0}"}},"spec":{{"minAvailable":1,"selector":{{"matchExpressions":
      [{{"key":"team-{0}","operator":"Exists"}},{{"key":"tier","operator":"NotIn","values":["batch"]}}]}}}}}})",
                     number));
}

inline void add_node_and_neighbour(net::Transport& api, int number) {
  create(api, "/api/v1/nodes", node_json(number, kTime));
  add_pod(api, fmt::format("p{}", number), R"({"app":"a"})",
          R"("affinity":{"podAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":[{
      "topologyKey":"topology.kubernetes.io/zone","labelSelector":{"matchLabels":{"app":"a"}}}]}},)");
}

inline void add_large_service(net::Transport& api) {
  add_quota(api);
  create(api, path_of("/api/v1", "services"), service_json("app-0"));
  add_budget(api, 0);
}

inline void add_backend(net::Transport& api, int number) {
  const std::string pods = path_of("/api/v1", "pods");
  create(api, pods,
         fmt::format(R"({{"metadata":{{"name":"p{}","labels":{}}},"spec":{{"nodeName":"{}","containers":
      [{{"name":"main","image":"app","resources":{{"requests":{{"cpu":"10m"}}}}}}]}}}})",
                     number, app_labels("app-0"), node_name(number % 50)));
  expect(api,
         patch(fmt::format("{}/p{}/status", pods, number), "merge-patch+json",
               fmt::format(R"({{"status":{{"phase":"Running","podIP":"10.128.{}.{}",
      "conditions":[{{"type":"Ready","status":"True"}}]}}}})",
                           number / 250, 1 + number % 250)),
         200);
}

inline void add_pod_and_list_others(net::Transport& api, int number) {
  add_pod(api, fmt::format("p{}", number), R"({"tier":"web"})");
  for (const std::string selector : {"canary", "!tier", "tier!%3Dweb"})
    expect(api, request("GET", path_of("/api/v1", "pods?labelSelector=" + selector)), 200);
}

inline void add_node_and_workload(net::Transport& api, int number) {
  create(api, "/api/v1/nodes", node_json(number, kTime));
  add_deployment(api, number);
}

inline void add_spare_volume(net::Transport& api, int number) {
  add_volume(api, 2 * number);
  add_volume(api, 2 * number + 1);
  add_claim(api, fmt::format("c{}", number), "1Gi");
}

inline void add_claim_before_volume(net::Transport& api, int number) {
  add_claim(api, fmt::format("c{}", number), "500Mi");
  add_volume(api, number);
}

inline void add_local_class(net::Transport& api) {
  create(api, "/apis/storage.k8s.io/v1/storageclasses", R"({"metadata":{"name":"static"},
      "provisioner":"kubernetes.io/no-provisioner","volumeBindingMode":"WaitForFirstConsumer"})");
}

inline void add_node_with_disks(net::Transport& api, int number) {
  create(api, "/api/v1/nodes", node_json(number, kTime));
  for (const char disk : {'a', 'b'}) {
    create(api, "/api/v1/persistentvolumes",
           fmt::format(R"({{"metadata":{{"name":"{0}-{1}"}},"spec":{{"storageClassName":"static",
      "capacity":{{"storage":"1Gi"}},"accessModes":["ReadWriteOnce"],"local":{{"path":"/mnt/{1}"}},
      "nodeAffinity":{{"required":{{"nodeSelectorTerms":[{{"matchExpressions":[
      {{"key":"kubernetes.io/hostname","operator":"In","values":["{0}"]}}]}}]}}}}}}}})",
                       node_name(number), disk));
  }
  add_claim(api, fmt::format("c{}", number), "1Gi");
  create(api, path_of("/api/v1", "pods"),
         fmt::format(R"({{"metadata":{{"name":"p{0}"}},"spec":{{"containers":[{{"name":"main","image":"redis"}}],
      "volumes":[{{"name":"data","persistentVolumeClaim":{{"claimName":"c{0}"}}}}]}}}})",
                     number));
}

inline void add_shared_devices(net::Transport& api) {
  add_device_class(api);
  create(api, fmt::format("{}/resourceslices", kDevices), R"({"metadata":{"name":"fabric"},
      "spec":{"driver":"fabric.example.com","allNodes":true,"devices":[{"name":"a"}],
      "pool":{"name":"fabric","generation":1,"resourceSliceCount":1}}})");
}

inline void add_webhook(net::Transport& api, int number) {
  create(api, "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
         fmt::format(R"({{"metadata":{{"name":"w{0}"}},"webhooks":[{{"name":"w{0}.example.com","sideEffects":"None",
      "admissionReviewVersions":["v1"],"clientConfig":{{"service":{{"namespace":"default","name":"w{0}"}}}},
      "rules":[{{"apiGroups":["g{0}.example.com"],"apiVersions":["*"],"operations":["*"],"resources":["w{0}s"]}}]}}]}})",
                     number));
  for (int i = 0; i < 10; ++i)
    create(api, path_of("/api/v1", "configmaps"), named_json(fmt::format("c{}-{}", number, i)));
}

inline std::vector<Shape> shapes() {
  const std::string pods = path_of("/api/v1", "pods");
  return {
      {"tenants", "a namespace, a RoleBinding, one request of its user", 3000, add_tenant,
       has_each("/api/v1/configmaps", 1)},
      {"services", "a Deployment of two with its Service, all in one namespace", 2000,
       [](net::Transport& api, int i) {
         create(api, path_of("/api/v1", "services"), service_json(add_deployment(api, i)));
       },
       has_each(pods, 2), with_nodes(50)},
      {"nodes", "a node that gets five pods, reads their secret, reports its status, lists its pods", 2000,
       add_working_node, nullptr,
       [](net::Transport& api) { create(api, path_of("/api/v1", "secrets"), secret_json("login", 100)); }},
      {"secrets", "a Secret of 100 KB", 1000,
       [](net::Transport& api, int i) {
         create(api, path_of("/api/v1", "secrets"), secret_json(fmt::format("s{}", i), 100'000));
       }},
      {"applies", "two applies of a custom resource with 60 keyed items", 3000, apply_twice, nullptr,
       [](net::Transport& api) { add_definition(api, 0); }},
      {"budgets", "a Deployment of two with its disruption budget", 1000, add_budget, has_each(pods, 2),
       with_nodes(50)},
      {"autoscalers", "a Deployment of two that its autoscaler raises to three", 500, add_autoscaler, has_each(pods, 3),
       with_nodes(50)},
      {"policies", "an admission policy, its binding, and an object that it checks", 300, add_policy},
      {"daemonsets", "a node that gets the pods of three DaemonSets", 1000,
       [](net::Transport& api, int i) { create(api, "/api/v1/nodes", node_json(i, kTime)); }, has_each(pods, 3),
       add_daemon_sets},
      {"charts", "a Deployment of three with soft anti-affinity, and its Service; 200 nodes", 1500, add_chart,
       has_each(pods, 3), with_nodes(200)},
      {"pending", "a pod that fits none of 200 nodes, while another pod comes and goes", 2000, add_pending_pod, nullptr,
       with_nodes(200)},
      {"volumes", "a static volume and its claim; one more claim in ten fits no volume", 2000, add_volume_and_claim,
       are_bound},
      {"jobs", "a Job in a namespace with a quota", 2000, add_job, has_each(pods, 1), add_quota},
      {"databases", "a StatefulSet of one, with a static volume", 1000, add_stateful_set, has_each(pods, 1),
       with_nodes(50)},
      {"operators", "a custom resource definition, and an aggregated role for it", 500, add_operator},
      {"joins", "a node that asks for its serving certificate", 2000, add_joining_node},
      {"balancers", "a LoadBalancer Service on the addresses of 50 nodes", 1000, add_balancer, nullptr, with_nodes(50)},
      {"events", "an event that is repeated once", 10'000, add_event},
      {"devices", "a node with four devices, and two pods that each claim one by a template", 400,
       add_node_with_devices, are_scheduled, add_device_class},
      {"describes", "three events of a pod, then the list that `kubectl describe` asks for", 1500, describe_pod},
      {"selectors", "a pod, and a disruption budget that selects it by `Exists` and `NotIn`", 1500, add_budget_by_key,
       are_scheduled, with_nodes(50)},
      {"zones", "a node, and a pod with required affinity to the zone of the others", 1000, add_node_and_neighbour,
       are_scheduled},
      {"approvals", "a Service, and a node that asks for its serving certificate", 1000,
       [](net::Transport& api, int i) {
         create(api, path_of("/api/v1", "services"), service_json(fmt::format("app-{}", i)));
         add_joining_node(api, i);
       }},
      {"backends", "one more ready pod of one Service, budget and quota", 2000, add_backend, nullptr,
       add_large_service},
      {"exclusions", "a pod, and lists by `Exists`, `DoesNotExist` and `NotIn`", 2000, add_pod_and_list_others,
       are_scheduled, with_nodes(50)},
      {"workloads", "a node, and a Deployment of two", 1000, add_node_and_workload, has_each(pods, 2)},
      {"spares", "two static volumes and one claim", 1000, add_spare_volume, are_bound},
      {"latecomers", "a claim, and then a static volume of twice its size", 1000, add_claim_before_volume, are_bound},
      {"disks", "a node with two local volumes, and a pod that claims one", 500, add_node_with_disks, are_scheduled,
       add_local_class},
      {"fabrics", "as \"devices\", with one more device that all nodes reach", 400, add_node_with_devices,
       are_scheduled, add_shared_devices},
      {"webhooks", "a webhook for another resource, and ten ConfigMaps", 300, add_webhook},
      {"entrances", "one more node of a LoadBalancer Service", 1000,
       [](net::Transport& api, int i) { create(api, "/api/v1/nodes", node_json(i, kTime)); }, nullptr,
       [](net::Transport& api) { add_balancer(api, 0); }},
      {"ranges",
       "a LoadBalancer Service with an address from a range",
       1000,
       add_balancer,
       nullptr,
       nullptr,
       {"--load-balancer-ip-range=198.18.0.0/16"}},
      {"namespaces", "a namespace that is deleted, among 500 definitions", 30, add_and_delete_namespace,
       [](net::Transport& api, int) { return count_objects(api, "/api/v1/namespaces") == 4; },
       [](net::Transport& api) {
         for (int i = 0; i < 500; ++i) add_definition(api, i);
         // The first deletion makes a server open the storage of every kind.
         add_and_delete_namespace(api, -1);
       }},
  };
}

}  // namespace trireme::bench::growth
