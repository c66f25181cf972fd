// Whole requests to an API server in this process: URLs, queries, negotiation, tokens, bodies of every kind,
// validation, tables and the API of 2014. The input is a request line, headers, an empty line and a body.
#include <memory>
#include <string>

#include "apiserver/api_server.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/authn/service_account.h"
#include "apiserver/http/capture.h"
#include "apiserver/legacy/handler.h"
#include "base/text.h"
#include "base/virtual_clock.h"
#include "fuzz.h"
#include "store/memory_store.h"

namespace trireme::fuzz {

const char* const kSeeds[] = {
    "GET /api/v1/namespaces?limit=1&labelSelector=a%20notin%20(b)&fieldSelector=status.phase=Active\n"
    "Accept application/json;as=Table;g=meta.k8s.io;v=v1;q=0.9,application/yaml\n\n",
    "GET /api/v1/services?watch=1&resourceVersion=1&timeoutSeconds=1&continue=eyJ2IjoibWV0YS5rOHMuaW8vdjEifQ\n\n",
    "GET /version\nAuthorization Bearer eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJhIn0.AAAA\nImpersonate-User a\n\n",
    "POST /api/v1/namespaces/default/services?dryRun=All\n\n"
    R"({"metadata":{"name":"s"},"spec":{"type":"NodePort","externalIPs":["192.0.2.1"],"ports":[{"port":80}]}})",
    "POST /apis/batch/v1/namespaces/default/cronjobs?dryRun=All\nContent-Type application/yaml\n\n"
    "metadata: {name: c}\nspec: {schedule: '@daily', timeZone: UTC, jobTemplate: {spec: {template: {spec: "
    "{restartPolicy:"
    " Never, containers: [{name: c, image: i, env: [{name: A, value: b}], resources: {limits: {cpu: 1}}}]}}}}}",
    "PATCH /api/v1/namespaces/default?fieldManager=m&force=true\nContent-Type application/apply-patch+yaml\n\n"
    "apiVersion: v1\nkind: Namespace\nmetadata: {name: default, labels: {a: b}}",
    "PATCH /api/v1/namespaces/default/services/kubernetes?dryRun=All\nContent-Type application/json-patch+json\n\n"
    R"([{"op":"copy","from":"/spec/ports/0","path":"/spec/ports/-"}])",
    "POST /apis/authorization.k8s.io/v1/subjectaccessreviews\n\n"
    R"({"spec":{"user":"u","resourceAttributes":{"verb":"get","fieldSelector":{"rawSelector":"a=b"}}}})",
    "POST /api/v1beta1/pods\n\n"
    R"({"id":"redis","desiredState":{"manifest":{"version":"v1beta1","volumes":[{"name":"v"}],"containers":[{"name":"r",)"
    R"("image":"i","cpu":100,"ports":[{"containerPort":6379}],"env":[{"key":"A","value":"b"}]}]}},"labels":{"a":"b"}})",
    "POST /api/v1beta2/services\n\n{\"id\":\"s\",\"port\":80,\"containerPort\":\"http\",\"selector\":{\"a\":\"b\"}}",
    "GET /api/v1beta1/services?labels=a=b&fields=ID=kubernetes\n\n",
    "DELETE /api/v1/namespaces/default/pods?gracePeriodSeconds=1&propagationPolicy=Orphan\n\n",
    nullptr};

namespace {

std::unique_ptr<apiserver::ApiServer> new_server() {
  apiserver::Options options;
  options.clock = std::make_shared<VirtualClock>();
  options.store = store::memory_store(options.clock);
  options.caches = std::make_shared<apiserver::Caches>(apiserver::CachesOptions{options.store, options.clock});
  apiserver::authn::ServiceAccountOptions tokens;
  tokens.signing_key_pem = *net::generate_key();
  tokens.clock = options.clock;
  options.authenticator = *apiserver::authn::ServiceAccountAuthenticator::create(tokens, options.caches);
  // Without admission and kubelets the server calls no other program.
  auto server = *apiserver::ApiServer::create(std::move(options));
  for (const char* path : {"/api/v1beta1", "/api/v1beta2"}) {
    server->add_path(path, apiserver::legacy::make_handler(*server), /*authorize=*/false);
  }
  return server;
}

net::Request request_of(std::string_view text) {
  const size_t end = std::min(text.find("\n\n"), text.size());
  net::Request request{.body = std::string(text.substr(std::min(end + 2, text.size())))};
  bool first = true;
  for (const std::string_view line : split(text.substr(0, end), '\n')) {
    std::string name(line.substr(0, line.find(' ')));
    std::string value(line.substr(std::min(name.size() + 1, line.size())));
    if (std::exchange(first, false)) {
      request.method = std::move(name);
      request.target = std::move(value);
    } else {
      request.headers.add(std::move(name), std::move(value));
    }
  }
  return request;
}

}  // namespace
}  // namespace trireme::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace trireme;  // NOLINT
  constexpr int kRequestsPerServer = 1000;
  static std::unique_ptr<apiserver::ApiServer> server;
  static int requests = 0;
  net::Request request = fuzz::request_of(fuzz::text_of(data, size));
  if (!request.target.starts_with('/')) return 0;  // The HTTP server refuses it.
  // These would make the server connect to an address of the fuzzer's choice, or wait on a clock that is stopped.
  const std::string target = net::percent_decode(request.target).value_or(request.target);
  for (const char* word : {"proxy", "apiservices", "customresourcedefinitions"}) {
    if (target.contains(word)) return 0;
  }
  for (const auto& [name, value] : net::parse_query(request.query())) {
    if ((name == "resourceVersion" && value != "0" && value != "1") || (name == "continue" && value.size() > 30))
      return 0;
  }
  if (requests++ % kRequestsPerServer == 0) server = fuzz::new_server();
  const auto exchange = std::make_shared<apiserver::CaptureExchange>(std::move(request));
  server->handle(exchange);
  exchange->abort();  // ends a watch
  return 0;
}
