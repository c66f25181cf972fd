// The server as a cluster runs it: tokens and certificates, node and role authorizers, the default admission plugins.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/value.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/api_server.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/authn/service_account.h"
#include "apiserver/authn/x509.h"
#include "apiserver/authz/bootstrap_policy.h"
#include "apiserver/authz/node.h"
#include "apiserver/authz/rbac.h"
#include "base/base64.h"
#include "net/x509.h"
#include "store/memory_store.h"
#include "support/virtual_clock.h"

namespace trireme::apiserver {
namespace {

class DefaultChainTest : public testing::Test {
 protected:
  DefaultChainTest() {
    Options options;
    options.clock = clock_;
    options.store = store::memory_store(options.clock);
    options.caches = std::make_shared<Caches>(CachesOptions{.store = options.store, .clock = options.clock});
    authn::ServiceAccountOptions tokens;
    static const std::string key = *net::generate_key();
    tokens.signing_key_pem = key;
    tokens.clock = options.clock;
    options.token_issuer = *authn::service_account_issuer(tokens);
    options.authenticator = authn::any_of(
        {std::make_shared<authn::X509Authenticator>(), *authn::TokenFileAuthenticator::parse("t0ken,jane,u1"),
         *authn::ServiceAccountAuthenticator::create(tokens, options.caches)},
        tokens.own_audiences());
    options.authorizer =
        authz::union_of({authz::masters_authorizer(), std::make_shared<authz::NodeAuthorizer>(options.caches),
                         std::make_shared<authz::RbacAuthorizer>(options.caches)});
    options.admission = admission::default_chain(options.caches, options.authorizer);
    server_ = *ApiServer::create(std::move(options));
    EXPECT_TRUE(authz::reconcile_bootstrap_policy(*server_, {}).ok());
  }

  /// Sends as the holder of a certificate for `name`, or with a bearer token when it begins with "Bearer ".
  net::Response send(const std::string& who, std::string method, std::string target, std::string body = {},
                     std::vector<std::string> groups = {}) {
    net::Request request;
    request.method = std::move(method);
    request.target = std::move(target);
    request.body = std::move(body);
    net::Peer peer;
    if (who.starts_with("Bearer ")) {
      request.headers.set("Authorization", who);
    } else if (!who.empty()) {
      peer.certificate = net::CertificateSubject{who, std::move(groups)};
    }
    auto response = net::in_process_transport(*server_, std::move(peer))->round_trip(request);
    EXPECT_TRUE(response.ok());
    return response.ok() ? std::move(*response) : net::Response();
  }
  net::Response admin(std::string method, std::string target, std::string body = {}) {
    return send("admin", std::move(method), std::move(target), std::move(body), {"system:masters"});
  }
  net::Response kubelet(std::string method, std::string target, std::string body = {}) {
    return send("system:node:n1", std::move(method), std::move(target), std::move(body), {"system:nodes"});
  }
  static std::string text(const net::Response& response, std::initializer_list<std::string_view> path) {
    auto value = api::parse_value(response.body);
    const api::Value* found = value.ok() ? value->at_path(path) : nullptr;
    return found != nullptr ? std::string(found->string_or_empty()) : std::string();
  }

  const std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  std::unique_ptr<ApiServer> server_;
};

constexpr const char* kPods = "/api/v1/namespaces/default/pods";

TEST_F(DefaultChainTest, CallersAreKnownOrRefused) {
  EXPECT_EQ(send("", "GET", "/version").status, 200) << "anybody may ask for the version";
  net::Response anonymous = send("", "GET", kPods);
  EXPECT_EQ(anonymous.status, 403);
  EXPECT_EQ(text(anonymous, {"message"}),
            "pods is forbidden: User \"system:anonymous\" cannot list resource \"pods\" in API group \"\" in the "
            "namespace \"default\"");
  EXPECT_EQ(send("Bearer stale", "GET", "/version").status, 401) << "a wrong token is worse than none";
  EXPECT_EQ(send("Bearer t0ken", "GET", kPods).status, 403);
  EXPECT_EQ(admin("GET", kPods).status, 200);
}

TEST_F(DefaultChainTest, ANodeSeesOfOtherPodsOnlyWhatPoliciesNeed) {
  ASSERT_EQ(admin("POST", "/api/v1/namespaces/default/serviceaccounts", R"({"metadata":{"name":"default"}})").status,
            201);
  ASSERT_EQ(admin("POST", kPods, R"({"metadata":{"name":"db","labels":{"app":"db"},"annotations":{"a":"hidden"}},
      "spec":{"nodeName":"n2","containers":[{"name":"hidden","image":"hidden","env":[{"name":"P","value":"hidden"}],
      "ports":[{"name":"sql","containerPort":5432}]}]}})")
                .status,
            201);
  const auto node = net::in_process_transport(*server_, {.certificate = {{"system:node:n1", {"system:nodes"}}}});
  for (const char* accept :
       {"application/json", "application/vnd.kubernetes.protobuf", "application/json;as=Table;g=meta.k8s.io;v=v1"}) {
    for (const char* query : {"?includeObject=Object", "?includeObject=Object&watch=1"}) {
      auto stream = node->open({.target = std::string("/api/v1/pods") + query, .headers = {{"Accept", accept}}});
      const std::string shown = *(*stream)->read({});
      EXPECT_NE(shown.find("sql"), std::string::npos) << accept << query << shown;
      EXPECT_EQ(shown.find("hidden"), std::string::npos) << accept << query << shown;
    }
  }
  EXPECT_EQ(kubelet("GET", std::string(kPods) + "/db").status, 403);
  EXPECT_EQ(kubelet("GET", "/api/v1/pods?fieldSelector=spec.serviceAccountName=default").status, 403);
  EXPECT_EQ(send("Bearer t0ken", "GET", "/api/v1/pods").status, 403);
}

TEST_F(DefaultChainTest, TheRightOfEarlierBuildsToReadAllPodsIsRevoked) {
  const std::string role = "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:trireme-node-network";
  ASSERT_EQ(admin("PUT", role, R"({"metadata":{"name":"system:trireme-node-network"},"rules":[{"apiGroups":[""],
      "verbs":["get","list","watch"],"resources":["services","nodes","namespaces","pods"]}]})")
                .status,
            200);
  EXPECT_EQ(kubelet("GET", std::string(kPods) + "/db").status, 404);
  ASSERT_TRUE(authz::reconcile_bootstrap_policy(*server_, {}).ok());
  EXPECT_EQ(kubelet("GET", std::string(kPods) + "/db").status, 403);
  EXPECT_EQ(kubelet("GET", "/api/v1/namespaces").status, 200);
}

TEST_F(DefaultChainTest, APodGetsAnAccountWhoseTokenSpeaksForIt) {
  const std::string pod = R"({"metadata":{"name":"web"},"spec":{"containers":[{"name":"c","image":"i"}]}})";
  net::Response early = admin("POST", kPods, pod);
  EXPECT_EQ(early.status, 403);
  EXPECT_EQ(text(early, {"message"}),
            "pods \"web\" is forbidden: error looking up service account default/default: serviceaccount \"default\" "
            "not found");
  const std::string accounts = "/api/v1/namespaces/default/serviceaccounts";
  ASSERT_EQ(admin("POST", accounts, R"({"metadata":{"name":"default"}})").status, 201);
  net::Response created = admin("POST", kPods, pod);
  ASSERT_EQ(created.status, 201) << created.body;
  EXPECT_EQ(text(created, {"spec", "containers", "0", "volumeMounts", "0", "mountPath"}),
            "/var/run/secrets/kubernetes.io/serviceaccount");
  EXPECT_EQ(text(created, {"spec", "tolerations", "0", "key"}), "node.kubernetes.io/not-ready");
  EXPECT_EQ(text(created, {"spec", "preemptionPolicy"}), "PreemptLowerPriority");

  net::Response issued = admin("POST", accounts + "/default/token",
                               R"({"spec":{"boundObjectRef":{"apiVersion":"v1","kind":"Pod","name":"web"}}})");
  ASSERT_EQ(issued.status, 201) << issued.body;
  const std::string bearer = "Bearer " + text(issued, {"status", "token"});
  EXPECT_EQ(text(send(bearer, "GET", kPods), {"message"}),
            "pods is forbidden: User \"system:serviceaccount:default:default\" cannot list resource \"pods\" in API "
            "group \"\" in the namespace \"default\"");
  const std::string rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings";
  ASSERT_EQ(admin("POST", rbac,
                  R"({"metadata":{"name":"viewers"},"roleRef":{"apiGroup":"rbac.authorization.k8s.io",
                      "kind":"ClusterRole","name":"view"},"subjects":[{"kind":"ServiceAccount","name":"default",
                      "namespace":"default"}]})")
                .status,
            201);
  EXPECT_EQ(send(bearer, "GET", kPods).status, 200);
  EXPECT_EQ(send(bearer, "GET", "/api/v1/namespaces/default/secrets").status, 403) << "view shows no secrets";
  EXPECT_EQ(send(bearer, "GET", "/api/v1/namespaces/kube-system/pods").status, 403);
}

TEST_F(DefaultChainTest, ATokenThatAPodReadsOnceIsGoodForLongerThanItSays) {
  const std::string accounts = "/api/v1/namespaces/default/serviceaccounts";
  ASSERT_EQ(admin("POST", accounts, R"({"metadata":{"name":"default"}})").status, 201);
  ASSERT_EQ(
      admin("POST", kPods, R"({"metadata":{"name":"web"},"spec":{"containers":[{"name":"c","image":"i"}]}})").status,
      201);
  const auto issue = [&](const std::string& spec) {
    net::Response issued =
        admin("POST", accounts + "/default/token",
              R"({"spec":{"boundObjectRef":{"apiVersion":"v1","kind":"Pod","name":"web"},)" + spec + "}}");
    EXPECT_EQ(issued.status, 201) << issued.body;
    return issued;
  };
  const net::Response own = issue(R"("expirationSeconds":3607)");
  const net::Response other = issue(R"("expirationSeconds":3600)");
  EXPECT_EQ(text(own, {"status", "expirationTimestamp"}), "2024-01-01T01:00:07Z") << "the kubelet renews it";
  clock_->advance(std::chrono::hours(2));
  EXPECT_EQ(send("Bearer " + text(own, {"status", "token"}), "GET", "/version").status, 200);
  EXPECT_EQ(send("Bearer " + text(other, {"status", "token"}), "GET", "/version").status, 401);
  clock_->advance(std::chrono::hours(24 * 365));
  EXPECT_EQ(send("Bearer " + text(own, {"status", "token"}), "GET", "/version").status, 401);
}

TEST_F(DefaultChainTest, ATokenIsReviewedForThoseWhoAsk) {
  const std::string accounts = "/api/v1/namespaces/default/serviceaccounts";
  ASSERT_EQ(admin("POST", accounts, R"({"metadata":{"name":"default"}})").status, 201);
  const auto issue = [&](const std::string& spec) {
    return text(admin("POST", accounts + "/default/token", R"({"spec":{)" + spec + "}}"), {"status", "token"});
  };
  // The user's name and the first audience of the answer.
  const auto review = [&](const std::string& token, const std::string& audiences) {
    const net::Response answer = admin("POST", "/apis/authentication.k8s.io/v1/tokenreviews",
                                       R"({"spec":{"token":")" + token + R"(","audiences":[)" + audiences + "]}}");
    EXPECT_EQ(answer.status, 201) << answer.body;
    return text(answer, {"status", "user", "username"}) + " " + text(answer, {"status", "audiences", "0"});
  };
  const std::string account = "system:serviceaccount:default:default ";
  const std::string server = "https://kubernetes.default.svc.cluster.local";
  const std::string mesh = issue(R"("audiences":["mesh","other"])");
  EXPECT_EQ(review(mesh, R"("elsewhere","mesh")"), account + "mesh");
  EXPECT_EQ(review(mesh, R"("elsewhere")"), " ");
  EXPECT_EQ(review(mesh, ""), " ");
  EXPECT_EQ(review(issue(""), ""), account + server);
  EXPECT_EQ(review(issue(""), R"("mesh")"), " ");
  // Tokens that know of no audience are for the server.
  EXPECT_EQ(review("t0ken", ""), "jane " + server);
  EXPECT_EQ(review("t0ken", R"("mesh")"), " ");
  EXPECT_EQ(review("t0ken", "\"" + server + "\""), "jane " + server);
}

TEST_F(DefaultChainTest, APodHasTheOverheadOfItsRuntimeClass) {
  ASSERT_EQ(admin("POST", "/api/v1/namespaces/default/serviceaccounts", R"({"metadata":{"name":"default"}})").status,
            201);
  ASSERT_EQ(admin("POST", "/apis/node.k8s.io/v1/runtimeclasses",
                  R"({"metadata":{"name":"vm"},"handler":"h","overhead":{"podFixed":{"cpu":"250m"}}})")
                .status,
            201);
  const net::Response created = admin("POST", kPods, R"({"metadata":{"name":"web"},"spec":{"runtimeClassName":"vm",
                                                         "containers":[{"name":"c","image":"i"}]}})");
  ASSERT_EQ(created.status, 201) << created.body;
  EXPECT_EQ(text(created, {"spec", "overhead", "cpu"}), "250m");
}

TEST_F(DefaultChainTest, AKubeletRegistersAndServesItsOwnNode) {
  net::Response registered = kubelet("POST", "/api/v1/nodes", R"({"metadata":{"name":"n1"}})");
  ASSERT_EQ(registered.status, 201) << registered.body;
  EXPECT_EQ(text(registered, {"spec", "taints", "0", "key"}), "node.kubernetes.io/not-ready");
  EXPECT_EQ(kubelet("POST", "/api/v1/nodes", R"({"metadata":{"name":"n2"}})").status, 403);
  const std::string leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
  EXPECT_EQ(kubelet("POST", leases, R"({"metadata":{"name":"n1"},"spec":{"holderIdentity":"n1"}})").status, 201);
  EXPECT_EQ(kubelet("POST", leases, R"({"metadata":{"name":"n2"},"spec":{"holderIdentity":"n2"}})").status, 403);
  EXPECT_EQ(kubelet("GET", "/api/v1/namespaces/default/secrets/any").status, 403);
}

TEST_F(DefaultChainTest, AKubeletGetsTokensForItsOwnPodsOnly) {
  const std::string accounts = "/api/v1/namespaces/default/serviceaccounts";
  ASSERT_EQ(admin("POST", accounts, R"({"metadata":{"name":"default"}})").status, 201);
  auto pod_on = [&](const std::string& name, const std::string& node) {
    net::Response created = admin("POST", kPods,
                                  R"({"metadata":{"name":")" + name + R"("},"spec":{"nodeName":")" + node +
                                      R"(","containers":[{"name":"c","image":"i"}]}})");
    EXPECT_EQ(created.status, 201) << created.body;
    return text(created, {"metadata", "uid"});
  };
  const std::string own = pod_on("own", "n1");
  const std::string other = pod_on("other", "n2");
  auto ask = [&](const std::string& bound) {
    return kubelet("POST", accounts + "/default/token", R"({"spec":{)" + bound + "}}");
  };
  auto bound_to = [](const std::string& name, const std::string& uid) {
    return R"("boundObjectRef":{"apiVersion":"v1","kind":"Pod","name":")" + name + R"(","uid":")" + uid + R"("})";
  };
  EXPECT_EQ(ask(bound_to("own", own)).status, 201);
  EXPECT_EQ(text(ask(""), {"message"}),
            "serviceaccounts \"default\" is forbidden: node requested token not bound to a pod");
  EXPECT_EQ(ask(bound_to("own", "")).status, 403);
  EXPECT_EQ(ask(bound_to("own", other)).status, 403);
  EXPECT_EQ(text(ask(bound_to("other", other)), {"message"}),
            "serviceaccounts \"default\" is forbidden: node requested token bound to a pod scheduled on a "
            "different node");
}

TEST_F(DefaultChainTest, CertificatesAreApprovedAndSignedByThoseWhoMay) {
  const std::string requests = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
  const auto request = [&](const std::string& name, const std::string& organization) {
    net::CertificateSpec spec;
    spec.common_name = "dora";
    spec.organizations = {organization};
    const std::string pem = *net::create_request(*net::generate_key(), spec);
    api::Value body = api::Value::object();
    body["metadata"]["name"] = name;
    body["spec"]["request"] = base64_encode(pem);
    body["spec"]["username"] = "somebody-else";
    body["spec"]["signerName"] = "kubernetes.io/kube-apiserver-client";
    body["spec"]["usages"] = api::Value::array();
    body["spec"]["usages"].push_back("client auth");
    return api::to_json(body);
  };
  net::Response masters = admin("POST", requests, request("mighty", "system:masters"));
  EXPECT_EQ(masters.status, 403);
  EXPECT_NE(
      masters.body.find("use of kubernetes.io/kube-apiserver-client signer with system:masters group is not allowed"),
      std::string::npos)
      << masters.body;
  net::Response created = admin("POST", requests, request("dora", "dev"));
  ASSERT_EQ(created.status, 201) << created.body;
  EXPECT_EQ(text(created, {"spec", "username"}), "admin") << "who asks is not the client's to say";
  auto legacy = api::parse_value(request("legacy", "dev"));
  (*legacy)["spec"]["signerName"] = "kubernetes.io/legacy-unknown";
  const net::Response unsigned_by_anybody = admin("POST", requests, api::to_json(*legacy));
  EXPECT_EQ(unsigned_by_anybody.status, 422);
  EXPECT_NE(unsigned_by_anybody.body.find("the legacy signerName is not allowed via this API version"),
            std::string::npos)
      << unsigned_by_anybody.body;

  // Jane may write approvals, but approve for no signer.
  ASSERT_EQ(admin("POST", "/apis/rbac.authorization.k8s.io/v1/clusterroles",
                  R"({"metadata":{"name":"approver"},"rules":[{"apiGroups":["certificates.k8s.io"],"resources":)"
                  R"(["certificatesigningrequests/approval"],"verbs":["update"]}]})")
                .status,
            201);
  ASSERT_EQ(
      admin("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
            R"({"metadata":{"name":"jane"},"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole",)"
            R"("name":"approver"},"subjects":[{"kind":"User","name":"jane","apiGroup":"rbac.authorization.k8s.io"}]})")
          .status,
      201);
  auto stored = api::parse_value(admin("GET", requests + "/dora").body);
  ASSERT_TRUE(stored.ok());
  api::Value condition = api::Value::object();
  condition["type"] = "Approved";
  condition["status"] = "True";
  condition["reason"] = "Test";
  (*stored)["status"]["conditions"] = api::Value::array();
  (*stored)["status"]["conditions"].push_back(condition);
  net::Response refused = send("jane", "PUT", requests + "/dora/approval", api::to_json(*stored));
  EXPECT_EQ(refused.status, 403);
  EXPECT_NE(refused.body.find("user not permitted to approve requests with signerName"), std::string::npos)
      << refused.body;
  const auto refusal = [&](const std::string& subresource, const api::Value& body) {
    const net::Response answer = admin("PUT", requests + "/dora/" + subresource, api::to_json(body));
    EXPECT_EQ(answer.status, 422) << answer.body;
    return text(answer, {"details", "causes", "0", "message"});
  };
  // Who signs does not decide, and who decides does not sign.
  EXPECT_EQ(refusal("status", *stored), "Forbidden: updates may not add a condition of type \"Approved\"");
  const WallTime from = clock_->now();
  const std::string certificate =
      base64_encode(net::create_authority("issuer", from, from + std::chrono::hours(1))->certificate_pem);
  api::Value issued = *stored;
  issued["status"]["certificate"] = certificate;
  const net::Response approved = admin("PUT", requests + "/dora/approval", api::to_json(issued));
  ASSERT_EQ(approved.status, 200) << approved.body;
  EXPECT_EQ(text(approved, {"status", "certificate"}), "");

  auto decided = api::parse_value(approved.body);
  api::Value undecided = *decided;
  undecided["status"]["conditions"] = api::Value::array();
  EXPECT_EQ(refusal("status", undecided), "Forbidden: updates may not remove a condition of type \"Approved\"");
  api::Value& rewritten = (*decided)["status"]["conditions"].as_array()[0];
  rewritten["reason"] = "Forged";
  (*decided)["status"]["certificate"] = certificate;
  const net::Response signed_now = admin("PUT", requests + "/dora/status", api::to_json(*decided));
  EXPECT_EQ(signed_now.status, 200) << signed_now.body;
  EXPECT_EQ(text(signed_now, {"status", "conditions", "0", "reason"}), "Test");
  auto without = api::parse_value(signed_now.body);
  ASSERT_TRUE((*without)["status"].erase("certificate"));
  const net::Response again = admin("PUT", requests + "/dora/approval", api::to_json(*without));
  EXPECT_EQ(again.status, 200) << again.body;
  EXPECT_EQ(text(again, {"status", "certificate"}), certificate);
}

TEST_F(DefaultChainTest, NobodyGrantsWhatTheyDoNotHold) {
  const std::string group = "/apis/rbac.authorization.k8s.io/v1/";
  const auto as_ann = [&](const std::string& method, const std::string& target, const std::string& body) {
    return send("ann", method, target, body, {"team"});
  };
  // Ann may read pods in default, and write roles and bindings there.
  ASSERT_EQ(admin("POST", group + "namespaces/default/roles",
                  R"({"metadata":{"name":"ann"},"rules":[{"verbs":["get","list"],"apiGroups":[""],"resources":["pods"]},
                     {"verbs":["*"],"apiGroups":["rbac.authorization.k8s.io"],"resources":["roles","rolebindings"],
                      "resourceNames":[]}]})")
                .status,
            201);
  ASSERT_EQ(
      admin("POST", group + "namespaces/default/rolebindings",
            R"({"metadata":{"name":"ann"},"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"Role","name":"ann"},
                     "subjects":[{"kind":"Group","apiGroup":"rbac.authorization.k8s.io","name":"team"}]})")
          .status,
      201);
  // `*` on roles holds escalate and bind as well; without them only what she has can be given.
  ASSERT_EQ(admin("PATCH", group + "namespaces/default/roles/ann", "").status, 415);
  ASSERT_EQ(admin("PUT", group + "namespaces/default/roles/ann",
                  R"({"metadata":{"name":"ann"},"rules":[{"verbs":["get","list"],"apiGroups":[""],"resources":["pods"]},
                     {"verbs":["create","get","update"],"apiGroups":["rbac.authorization.k8s.io"],
                      "resources":["roles","rolebindings"]}]})")
                .status,
            200);
  const std::string roles = group + "namespaces/default/roles";
  EXPECT_EQ(as_ann("POST", roles,
                   R"({"metadata":{"name":"fits"},"rules":[{"verbs":["get"],"apiGroups":[""],"resources":["pods"],
                      "resourceNames":["a"]}]})")
                .status,
            201);
  const net::Response refused =
      as_ann("POST", roles, R"({"metadata":{"name":"more"},"rules":[{"verbs":["get","delete"],"apiGroups":[""],
                                "resources":["pods","secrets"]}]})");
  EXPECT_EQ(refused.status, 403);
  EXPECT_EQ(text(refused, {"message"}),
            "roles.rbac.authorization.k8s.io \"more\" is forbidden: user \"ann\" (groups=[\"team\" "
            "\"system:authenticated\"]) is attempting to grant RBAC permissions not currently held:\n"
            "{APIGroups:[\"\"], Resources:[\"pods\"], Verbs:[\"delete\"]}\n"
            "{APIGroups:[\"\"], Resources:[\"secrets\"], Verbs:[\"delete\", \"get\"]}");
  EXPECT_EQ(as_ann("POST", roles,
                   R"({"metadata":{"name":"all"},"rules":[{"verbs":["*"],"apiGroups":["*"],"resources":["*"]}]})")
                .status,
            403);
  // An update that grants nothing new is nobody's escalation.
  EXPECT_EQ(as_ann("PUT", roles + "/fits",
                   R"({"metadata":{"name":"fits","labels":{"x":"y"}},"rules":[{"verbs":["get"],"apiGroups":[""],
                      "resources":["pods"],"resourceNames":["a"]}]})")
                .status,
            200);
  const auto bind = [&](const std::string& name, const std::string& kind, const std::string& role) {
    return as_ann("POST", group + "namespaces/default/rolebindings",
                  R"({"metadata":{"name":")" + name +
                      R"("},"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":")" + kind + R"(","name":")" +
                      role + R"("},"subjects":[{"kind":"User","apiGroup":"rbac.authorization.k8s.io","name":"bob"}]})")
        .status;
  };
  EXPECT_EQ(bind("reads", "Role", "fits"), 201);
  EXPECT_EQ(bind("rules", "ClusterRole", "cluster-admin"), 403);
  EXPECT_EQ(bind("none", "Role", "missing"), 404);
  // Whoever may bind a role need not hold it.
  ASSERT_EQ(admin("POST", group + "clusterroles",
                  R"({"metadata":{"name":"binder"},"rules":[{"verbs":["bind"],"apiGroups":["rbac.authorization.k8s.io"],
                     "resources":["clusterroles"],"resourceNames":["view"]}]})")
                .status,
            201);
  ASSERT_EQ(
      admin("POST", group + "clusterrolebindings",
            R"({"metadata":{"name":"binder"},"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole",
                     "name":"binder"},"subjects":[{"kind":"User","apiGroup":"rbac.authorization.k8s.io","name":"ann"}]})")
          .status,
      201);
  EXPECT_EQ(bind("views", "ClusterRole", "view"), 201);
  EXPECT_EQ(bind("edits", "ClusterRole", "edit"), 403);
}

TEST_F(DefaultChainTest, ALabelThatAggregatesARoleGrantsItsRules) {
  const std::string group = "/apis/rbac.authorization.k8s.io/v1/";
  ASSERT_EQ(admin("POST", group + "clusterroles",
                  R"({"metadata":{"name":"editor"},"rules":[{"verbs":["get","update"],
                     "apiGroups":["rbac.authorization.k8s.io"],"resources":["clusterroles"]}]})")
                .status,
            201);
  ASSERT_EQ(
      admin("POST", group + "clusterrolebindings",
            R"({"metadata":{"name":"editor"},"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole",
                     "name":"editor"},"subjects":[{"kind":"User","apiGroup":"rbac.authorization.k8s.io","name":"ann"}]})")
          .status,
      201);
  const std::string role = group + "clusterroles/cluster-admin";
  const auto stored = api::parse_value(send("ann", "GET", role).body);
  ASSERT_TRUE(stored.ok());
  api::Value labelled = *stored;
  labelled["metadata"]["labels"]["rbac.authorization.k8s.io/aggregate-to-view"] = "true";
  EXPECT_EQ(send("ann", "PUT", role, api::to_json(labelled)).status, 403);
  // What the garbage collector does needs no rights on the rules.
  api::Value kept = *stored;
  kept["metadata"]["finalizers"] = api::Value::array();
  kept["metadata"]["finalizers"].push_back("example.com/keep");
  const net::Response finalized = send("ann", "PUT", role, api::to_json(kept));
  EXPECT_EQ(finalized.status, 200) << finalized.body;
}

const std::string kRegistration = "/apis/admissionregistration.k8s.io/v1/";
const std::string kEverything = R"([{"apiGroups":["*"],"apiVersions":["*"],"operations":["*"],"resources":["*"]}])";
constexpr const char* kConfigMaps = "/api/v1/namespaces/default/configmaps";

TEST_F(DefaultChainTest, AWebhookThatRefusesEverythingCanBeDeleted) {
  const std::string hooks = kRegistration + "mutatingwebhookconfigurations";
  const std::string hook = R"({"metadata":{"name":"h"},"webhooks":[{"name":"a.example.com","sideEffects":"None",
      "admissionReviewVersions":["v1"],"clientConfig":{"service":{"namespace":"default","name":"none"}},"rules":)";
  ASSERT_EQ(admin("POST", hooks, hook + kEverything + "}]}").status, 201);
  EXPECT_THAT(text(admin("POST", kConfigMaps, R"({"metadata":{"name":"a"}})"), {"message"}),
              testing::EndsWith(R"(service "none" not found)"));
  EXPECT_TRUE(server_->register_groups().ok()) << "the server's own writes are exempt";
  EXPECT_EQ(admin("DELETE", hooks + "/h").status, 200);
  EXPECT_EQ(admin("POST", kConfigMaps, R"({"metadata":{"name":"a"}})").status, 201);
}

TEST_F(DefaultChainTest, APolicyHasVariablesAndABudget) {
  const std::string policy = R"json({"metadata":{"name":"p"},"spec":{
      "variables":[{"name":"unused","expression":"object.missing"},{"name":"all","expression":"variables"},
                   {"name":"letters","expression":"object.metadata.name.split('')"}],
      "validations":[{"expression":"size(variables.letters) != 2","message":"two"},
                     {"expression":"[variables.letters].all(l, l.all(a, l.all(b, l.all(c, l.all(d, true)))))"}],
      "matchConstraints":{"resourceRules":)json";
  ASSERT_EQ(admin("POST", kRegistration + "validatingadmissionpolicies", policy + kEverything + "}}}").status, 201);
  ASSERT_EQ(admin("POST", kRegistration + "validatingadmissionpolicybindings",
                  R"({"metadata":{"name":"b"},"spec":{"policyName":"p","validationActions":["Deny"]}})")
                .status,
            201);
  const auto refusal = [&](size_t length) {
    return text(admin("POST", kConfigMaps, R"({"metadata":{"name":")" + std::string(length, 'a') + "\"}}"),
                {"message"});
  };
  EXPECT_EQ(refusal(1), "");
  EXPECT_THAT(refusal(2), testing::EndsWith("'p' with binding 'b' denied request: two"));
  EXPECT_THAT(refusal(250), testing::EndsWith("actual cost limit exceeded"));
}

}  // namespace
}  // namespace trireme::apiserver
