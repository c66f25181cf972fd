#include <thread>

#include "api/types/apiextensionsv1.h"
#include "api/value.h"
#include "controllers/support/custom_kinds.h"
#include "controllers/testing/suite.h"
#include "support/eventually.h"

namespace trireme::controllers {
namespace {

using api::corev1::ConfigMap;
using api::corev1::Secret;

/// Answers 500 to everything that concerns widgets while `broken`, as a server does whose conversion webhook is away.
class FaultyTransport final : public net::Transport {
 public:
  FaultyTransport(std::shared_ptr<net::Transport> next, const std::atomic<bool>& broken)
      : next_(std::move(next)), broken_(broken) {}
  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    if (!fails(request)) return next_->round_trip(request, stop);
    net::Response answer;
    answer.status = 500;
    answer.body = R"({"kind":"Status","apiVersion":"v1","status":"Failure","reason":"InternalError","code":500})";
    return answer;
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    if (fails(request)) return Status::unavailable("broken");
    return next_->open(request, stop);
  }
  bool local() const override { return next_->local(); }

 private:
  bool fails(const net::Request& request) const { return broken_ && request.target.contains("/widgets"); }
  std::shared_ptr<net::Transport> next_;
  const std::atomic<bool>& broken_;
};

class GarbageCollectorSuite : public ControllersSuite {
 protected:
  std::shared_ptr<net::Transport> connect() override {
    return std::make_shared<FaultyTransport>(ControllersSuite::connect(), widgets_broken_);
  }
  std::atomic<bool> widgets_broken_ = false;

  ConfigMap map(const std::string& name, const std::vector<ConfigMap>& owners = {}, const std::string& ns = "default") {
    ConfigMap out;
    out.metadata.namespace_ = ns;
    out.metadata.name = name;
    for (const ConfigMap& owner : owners) out.metadata.owner_references.push_back(reference(owner));
    return out;
  }
  static api::metav1::OwnerReference reference(const ConfigMap& owner) {
    api::metav1::OwnerReference out;
    out.api_version = "v1";
    out.kind = "ConfigMap";
    out.name = owner.metadata.name;
    out.uid = owner.metadata.uid;
    out.block_owner_deletion = true;
    return out;
  }
  void make_namespace(const std::string& name) {
    api::corev1::Namespace ns;
    ns.metadata.name = name;
    create(ns);
  }
  Status remove_map(const std::string& name, const std::string& policy) {
    client::DeleteOptions options;
    options.propagation_policy = policy;
    return remove<ConfigMap>("default", name, options);
  }

  // Widgets, which a definition brings. The first of its versions is the one to store.
  static constexpr const char* kDefinitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
  static constexpr const char* kWidgets = "/apis/example.com/v1/namespaces/default/widgets";
  void define_widgets(const std::vector<std::string>& versions) {
    std::string list;
    for (const std::string& version : versions) {
      list += (list.empty() ? "" : ",") + (R"({"name":")" + version) + R"(","served":true,"storage":)" +
              (list.empty() ? "true" : "false") + R"(,"schema":{"openAPIV3Schema":{"type":"object"}}})";
    }
    const net::Response made =
        send("POST", kDefinitions,
             R"({"metadata":{"name":"widgets.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
                 "names":{"plural":"widgets","kind":"Widget"},"versions":[)" +
                 list + "]}}");
    ASSERT_EQ(made.status, 201) << made.body;
  }
  /// A reference to a new one. `more`: of its metadata, beginning with a comma.
  api::metav1::OwnerReference make_widget(const std::string& name, const std::string& more = "") {
    const net::Response made =
        send("POST", kWidgets,
             R"({"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":")" + name + "\"" + more + "}}");
    EXPECT_EQ(made.status, 201) << made.body;
    api::metav1::OwnerReference out;
    out.api_version = "example.com/v1";
    out.kind = "Widget";
    out.name = name;
    const auto object = api::parse_value(made.body);
    const api::Value* uid = object.ok() ? object->at_path({"metadata", "uid"}) : nullptr;
    if (uid) out.uid = uid->string_or_empty();
    return out;
  }
  ConfigMap map_of_widget(const std::string& name, const api::metav1::OwnerReference& owner) {
    ConfigMap out = map(name);
    out.metadata.owner_references.push_back(owner);
    return out;
  }
  [[nodiscard]] bool until_missing(const std::string& target) {
    return test::Eventually{.limit = std::chrono::seconds(10)}([&] { return send("GET", target).status == 404; });
  }
  /// Until the collector sees the widgets that there are: it deletes one without its owner.
  [[nodiscard]] bool until_followed() {
    make_widget("stray", R"(,"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"none",
                            "uid":"11111111-1111-1111-1111-111111111111"}])");
    return until_missing(std::string(kWidgets) + "/stray");
  }
};

TEST_F(GarbageCollectorSuite, AForegroundDeletionGoesThroughTheWholeTree) {
  const ConfigMap root = create(map("root"));
  const ConfigMap middle = create(map("middle", {root}));
  ConfigMap leaf = map("leaf", {middle});
  leaf.metadata.finalizers = {"example.com/hold"};
  create(leaf);
  run("garbagecollector");
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("root", "Foreground").to_string(), "OK");
  // Every owner waits for what it owns.
  ASSERT_TRUE(maps.until([&] {
    const auto held = maps.get("default", "leaf");
    return held && held->metadata.deletion_timestamp;
  }));
  EXPECT_TRUE(maps.get("default", "root"));
  EXPECT_TRUE(maps.get("default", "middle"));
  change<ConfigMap>("default", "leaf", [](ConfigMap& each) { each.metadata.finalizers.clear(); });
  EXPECT_TRUE(maps.until([&] { return maps.list("default").empty(); }));
}

TEST_F(GarbageCollectorSuite, ADependentThatDoesNotBlockIsNotWaitedFor) {
  const ConfigMap root = create(map("root"));
  ConfigMap dependent = map("dependent", {root});
  dependent.metadata.owner_references[0].block_owner_deletion = false;
  dependent.metadata.finalizers = {"example.com/hold"};
  create(dependent);
  run("garbagecollector");
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("root", "Foreground").to_string(), "OK");
  EXPECT_TRUE(maps.until([&] {
    const auto held = maps.get("default", "dependent");
    return !maps.get("default", "root") && held && held->metadata.deletion_timestamp;
  }));
}

TEST_F(GarbageCollectorSuite, AnotherOwnerSavesADependentAndTheWaitingOneLetsGo) {
  const ConfigMap waiting = create(map("waiting"));
  const ConfigMap other = create(map("other"));
  create(map("both", {waiting, other}));
  run("garbagecollector");
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("waiting", "Foreground").to_string(), "OK");
  // The only thing that tells the waiting owner is that the reference is gone.
  ASSERT_TRUE(maps.until([&] { return !maps.get("default", "waiting"); }));
  const auto both = maps.get("default", "both");
  ASSERT_TRUE(both);
  ASSERT_EQ(both->metadata.owner_references.size(), 1u);
  EXPECT_EQ(both->metadata.owner_references[0].uid, other.metadata.uid);
}

TEST_F(GarbageCollectorSuite, ACircleOfOwnersIsNoObstacle) {
  ConfigMap one = create(map("one"));
  const ConfigMap two = create(map("two", {one}));
  const ConfigMap three = create(map("three", {two}));
  change<ConfigMap>("default", "one",
                    [&](ConfigMap& each) { each.metadata.owner_references.push_back(reference(three)); });
  run("garbagecollector");
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("one", "Foreground").to_string(), "OK");
  EXPECT_TRUE(maps.until([&] { return maps.list("default").empty(); }));
}

TEST_F(GarbageCollectorSuite, OrphaningTakesTheOwnerOutOfEveryDependent) {
  const ConfigMap root = create(map("root"));
  for (int i = 0; i < 50; ++i) create(map("dependent-" + std::to_string(i), {root}));
  run("garbagecollector");
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("root", "Orphan").to_string(), "OK");
  ASSERT_TRUE(maps.until([&] { return !maps.get("default", "root"); }));
  const auto left = maps.list("default");
  EXPECT_EQ(left.size(), 50u);
  for (const auto& each : left) EXPECT_TRUE(each->metadata.owner_references.empty()) << each->metadata.name;
}

TEST_F(GarbageCollectorSuite, AnOwnerInAnotherNamespaceIsNoOwner) {
  make_namespace("other");
  const ConfigMap owner = create(map("owner"));
  run("garbagecollector");
  Watched<ConfigMap> maps(raw());
  const ConfigMap stray = create(map("stray", {owner}, "other"));
  create(map("fine", {owner}));
  EXPECT_TRUE(maps.until([&] { return maps.get("default", "fine") && !maps.get("other", "stray"); }));
  EXPECT_TRUE(maps.get("default", "owner"));
  events_->flush();
  auto events = client().list<api::corev1::Event, api::corev1::EventList>("other");
  ASSERT_TRUE(events.ok());
  ASSERT_EQ(events->items.size(), 1u);
  EXPECT_EQ(events->items[0].reason, "OwnerRefInvalidNamespace");
  EXPECT_EQ(events->items[0].type, "Warning");
  EXPECT_EQ(events->items[0].involved_object.name, "stray");
  EXPECT_EQ(events->items[0].message, "ownerRef [v1/ConfigMap, namespace: other, name: owner, uid: " +
                                          owner.metadata.uid + "] does not exist in namespace \"other\"");
}

TEST_F(GarbageCollectorSuite, AClusterWideObjectCannotBelongToANamespacedOne) {
  const ConfigMap owner = create(map("owner"));
  run("garbagecollector");
  Watched<api::corev1::Node> nodes(raw());
  Node stray = node("stray");
  stray.metadata.owner_references.push_back(reference(owner));
  create(stray);
  Node lost = node("lost");
  lost.metadata.owner_references.push_back(reference(owner));
  lost.metadata.owner_references[0].kind = "Namespace";
  create(lost);
  const auto gone = [&](const char* name) { return client().get<Node>("", name).status().is(Reason::kNotFound); };
  EXPECT_TRUE(nodes.until([&] { return gone("lost"); }));
  ASSERT_EQ(remove_map("owner", "Background").to_string(), "OK");
  lost.metadata.name = "later";
  create(lost);
  EXPECT_TRUE(nodes.until([&] { return gone("later"); }));
  EXPECT_FALSE(gone("stray"));
}

TEST_F(GarbageCollectorSuite, AKindThatIsNotServedKeepsItsDependents) {
  run("garbagecollector");
  Watched<Secret> secrets(raw());
  Secret secret;
  secret.metadata.namespace_ = "default";
  secret.metadata.name = "unknown";
  auto& owner = secret.metadata.owner_references.emplace_back();
  owner.api_version = "example.com/v1";
  owner.kind = "Widget";
  owner.name = "w";
  owner.uid = "11111111-1111-1111-1111-111111111111";
  create(secret);
  secret.metadata.name = "lost";
  secret.metadata.owner_references[0].api_version = "v1";
  secret.metadata.owner_references[0].kind = "ConfigMap";
  create(secret);
  EXPECT_TRUE(secrets.until([&] {
    return secrets.get("default", "unknown") && client().get<Secret>("default", "lost").status().is(Reason::kNotFound);
  }));
  // The failure is tried again, later.
  ASSERT_TRUE(clock_->wait_for_waiters(1));
  EXPECT_TRUE(secrets.get("default", "unknown"));
}

TEST_F(GarbageCollectorSuite, CustomResourcesOwnAndAreOwned) {
  run("garbagecollector");
  const auto post = [&](const std::string& target, const std::string& body) {
    const net::Response answer = send("POST", target, body);
    EXPECT_EQ(answer.status, 201) << answer.body;
    auto object = api::parse_value(answer.body);
    return std::string(object.ok() ? object->at_path({"metadata", "uid"})->string_or_empty() : "");
  };
  const std::string widgets = "/apis/example.com/v1/namespaces/default/widgets";
  const auto define = [&] {
    post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
         R"({"metadata":{"name":"widgets.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
             "names":{"plural":"widgets","kind":"Widget"},"versions":[{"name":"v1","served":true,"storage":true,
             "schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}})");
  };
  const auto owned_by = [](const std::string& kind, const std::string& version, const std::string& name,
                           const std::string& uid) {
    return R"("ownerReferences":[{"apiVersion":")" + version + R"(","kind":")" + kind + R"(","name":")" + name +
           R"(","uid":")" + uid + R"("}])";
  };
  Watched<ConfigMap> maps(raw());
  for (int round = 0; round < 2; ++round) {
    define();
    // A custom owner of a built-in object, which owns a custom one.
    const std::string root =
        post(widgets, R"({"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"root"}})");
    const std::string child =
        post("/api/v1/namespaces/default/configmaps",
             R"({"metadata":{"name":"child",)" + owned_by("Widget", "example.com/v1", "root", root) + "}}");
    post(widgets, R"({"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"leaf",)" +
                      owned_by("ConfigMap", "v1", "child", child) + "}}");
    ASSERT_TRUE(maps.until([&] { return maps.get("default", "child") != nullptr; }));
    EXPECT_EQ(send("DELETE", widgets + "/root").status, 200);
    EXPECT_TRUE(maps.until([&] { return maps.get("default", "child") == nullptr; }));
    const auto leaf_gone = [&] { return send("GET", widgets + "/leaf").status == 404; };
    for (int i = 0; i < 500 && !leaf_gone(); ++i) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    EXPECT_TRUE(leaf_gone());
    // With its definition an owner goes as well.
    const std::string last =
        post(widgets, R"({"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"last"}})");
    post("/api/v1/namespaces/default/configmaps",
         R"({"metadata":{"name":"orphan",)" + owned_by("Widget", "example.com/v1", "last", last) + "}}");
    ASSERT_TRUE(maps.until([&] { return maps.get("default", "orphan") != nullptr; }));
    EXPECT_EQ(send("DELETE", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com").status,
              200);
    EXPECT_TRUE(maps.until([&] { return maps.get("default", "orphan") == nullptr; }));
    const auto undefined = [&] { return send("GET", widgets).status == 404; };
    for (int i = 0; i < 500 && !undefined(); ++i) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    EXPECT_TRUE(undefined());
    EXPECT_TRUE(until_quiet());
  }
}

/// Among many definitions the discovery of a new one is delayed, and these tests never advance the clock.
class NewKindSuite : public GarbageCollectorSuite {
 protected:
  void delete_owner_of_new_widget(const std::string& policy) {
    for (int i = 0; i <= 100; ++i) {
      const std::string definition = fmt::format(R"({{"metadata":{{"name":"k{0}s.example.org"}},"spec":{{
          "group":"example.org","scope":"Cluster","names":{{"plural":"k{0}s","kind":"K{0}"}},"versions":[{{"name":"v1",
          "served":false,"storage":true,"schema":{{"openAPIV3Schema":{{"type":"object"}}}}}}]}}}})",
                                                 i);
      ASSERT_EQ(send("POST", kDefinitions, definition).status, 201);
    }
    run("garbagecollector");
    ASSERT_TRUE(until_quiet());
    define_widgets({"v1"});
    const std::string widget = fmt::format(R"({{"apiVersion":"example.com/v1","kind":"Widget",
        "metadata":{{"name":"w","ownerReferences":[{}]}}}})",
                                           api::encode_json(reference(create(map("owner")))));
    ASSERT_EQ(send("POST", kWidgets, widget).status, 201);
    ASSERT_TRUE(until_quiet());
    ASSERT_TRUE(remove_map("owner", policy).ok());
    ASSERT_TRUE(until_missing("/api/v1/namespaces/default/configmaps/owner"));
  }
  net::Response widget() { return send("GET", std::string(kWidgets) + "/w"); }
};

TEST_F(NewKindSuite, ItsObjectsAreOrphaned) {
  delete_owner_of_new_widget("Orphan");
  EXPECT_EQ(widget().status, 200);
  EXPECT_EQ(widget().body.find(R"("kind":"ConfigMap")"), std::string::npos);
}

TEST_F(NewKindSuite, ItsObjectsGoBeforeAnOwnerInTheForeground) {
  delete_owner_of_new_widget("Foreground");
  EXPECT_EQ(widget().status, 404);
}

TEST_F(GarbageCollectorSuite, AnOwnerThatIsGoneIsGoneInEveryVersion) {
  define_widgets({"v1", "v2"});
  run("garbagecollector");
  api::metav1::OwnerReference owner = make_widget("owner");
  Watched<ConfigMap> maps(raw());
  ASSERT_TRUE(until_followed());
  create(map_of_widget("early", owner));
  // By the version that is followed.
  owner.api_version = "example.com/v2";
  create(map_of_widget("witness", owner));
  ASSERT_TRUE(maps.until([&] { return maps.get("default", "early") && maps.get("default", "witness"); }));
  ASSERT_EQ(send("DELETE", std::string(kDefinitions) + "/widgets.example.com").status, 200);
  ASSERT_TRUE(maps.until([&] { return maps.get("default", "witness") == nullptr; }));
  EXPECT_TRUE(maps.until([&] { return maps.get("default", "early") == nullptr; }));
  // Now nobody can be asked any more.
  ASSERT_TRUE(until_missing(kWidgets));
  owner.api_version = "example.com/v1beta1";
  create(map_of_widget("late", owner));
  EXPECT_TRUE(maps.until([&] { return client().get<ConfigMap>("default", "late").status().is(Reason::kNotFound); }));
}

TEST_F(GarbageCollectorSuite, WhatOutlivesItsDefinitionKeepsItsDependents) {
  define_widgets({"v1"});
  run("garbagecollector");
  const api::metav1::OwnerReference owner = make_widget("owner", R"(,"finalizers":["example.com/hold"])");
  create(map_of_widget("owned", owner));
  Watched<ConfigMap> maps(raw());
  ASSERT_TRUE(until_followed());
  ASSERT_EQ(send("DELETE", std::string(kDefinitions) + "/widgets.example.com").status, 200);
  // It waits for its object. By force it leaves without, and the object stays in the store.
  change<api::apiextensionsv1::CustomResourceDefinition>("", "widgets.example.com",
                                                         [](auto& each) { each.metadata.finalizers.clear(); });
  ASSERT_TRUE(until_missing(kWidgets));
  const auto gone = [&] { return maps.get("default", "owned") == nullptr; };
  for (int i = 0; i < 5; ++i) {
    EXPECT_FALSE(maps.until(gone, std::chrono::milliseconds(50)));
    clock_->advance(CustomKinds::kFarewell);
  }
  define_widgets({"v1"});
  ASSERT_TRUE(until_followed());
  EXPECT_EQ(send("GET", std::string(kWidgets) + "/owner").status, 200);
  EXPECT_FALSE(gone());
}

TEST_F(GarbageCollectorSuite, AKindThatHasJustGoneHoldsUpNoOrphans) {
  define_widgets({"v1"});
  run("garbagecollector");
  ASSERT_TRUE(until_followed());
  ASSERT_EQ(send("DELETE", std::string(kDefinitions) + "/widgets.example.com").status, 200);
  ASSERT_TRUE(until_missing(kWidgets));
  const ConfigMap root = create(map("root"));
  create(map("orphan", {root}));
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("root", "Orphan").to_string(), "OK");
  // In this time less than CustomKinds::kFarewell passes for the collector.
  EXPECT_TRUE(maps.until([&] { return !maps.get("default", "root"); }, std::chrono::seconds(15)));
  ASSERT_TRUE(maps.get("default", "orphan"));
  EXPECT_TRUE(maps.get("default", "orphan")->metadata.owner_references.empty());
}

TEST_F(GarbageCollectorSuite, AKindThatCannotBeListedHoldsUpNoOrphansForEver) {
  define_widgets({"v1"});
  run("garbagecollector");
  ASSERT_TRUE(until_followed());
  widgets_broken_ = true;
  const ConfigMap root = create(map("root"));
  create(map("orphan", {root}));
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("root", "Orphan").to_string(), "OK");
  EXPECT_FALSE(maps.until([&] { return !maps.get("default", "root"); }, std::chrono::milliseconds(300)))
      << "one failure may be the last";
  ASSERT_TRUE(advance_until(maps, std::chrono::seconds(10), [&] { return !maps.get("default", "root"); }));
  ASSERT_TRUE(maps.get("default", "orphan"));
  EXPECT_TRUE(maps.get("default", "orphan")->metadata.owner_references.empty());
}

TEST_F(GarbageCollectorSuite, DependentsThatCouldNotBeListedAreOrphanedLater) {
  define_widgets({"v1"});
  make_widget("kept", R"(,"ownerReferences":[)" + api::encode_json(reference(create(map("root")))) + "]");
  widgets_broken_ = true;
  run("garbagecollector");
  Watched<ConfigMap> maps(raw());
  ASSERT_EQ(remove_map("root", "Orphan").to_string(), "OK");
  ASSERT_TRUE(advance_until(maps, std::chrono::seconds(10), [&] { return !maps.get("default", "root"); }));
  widgets_broken_ = false;
  const auto widget = [&] { return send("GET", std::string(kWidgets) + "/kept"); };
  ASSERT_TRUE(advance_until(maps, std::chrono::seconds(10), [&] { return !widget().body.contains("\"root\""); }));
  EXPECT_EQ(widget().status, 200);
}

TEST_F(GarbageCollectorSuite, WhatHadNoCollectorOnceIsOrphanedWithoutAWord) {
  run("replicationcontroller,garbagecollector");
  Watched<Pod> pods(raw());
  Watched<ReplicationController> controllers(raw());
  create(controller(2));
  ASSERT_TRUE(pods.until([&] { return pods.list().size() == 2; }));
  ASSERT_EQ(remove<ReplicationController>("default", "redis").to_string(), "OK");
  ASSERT_TRUE(controllers.until([&] { return controllers.list().empty(); }));
  EXPECT_TRUE(pods.until([&] {
    return std::ranges::all_of(pods.list(), [](const auto& each) { return each->metadata.owner_references.empty(); });
  }));
  EXPECT_EQ(pods.list().size(), 2u);
}

TEST_F(GarbageCollectorSuite, AChangedDefinitionIsNoDeletion) {
  using Definition = api::apiextensionsv1::CustomResourceDefinition;
  run("garbagecollector");
  const std::string definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
  ASSERT_EQ(send("POST", definitions,
                 R"({"metadata":{"name":"widgets.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
                     "names":{"plural":"widgets","kind":"Widget"},"versions":[{"name":"v1","served":true,"storage":true,
                     "schema":{"openAPIV3Schema":{"type":"object"}}}]}})")
                .status,
            201);
  const net::Response root = send("POST", "/apis/example.com/v1/namespaces/default/widgets",
                                  R"({"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"root"}})");
  ASSERT_EQ(root.status, 201) << root.body;
  ConfigMap owned = map("owned");
  auto& owner = owned.metadata.owner_references.emplace_back();
  owner.api_version = "example.com/v1";
  owner.kind = "Widget";
  owner.name = "root";
  owner.uid = api::parse_value(root.body)->at_path({"metadata", "uid"})->string_or_empty();
  create(owned);
  Watched<ConfigMap> maps(raw());
  const auto stays_after = [&](const std::function<void(Definition&)>& edit) {
    change<Definition>("", "widgets.example.com", edit);
    for (int i = 0; i < 3; ++i) {
      if (!until_quiet()) return false;
      clock_->advance(CustomKinds::kFarewell + std::chrono::seconds(1));
    }
    return until_quiet() && maps.get("default", "owned") != nullptr;
  };
  EXPECT_TRUE(stays_after([](Definition& each) {
    auto version = each.spec.versions[0];
    version.name = "v2";
    version.storage = false;
    version.subresources.emplace().status.emplace();
    each.spec.versions.push_back(version);
  })) << "v2 is preferred now";
  EXPECT_TRUE(stays_after([](Definition& each) { each.spec.versions[0].served = false; })) << "v1 is not served";
  EXPECT_TRUE(stays_after([](Definition& each) { each.spec.versions[1].served = false; })) << "nothing is served";
  EXPECT_TRUE(stays_after([](Definition& each) { each.spec.versions[1].served = true; }));
  ASSERT_EQ(send("DELETE", "/apis/example.com/v2/namespaces/default/widgets/root").status, 200);
  EXPECT_TRUE(maps.until([&] { return maps.get("default", "owned") == nullptr; }));
}

}  // namespace
}  // namespace trireme::controllers
