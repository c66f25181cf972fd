#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/metrics.h"
#include "base/result.h"
#include "client/client.h"
#include "join/certificate_request.h"
#include "join/cluster_info.h"
#include "join/switching_transport.h"
#include "net/failover.h"
#include "net/x509.h"

namespace trireme::join {

struct NodeCertificateOptions {
  std::string folder;  ///< Of kubelet-client.pem and kubelet-server.pem, certificate and key in one file each, 0600.
  std::string node_name;
  ClusterAddress cluster;
  std::vector<std::string> other_servers = {};             ///< More API servers, for when that of `cluster` fails.
  Duration approval_timeout = std::chrono::minutes(5);     ///< Of the first certificate; kubeadm waits as long.
  Duration authority_interval = std::chrono::minutes(10);  ///< Between looks at whom the cluster trusts.
};

/// A joined node's two certificates: how it proves itself to the API server, and what its own server shows. Both are
/// renewed by requests to the cluster before they end, and the serving certificate also when the node's addresses
/// change. When the cluster's authority is rotated, the node trusts both authorities (ca.crt in the folder) and asks
/// for certificates of the new one. Who uses them need not be started again: the transport goes over to the new
/// certificate, and TLS servers read their files again when they change. Thread-safe.
class NodeCertificates final : public metrics::Source {
 public:
  NodeCertificates(NodeCertificateOptions options, std::shared_ptr<Clock> clock);
  ~NodeCertificates() override { stop(); }

  /// Reads the client certificate that an earlier run has obtained. NotFound when there is none, Expired when its time
  /// is over (only a bootstrap token helps then).
  Status load();
  /// Obtains the first client certificate, as a holder of a bootstrap token. When nobody approves it within seconds
  /// `waiting` is told the request's name. The key stays in the folder until there is a certificate, so that the next
  /// attempt goes on with the same request.
  Status obtain(client::Client bootstrap, const std::function<void(const std::string& request)>& waiting = {},
                std::stop_token stop = {});

  /// To the API server, as this node. After `load` or `obtain`.
  std::shared_ptr<net::Transport> transport() const { return transport_; }
  /// From now on these are the cluster's API servers.
  Status set_servers(const std::vector<std::string>& urls);

  std::string serving_file() const { return options_.folder + "/kubelet-server.pem"; }
  /// Makes sure that there is a serving certificate to start with: what an earlier run has left, or, until the cluster
  /// has issued one, one signed by nobody.
  Status prepare_serving(const std::vector<std::string>& addresses);
  /// Begins to renew both when they are due. The Node object should exist: the cluster compares addresses with it.
  /// `facts` say whether the cluster signs serving certificates and publishes its authorities.
  void start(const ClusterFacts& facts = {});
  void stop();
  /// The node's addresses have changed. When one has gone, what is under way to the API server begins anew: its
  /// connections may have come from there.
  void set_addresses(std::vector<std::string> addresses);
  /// The addresses in the Node's status, which a cloud controller may choose. From now on the serving certificate is
  /// for these.
  void set_published_addresses(std::vector<std::string> addresses);
  /// Until the cluster has issued a serving certificate for the present addresses, or for those of them that are not
  /// contested; false after `timeout`.
  bool wait_serving(Duration timeout);
  /// The client certificate's remaining time and the failed renewals, by the names of upstream's kubelet.
  void print_metrics(std::string& out) const override;

 private:
  struct Held {
    net::CertificateInfo info;
    WallTime renew_at;
  };
  Result<std::string> first_key() const;
  static Result<net::CertifiedKey> read_pair(const std::string& file);
  Result<std::shared_ptr<net::Transport>> connect(const net::CertifiedKey& pair);
  Status use_client(const net::CertifiedKey& pair);
  Held held(const net::CertificateInfo& info) const;
  bool serving_fits(const std::vector<std::string>& addresses) const;
  /// Asks whom the cluster trusts by now, and does so, too.
  Status follow_authorities(std::stop_token stop);
  Status trust(const std::string& authorities_pem);
  std::string authorities() const;
  /// Whether the certificate in `file` is signed by the authority that signs now.
  bool is_current(const std::string& file) const;
  void report_authority();
  Status renew_client(std::stop_token stop);
  Status renew_serving(const std::vector<std::string>& addresses, std::stop_token stop);
  Status keep_serving(const net::CertifiedKey& pair);
  /// Asks for a certificate without the refused addresses, unless the present one will do.
  Status renew_reduced(std::vector<std::string> addresses, const Refusal& refusal, const std::stop_token& stop);
  bool is_serving_due(const std::vector<std::string>& addresses) const;
  void run(std::stop_token stop);

  const NodeCertificateOptions options_;
  const std::shared_ptr<Clock> clock_;
  std::shared_ptr<SwitchingTransport> transport_;
  std::optional<client::Client> client_;
  metrics::Counters client_failures_{"kubelet_certificate_manager_client_expiration_renew_errors",
                                     "Failed renewals of the client certificate."};
  metrics::Counters serving_failures_{"kubelet_server_expiration_renew_errors",
                                      "Failed renewals of the serving certificate."};

  mutable std::mutex mutex_;
  std::shared_ptr<net::FailoverTransport> servers_;  ///< What `transport_` leads to.
  std::condition_variable_any changed_;
  std::string authorities_pem_;
  std::vector<std::string> addresses_;
  std::vector<std::string> published_;
  bool is_reduced_ = false;  ///< The serving certificate lacks contested addresses, and a request for all waits.
  uint64_t generation_ = 0;  ///< Of the addresses.
  bool due_ = false;
  std::stop_source interrupt_;  ///< Of a request for addresses that no longer hold.
  std::optional<Held> client_held_;
  std::optional<Held> serving_held_;
  // Of the thread.
  bool asks_for_serving_ = true;
  bool follows_authorities_ = true;
  std::vector<std::string> requested_;  ///< The addresses of the serving request that waits.
  std::string requested_key_;
  std::jthread thread_;
};

}  // namespace trireme::join
