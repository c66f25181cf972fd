// Admission webhooks and policies against a webhook server on loopback.

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <mutex>
#include <string>

#include "apiserver/admission/plugins.h"
#include "apiserver/audit/auditor.h"
#include "base/base64.h"
#include "base/text.h"
#include "integration/support/test_api_server.h"
#include "net/test_support.h"

namespace trireme::test {
namespace {

using apiserver::audit::Level;
using testing::ElementsAre;
using testing::HasSubstr;

/// The annotations of the last request's last stage.
class LastAnnotations final : public apiserver::audit::Sink {
 public:
  bool write(const api::Value& event, bool) override {
    const std::scoped_lock lock(mutex_);
    if (event.text_at({"objectRef", "resource"}) == "configmaps" && event.text_at({"verb"}) == "create") event_ = event;
    return true;
  }
  std::string get(std::string_view key) {
    const std::scoped_lock lock(mutex_);
    return std::string(event_.text_at({"annotations", key}));
  }

 private:
  std::mutex mutex_;
  api::Value event_;
};

class Webhooks : public testing::Test {
 protected:
  void start(Level level) {
    apiserver::Options options;
    options.caches = std::make_shared<apiserver::Caches>(
        apiserver::CachesOptions{.store = server_.store_pointer(), .clock = server_.clock_pointer()});
    options.authorizer = apiserver::authz::always_allow();
    options.admission = apiserver::admission::default_chain(options.caches, options.authorizer);
    std::vector<std::unique_ptr<apiserver::audit::Sink>> sinks;
    auto sink = std::make_unique<LastAnnotations>();
    audited_ = sink.get();
    sinks.push_back(std::move(sink));
    options.auditor = std::make_shared<apiserver::audit::Auditor>(std::vector<apiserver::audit::Rule>{{.level = level}},
                                                                  std::move(sinks), server_.clock_pointer(), 1 << 20);
    server_.restart(std::move(options));
  }

  /// Registers the webhook for ConfigMaps in the namespace default. `more` are further members of it.
  void install(std::string_view name, std::string_view more = "") {
    const Answer created = server_.post(
        "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations",
        fmt::format(R"({{"metadata":{{"name":"{0}"}},"webhooks":[{{"name":"{0}.example.com","sideEffects":"None",{3}
          "admissionReviewVersions":["v1"],"timeoutSeconds":20,"clientConfig":{{"url":"{1}","caBundle":"{2}"}},
          "rules":[{{"operations":["CREATE"],"apiGroups":[""],"apiVersions":["v1"],"resources":["configmaps"]}}]}}]}})",
                    name, net::url(*webhook_, "https"), base64_encode(certificates_.authority.certificate_pem), more));
    ASSERT_EQ(created.status, 201) << created.body;
  }
  Answer create(std::string_view name, std::string_view query = "") {
    return server_.post(fmt::format("{}?fieldManager=m{}", kMaps, query), config_map(name, R"("data":{"a":"b"})"));
  }
  void answer_with(std::string patch, Duration takes = {}) {
    const std::scoped_lock lock(mutex_);
    patch_ = std::move(patch);
    takes_ = takes;
  }
  std::vector<std::string> take_queries() {
    const std::scoped_lock lock(mutex_);
    return std::exchange(queries_, {});
  }

  void answer(net::Exchange& exchange) {
    const std::scoped_lock lock(mutex_);
    const std::string& target = exchange.request().target;
    queries_.push_back(target.substr(target.find('?') + 1));
    server_.clock().advance(takes_);
    api::Value review = api::parse_value(exchange.take_body()).value();
    api::Value response = api::Value::Map{{"uid", review["request"]["uid"]}, {"allowed", true}};
    if (!patch_.empty()) {
      response["patchType"] = "JSONPatch";
      response["patch"] = base64_encode(patch_);
    }
    review["response"] = std::move(response);
    exchange.respond(200, {{"Content-Type", "application/json"}}, api::to_json(review));
  }
  std::unique_ptr<net::Server> start_webhook() {
    net::ServerOptions options;
    options.tls.emplace();
    options.tls->certificate_file = folder_.write("tls.crt", certificates_.server.certificate_pem);
    options.tls->key_file = folder_.write("tls.key", certificates_.server.key_pem);
    return net::start_server(handler_, std::move(options));
  }

  std::mutex mutex_;
  std::string patch_;
  Duration takes_{};
  std::vector<std::string> queries_;
  LastAnnotations* audited_ = nullptr;
  TestApiServer server_;
  net::TestCertificates certificates_;
  net::TemporaryDirectory folder_;
  net::FunctionHandler handler_{[this](const std::shared_ptr<net::Exchange>& exchange) { answer(*exchange); }};
  std::unique_ptr<net::Server> webhook_ = start_webhook();
};

TEST_F(Webhooks, ShareTheTimeoutOfTheRequest) {
  start(Level::kMetadata);
  install("first");
  install("second");
  answer_with("", std::chrono::seconds(3));
  EXPECT_EQ(create("a").status, 201);
  EXPECT_THAT(take_queries(), ElementsAre("timeout=20s", "timeout=20s"));
  EXPECT_EQ(create("b", "&timeout=10s").status, 201);
  EXPECT_THAT(take_queries(), ElementsAre("timeout=10s", "timeout=7s"));
  EXPECT_EQ(create("c", "&timeout=3s").status, 504);
  EXPECT_THAT(take_queries(), ElementsAre("timeout=3s"));
}

TEST_F(Webhooks, AreAuditedWithTheirPatchOnlyWhereTheRequestIs) {
  answer_with(R"([{"op":"add","path":"/data/c","value":"d"}])");
  start(Level::kMetadata);
  install("w");
  ASSERT_EQ(create("a").status, 201);
  EXPECT_EQ(audited_->get("mutation.webhook.admission.k8s.io/round_0_index_0"),
            R"({"configuration":"w","webhook":"w.example.com","mutated":true})");
  EXPECT_EQ(audited_->get("patch.webhook.admission.k8s.io/round_0_index_0"), "");
  start(Level::kRequest);
  ASSERT_EQ(create("b").status, 201);
  EXPECT_THAT(audited_->get("patch.webhook.admission.k8s.io/round_0_index_0"), HasSubstr(R"("path":"/data/c")"));
}

TEST_F(Webhooks, CannotChangeTheKindOrVersion) {
  start(Level::kMetadata);
  install("w");
  for (const std::string field : {"kind", "apiVersion"}) {
    answer_with(R"([{"op":"replace","value":"Other","path":"/)" + field + R"("}])");
    const Answer answer = create("a");
    EXPECT_EQ(answer.status, 500);
    EXPECT_THAT(answer.body, HasSubstr("may not change the object's " + field));
  }
}

TEST_F(Webhooks, CannotDamageManagedFields) {
  start(Level::kMetadata);
  install("w");
  answer_with(R"([{"op":"remove","path":"/metadata/managedFields/0/fieldsType"}])");
  const Answer created = create("a");
  EXPECT_EQ(created.at({"metadata", "managedFields", "0", "fieldsType"}), "FieldsV1") << created.body;
  EXPECT_THAT(created.headers.get("Warning"), HasSubstr("invalid state after admission"));
}

TEST_F(Webhooks, AConditionAsksTheAuthorizerTwiceAtMost) {
  start(Level::kMetadata);
  const auto asking = [](int times) {
    std::string expression = "true";
    for (int i = 0; i < times; ++i) expression += " && authorizer.path('/').check('get').allowed()";
    return fmt::format(R"("matchConditions":[{{"name":"c","expression":"{}"}}],)", expression);
  };
  install("twice", asking(2));
  EXPECT_EQ(create("a").status, 201);
  install("thrice", asking(3));
  EXPECT_THAT(create("b").at({"message"}), HasSubstr("actual cost limit exceeded"));
}

TEST_F(Webhooks, ConditionsShareOneBudget) {
  start(Level::kMetadata);
  std::vector<std::string> conditions;
  for (int i = 0; i < 8; ++i)
    conditions.push_back(
        fmt::format(R"x({{"name":"c{}","expression":"authorizer.path('/').check('get').allowed()"}})x", i));
  install("w", R"("matchConditions":[)" + join_texts(conditions, ",") + "],");
  EXPECT_THAT(create("a").at({"message"}), HasSubstr("running out of cost budget"));
}

}  // namespace
}  // namespace trireme::test
