#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "api/codec.h"
#include "api/defaults/defaults.h"
#include "api/types/admissionregistrationv1.h"
#include "api/validation/validation.h"

namespace trireme::api::validation {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

template <typename T>
std::vector<std::string> problems_of(const std::string& members) {
  auto decoded = decode_json<T>(R"({"metadata":{"name":"a"},)" + members + "}");
  EXPECT_TRUE(decoded.ok()) << decoded.status().to_string();
  apply_defaults(*decoded);
  std::vector<std::string> out;
  for (const auto& cause : validate_create(Object::of(std::move(*decoded)))) {
    out.push_back(cause.field + ": " + cause.message);
  }
  return out;
}

/// Cut: names' rules are long.
template <typename T>
std::vector<std::string> problems(const std::string& spec) {
  std::vector<std::string> out = problems_of<T>(R"("spec":{)" + spec + "}");
  for (std::string& each : out) each.resize(std::min(each.size(), each.find(": ") + 2 + 60));
  return out;
}

std::vector<std::string> webhook_problems(const std::string& client, const std::string& more = "") {
  return problems_of<admissionregistrationv1::ValidatingWebhookConfiguration>(
      R"("webhooks":[{"name":"a.b.c","sideEffects":"None","admissionReviewVersions":["v1"],"clientConfig":{)" + client +
      "}" + more + "}]");
}

TEST(AdmissionWebhooks, UrlsAreReadAsGoReadsThem) {
  const std::string at = "webhooks[0].clientConfig.url: ";
  const auto of_url = [](const std::string& url) { return webhook_problems(R"("url":")" + url + "\""); };
  for (const char* url : {"https://a.b/c", "HTTPS://a:443", "https://a<b/", "https://[::1]:8443/", "https://a%c3%a9/",
                          "https://a?", "https://a/b c"}) {
    EXPECT_THAT(of_url(url), IsEmpty()) << url;
  }
  const std::string form = "; desired format: https://host[/path]";
  EXPECT_THAT(of_url("a"), ElementsAre(at + R"(Invalid value: "": 'https' is the only allowed URL scheme)" + form,
                                       at + R"(Invalid value: "": host must be specified)" + form));
  EXPECT_THAT(of_url("https://u%41:p%20@h/?q#f"),
              ElementsAre(at + R"(Invalid value: "uA:p%20": user information is not permitted in the URL)",
                          at + R"(Invalid value: "f": fragments are not permitted in the URL)",
                          at + R"(Invalid value: "q": query parameters are not permitted in the URL)"));
  struct Case {
    const char* url;
    const char* problem;
  };
  for (const Case& each : {
           Case{":a", "missing protocol scheme"},
           Case{"1a:b", "first path segment in URL cannot contain colon"},
           Case{"https://a:b", R"(invalid port ":b" after host)"},
           Case{"https://[::1]x", R"(invalid port "x" after host)"},
           Case{"https://[::1", "missing ']' in host"},
           Case{"https://a b", R"(invalid character " " in host name)"},
           Case{"https://a%41", R"(invalid URL escape "%41")"},
           Case{"https://a/%z", R"(invalid URL escape "%z")"},
           Case{"https://a b@c", "net/url: invalid userinfo"},
       }) {
    EXPECT_THAT(of_url(each.url), ElementsAre(at + "Required value: url must be a valid URL: parse \"" + each.url +
                                              "\": " + each.problem + form));
  }
}

TEST(AdmissionWebhooks, ServicesAndRulesAreChecked) {
  const std::string service = "webhooks[0].clientConfig.service.";
  EXPECT_THAT(webhook_problems(R"("service":{"name":"s"})"), ElementsAre(service + "name: Required value"))
      << "it is the namespace that is missing, but upstream says so";
  EXPECT_THAT(webhook_problems(R"("service":{"path":"a/b"})"),
              ElementsAre(service + "name: Required value", service + "namespace: Required value",
                          service + R"(path: Invalid value: "a/b": must start with a '/')",
                          service + R"(path: Invalid value: "a/b": segment[0] may not be empty)"));
  const auto rule = [](const std::string& resources) {
    return webhook_problems(
        R"("url":"https://a")",
        R"(,"rules":[{"operations":["*"],"apiGroups":["*"],"apiVersions":["*"],"resources":)" + resources + "}]");
  };
  const std::string at = "webhooks[0].rules[0].resources";
  EXPECT_THAT(rule(R"(["*","pods/*","*/scale"])"), IsEmpty());
  EXPECT_THAT(rule(R"(["pods/*","pods/log"])"),
              ElementsAre(at + R"([1]: Invalid value: "pods/log": if 'pods/*' is present, must not specify pods/log)"));
  EXPECT_THAT(rule(R"(["*","pods"])"),
              ElementsAre(at + R"(: Invalid value: ["*","pods"]: if '*' is present, must not specify other )"
                               "resources without subresources"));
}

/// What an older configuration has wrong may stay.
TEST(AdmissionWebhooks, UpdatesKeepWhatWasAllowedOnce) {
  using Configuration = admissionregistrationv1::ValidatingWebhookConfiguration;
  const auto configuration = [](const std::string& versions) {
    auto decoded = decode_json<Configuration>(R"({"metadata":{"name":"a","resourceVersion":"1"},"webhooks":[{
        "name":"a.b.c","sideEffects":"Some","clientConfig":{"url":"https://a"},"admissionReviewVersions":)" +
                                              versions + "}]}");
    apply_defaults(*decoded);
    return Object::of(std::move(*decoded));
  };
  EXPECT_EQ(validate_create(configuration(R"(["v2"])")).size(), 2u);
  EXPECT_THAT(validate_update(configuration(R"(["v2"])"), configuration(R"(["v2"])")), IsEmpty());
  EXPECT_EQ(validate_update(configuration(R"(["v2"])"), configuration(R"(["v1"])")).size(), 1u);
}

TEST(AdmissionPolicies, BindingsNameTheirParameters) {
  const auto binding = [](const std::string& more) {
    return problems<admissionregistrationv1::ValidatingAdmissionPolicyBinding>(
        R"("policyName":"p","validationActions":["Deny"])" + more);
  };
  EXPECT_THAT(binding(""), IsEmpty());
  EXPECT_THAT(binding(R"(,"paramRef":{"selector":{},"parameterNotFoundAction":"Allow"})"), IsEmpty());
  EXPECT_THAT(binding(R"(,"paramRef":{})"),
              ElementsAre("spec.paramRef: Required value: one of name or selector must be specified",
                          "spec.paramRef.parameterNotFoundAction: Required value"));
  EXPECT_THAT(binding(R"(,"paramRef":{"name":"a/b","selector":{},"parameterNotFoundAction":"Allow"})"),
              ElementsAre("spec.paramRef.name: Invalid value: \"a/b\": may not contain '/'",
                          "spec.paramRef.name: Forbidden: name and selector are mutually exclusive",
                          "spec.paramRef.selector: Forbidden: name and selector are mutually exclusive"));
  EXPECT_THAT(
      problems<admissionregistrationv1::ValidatingAdmissionPolicyBinding>(
          R"("policyName":"p","validationActions":["x","x"])"),
      ElementsAre("spec.validationActions[0]: Unsupported value: \"x\": supported values: \"Audit\", \"Deny\", \"",
                  "spec.validationActions[1]: Unsupported value: \"x\": supported values: \"Audit\", \"Deny\", \"",
                  "spec.validationActions[1]: Duplicate value: \"x\""));
}

TEST(AdmissionPolicies, PoliciesAreCheckedAsFarAsTheirExpressions) {
  const auto policy = [](const std::string& more, const std::string& validations = R"([{"expression":"true"}])") {
    return problems<admissionregistrationv1::ValidatingAdmissionPolicy>(
        R"("matchConstraints":{"resourceRules":[{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],
            "resources":["pods"]}]},"validations":)" +
        validations + more);
  };
  EXPECT_THAT(policy(R"(,"paramKind":{"apiVersion":"a.b/v1","kind":"Foo"})"), IsEmpty());
  EXPECT_THAT(policy(R"(,"paramKind":{"apiVersion":"a/b/c","kind":"/x"})"),
              ElementsAre("spec.paramKind.apiVersion: Invalid value: \"a/b/c\": unexpected GroupVersion string: a/b/",
                          "spec.paramKind.kind: Invalid value: \"/x\": may have mixed case, but should otherwi"));
  EXPECT_THAT(policy("", "[]"),
              ElementsAre("spec.validations: Required value: validations or auditAnnotations must contain",
                          "spec.auditAnnotations: Required value: validations or auditAnnotations must contain"));
  EXPECT_THAT(policy("", R"([{"expression":"true","message":"a\nb"}])"),
              ElementsAre("spec.validations[0].message: Invalid value: \"a\\nb\": must not contain line breaks"));
  EXPECT_THAT(policy(R"(,"variables":[{"name":"1a","expression":" "}])"),
              ElementsAre("spec.variables[0].name: Invalid value: \"1a\": must be a valid CEL identifier",
                          "spec.variables[0].expression: Required value: expression is not specified"));
  EXPECT_THAT(
      policy(R"(,"auditAnnotations":[{"key":"a","valueExpression":"'b'"},{"key":"a","valueExpression":"'b'"}])"),
      ElementsAre("spec.auditAnnotations[1].key: Duplicate value: \"a\""));
}

}  // namespace
}  // namespace trireme::api::validation
