#include "kubelet/volumes/token_source.h"

#include <algorithm>

#include "api/types/authenticationv1.h"
#include "base/log.h"
#include "client/account_transport.h"

namespace trireme::kubelet {

Result<TokenSource::Token> TokenSource::token(const api::corev1::Pod& pod, const std::string& audience,
                                              int64_t expiration_seconds) {
  Key key{pod.metadata.uid, audience, expiration_seconds};
  std::optional<Token> held;
  {
    std::lock_guard lock(mutex_);
    if (auto found = tokens_.find(key); found != tokens_.end()) held = found->second;
  }
  WallTime now = clock_->now();
  if (held && now < held->renew_at) return *held;

  api::authenticationv1::TokenRequest request;
  if (!audience.empty()) request.spec.audiences.push_back(audience);
  request.spec.expiration_seconds = expiration_seconds;
  auto& bound = request.spec.bound_object_ref.emplace();
  bound.kind = "Pod";
  bound.api_version = "v1";
  bound.name = pod.metadata.name;
  bound.uid = pod.metadata.uid;
  std::string account = pod.spec.service_account_name.empty() ? "default" : pod.spec.service_account_name;
  auto answer = client::request_token(client_.raw(), pod.metadata.namespace_, account, request);
  if (!answer.ok()) {
    if (held && now < held->expires_at) {
      log::warning("Could not renew a service account token; keeping the old one",
                   {{"pod", pod.metadata.name}, {"namespace", pod.metadata.namespace_}, {"error", answer.status()}});
      return *held;
    }
    return answer.status().with_context("failed to fetch token");
  }
  Token token;
  token.text = answer->status.token;
  token.expires_at = answer->status.expiration_timestamp ? answer->status.expiration_timestamp.wall()
                                                         : now + Seconds(expiration_seconds);
  auto life = token.expires_at - now;
  token.renew_at = now + std::min<WallTime::duration>(life * 4 / 5, std::chrono::hours(24));
  std::lock_guard lock(mutex_);
  tokens_[key] = token;
  return token;
}

void TokenSource::forget_pod(const std::string& pod_uid) {
  std::lock_guard lock(mutex_);
  std::erase_if(tokens_, [&](const auto& entry) { return std::get<0>(entry.first) == pod_uid; });
}

}  // namespace trireme::kubelet
