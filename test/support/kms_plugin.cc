// A KMS v2 plugin for tests: kms_plugin SOCKET KEY-ID. It reverses a text instead of encrypting it.
#include <grpcpp/grpcpp.h>

#include <string>
#include <utility>

#include "kms.grpc.pb.h"

namespace {

class Plugin final : public v2::KeyManagementService::Service {
 public:
  explicit Plugin(std::string key_id) : key_id_(std::move(key_id)) {}

  grpc::Status Status(grpc::ServerContext*, const v2::StatusRequest*, v2::StatusResponse* response) override {
    response->set_version("v2");
    response->set_healthz("ok");
    response->set_key_id(key_id_);
    return grpc::Status::OK;
  }

  grpc::Status Encrypt(grpc::ServerContext*, const v2::EncryptRequest* request,
                       v2::EncryptResponse* response) override {
    response->set_ciphertext(std::string(request->plaintext().rbegin(), request->plaintext().rend()));
    response->set_key_id(key_id_);
    (*response->mutable_annotations())[kAnnotation] = key_id_;
    return grpc::Status::OK;
  }

  grpc::Status Decrypt(grpc::ServerContext*, const v2::DecryptRequest* request,
                       v2::DecryptResponse* response) override {
    if (!request->annotations().contains(kAnnotation) || request->annotations().at(kAnnotation) != request->key_id()) {
      return {grpc::StatusCode::INVALID_ARGUMENT, "the key id or the annotations were not kept"};
    }
    response->set_plaintext(std::string(request->ciphertext().rbegin(), request->ciphertext().rend()));
    return grpc::Status::OK;
  }

 private:
  static constexpr const char* kAnnotation = "key.example.com";
  const std::string key_id_;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  Plugin plugin(argv[2]);
  grpc::ServerBuilder builder;
  builder.AddListeningPort(std::string("unix:") + argv[1], grpc::InsecureServerCredentials()).RegisterService(&plugin);
  const auto server = builder.BuildAndStart();
  if (!server) return 1;
  server->Wait();
}
