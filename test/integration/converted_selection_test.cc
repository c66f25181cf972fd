// Selectors on custom objects that a webhook converts.

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <string>

#include "base/base64.h"
#include "integration/support/test_api_server.h"
#include "net/test_support.h"

namespace trireme::test {
namespace {

using testing::ElementsAre;

/// Version v1 is stored and has spec.env; v2 calls it spec.stage, and has the label shown=v2. The webhook fails for the
/// value "broken".
class ConvertedSelection : public testing::Test {
 protected:
  ConvertedSelection() {
    const auto version = [](std::string_view name, std::string_view field) {
      return fmt::format(R"({{"name":"{0}","served":true,"storage":{2},"selectableFields":[{{"jsonPath":".spec.{1}"}}],
          "schema":{{"openAPIV3Schema":{{"type":"object","properties":{{
            "spec":{{"type":"object","properties":{{"{1}":{{"type":"string"}}}}}}}}}}}}}})",
                         name, field, name == "v1");
    };
    const Answer defined =
        server_.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                     fmt::format(R"({{"metadata":{{"name":"dbs.x.example.com"}},"spec":{{"group":"x.example.com",
          "scope":"Cluster","names":{{"plural":"dbs","kind":"Db"}},"versions":[{},{}],
          "conversion":{{"strategy":"Webhook","webhook":{{"conversionReviewVersions":["v1"],
            "clientConfig":{{"url":"{}","caBundle":"{}"}}}}}}}}}})",
                                 version("v1", "env"), version("v2", "stage"), net::url(*webhook_, "https"),
                                 base64_encode(certificates_.authority.certificate_pem)));
    EXPECT_EQ(defined.status, 201) << defined.body;
  }

  void create(std::string_view name, std::string_view env) {
    const Answer created = server_.post(
        v1_, fmt::format(
                 R"({{"apiVersion":"x.example.com/v1","kind":"Db","metadata":{{"name":"{}"}},"spec":{{"env":"{}"}}}})",
                 name, env));
    ASSERT_EQ(created.status, 201) << created.body;
  }
  void change(const std::string& name, std::string_view env) {
    ASSERT_EQ(server_.patch(v1_ + "/" + name, fmt::format(R"({{"spec":{{"env":"{}"}}}})", env)).status, 200);
  }

  void answer(net::Exchange& exchange) {
    api::Value review = api::parse_value(exchange.take_body()).value();
    api::Value response;
    response["uid"] = review["request"]["uid"];
    response["result"]["status"] = "Success";
    api::Value objects = review["request"]["objects"];
    for (api::Value& object : objects.as_array()) {
      ++converted_;
      const std::string env(object.text_at({"spec", "env"}));
      if (env == "broken") response["result"]["status"] = "Failure";
      object["apiVersion"] = "x.example.com/v2";
      object["metadata"]["labels"]["shown"] = "v2";
      object["spec"].erase("env");
      object["spec"]["stage"] = env;
    }
    response["convertedObjects"] = std::move(objects);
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

  static constexpr const char* kMetadata = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
  static constexpr const char* kMetadataList = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
  const std::string v1_ = "/apis/x.example.com/v1/dbs";
  const std::string v2_ = "/apis/x.example.com/v2/dbs";
  const std::string prod_ = v2_ + "?fieldSelector=spec.stage%3Dprod";
  const std::string not_prod_ = v2_ + "?fieldSelector=spec.stage!%3Dprod";
  std::atomic<int> converted_ = 0;
  net::TestCertificates certificates_;
  net::TemporaryDirectory folder_;
  net::FunctionHandler handler_{[this](const std::shared_ptr<net::Exchange>& exchange) { answer(*exchange); }};
  std::unique_ptr<net::Server> webhook_ = start_webhook();
  TestApiServer server_;
};

TEST_F(ConvertedSelection, ListsSelectByTheRequestedVersion) {
  create("a", "prod");
  create("b", "test");
  EXPECT_THAT(server_.get(prod_).names(), ElementsAre("a"));
  EXPECT_EQ(converted_, 2) << "each object is converted once";
  EXPECT_THAT(server_.get(not_prod_).names(), ElementsAre("b"));
  EXPECT_THAT(server_.get(not_prod_, kMetadataList).names(), ElementsAre("b"));
  EXPECT_THAT(server_.get(v1_ + "?fieldSelector=spec.env%3Dprod").names(), ElementsAre("a"));
}

TEST_F(ConvertedSelection, AConvertedObjectGetsNoDefaultsOfItsNewVersion) {
  create("a", "prod");
  const Answer changed =
      server_.patch("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/dbs.x.example.com",
                    R"([{"op":"add","path":"/spec/versions/1/schema/openAPIV3Schema/properties/spec/properties/size",
           "value":{"type":"string","default":"small"}}])",
                    "application/json-patch+json");
  ASSERT_EQ(changed.status, 200) << changed.body;
  const Answer converted = server_.get(v2_ + "/a");
  EXPECT_EQ(converted.at({"spec", "stage"}), "prod");
  EXPECT_EQ(converted.at({"spec", "size"}), "");
}

TEST_F(ConvertedSelection, PagesAreFilledWithSelectedObjects) {
  for (int i = 100; i < 400; ++i) create(fmt::format("d{}", i), i % 100 == 1 ? "prod" : "test");
  EXPECT_THAT(server_.get(prod_).names(), ElementsAre("d101", "d201", "d301"));
  const Answer first = server_.get(prod_ + "&limit=2");
  EXPECT_THAT(first.names(), ElementsAre("d101", "d201"));
  change("d301", "test");
  const Answer second = server_.get(prod_ + "&limit=2&continue=" + first.at({"metadata", "continue"}));
  EXPECT_THAT(second.names(), ElementsAre("d301"));
  EXPECT_EQ(second.at({"metadata", "continue"}), "");
  converted_ = 0;
  EXPECT_THAT(server_.get(prod_ + "&limit=1").names(), ElementsAre("d101"));
  EXPECT_LT(converted_, 10);
}

TEST_F(ConvertedSelection, LabelsAreThoseThatTheWebhookReturns) {
  // With so many objects, the second list by a label would use the index.
  for (int i = 0; i < 70; ++i) create(fmt::format("d{}", i), "test");
  EXPECT_EQ(server_.get(v2_ + "?labelSelector=shown%3Dv2").names().size(), 70U);
  EXPECT_EQ(server_.get(v2_ + "?labelSelector=shown%3Dv2").names().size(), 70U);
  EXPECT_EQ(server_.remove(v2_ + "?labelSelector=!shown").status, 200);
  EXPECT_EQ(server_.get(v1_).names().size(), 70U);
}

TEST_F(ConvertedSelection, ObjectsEnterAndLeaveAWatch) {
  create("a", "prod");
  create("b", "test");
  TestWatch whole = server_.watch(prod_ + "&watch=1");
  TestWatch metadata = server_.watch(prod_ + "&watch=1", kMetadata);
  change("b", "prod");
  change("a", "test");
  change("a", "other");
  create("c", "test");
  ASSERT_EQ(server_.patch(v1_ + "/b", R"({"metadata":{"annotations":{"a":"b"}}})").status, 200);
  ASSERT_EQ(server_.remove(v1_ + "/c").status, 200);
  ASSERT_EQ(server_.remove(v1_ + "/b").status, 200);
  for (TestWatch* watch : {&whole, &metadata}) {
    EXPECT_THAT(watch->next_names(5), ElementsAre("ADDED a", "ADDED b", "DELETED a", "MODIFIED b", "DELETED b"));
  }
}

TEST_F(ConvertedSelection, DeletingACollectionSparesWhatIsNotSelected) {
  create("a", "prod");
  create("b", "test");
  EXPECT_THAT(server_.remove(not_prod_).names(), ElementsAre("b"));
  EXPECT_THAT(server_.get(v1_).names(), ElementsAre("a"));
}

TEST_F(ConvertedSelection, AFailedConversionSelectsNothing) {
  create("a", "test");
  TestWatch live = server_.watch(not_prod_ + "&watch=1", kMetadata);
  EXPECT_EQ(live.next().type, "ADDED");
  create("b", "broken");
  EXPECT_EQ(live.next().type, "ERROR");
  EXPECT_EQ(server_.get(not_prod_).status, 500);
  EXPECT_EQ(server_.get(not_prod_, kMetadataList).status, 500);
  EXPECT_EQ(server_.remove(not_prod_).status, 500);
  EXPECT_EQ(server_.remove(v2_ + "?labelSelector=!shown").status, 500);
  EXPECT_THAT(server_.get(v1_).names(), ElementsAre("a", "b"));
  // A name needs no conversion, so the broken object can be deleted.
  EXPECT_EQ(server_.remove(v2_ + "?fieldSelector=metadata.name%3Db").status, 200);
  EXPECT_THAT(server_.get(v1_).names(), ElementsAre("a"));
}

}  // namespace
}  // namespace trireme::test
