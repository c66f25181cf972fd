#pragma once

#include <openssl/pem.h>
#include <sys/epoll.h>
#include <sys/resource.h>

#include <atomic>
#include <csignal>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <random>
#include <set>

#include "api/codec.h"
#include "api/types/coordinationv1.h"
#include "api/types/corev1.h"
#include "base/text.h"
#include "bench/cluster.h"
#include "bench/http2_connection.h"
#include "bench/objects.h"
#include "client/peer_sets.h"
#include "client/watch_frames.h"

/// Kubelets as an API server sees them, all on one thread. Each has its own certificate and HTTP/2 connection. It
/// registers its node, renews its lease every ten seconds and reports its status every five minutes. It watches its
/// node, its pods, all Services, and the authority's ConfigMap in each namespace of its pods. It reports each pod as
/// running once, and removes deleted ones. After a broken connection its watches resume, as client-go's do.
///
/// `Role` adds what the audit log of a joined node shows beyond that.
namespace trireme::bench::fleet {

using Steady = std::chrono::steady_clock;
using std::chrono::seconds;

enum class Role {
  kKubelet,
  /// For each pod also a token, a list of policies, four events and a status while it is created. Lists and watches of
  /// all EndpointSlices, nodes and network policies, in their network view. Single requests use a second connection.
  /// It listens for the servers' calls.
  kWholeNode,
  /// Each namespace has a policy that admits its own pods. A node also watches all namespaces, its pods a second time,
  /// and the peer set of each namespace of its pods.
  kWholeNodeWithPolicies,
};

/// Thread-safe.
class Latencies {
 public:
  struct Summary {
    size_t count = 0;
    double p50_ms = 0;
    double p99_ms = 0;
  };

  void note(double milliseconds) {
    const std::lock_guard lock(mutex_);
    noted_.push_back(milliseconds);
  }
  /// Of those noted since the last call.
  Summary take() {
    std::unique_lock lock(mutex_);
    std::vector<double> all = std::exchange(noted_, {});
    lock.unlock();
    std::ranges::sort(all);
    return all.empty() ? Summary() : Summary{all.size(), all[all.size() / 2], all[all.size() * 99 / 100]};
  }

 private:
  std::mutex mutex_;
  std::vector<double> noted_;
};

/// What the kubelets have seen. Thread-safe.
struct Tally {
  std::atomic<int> connected = 0;  ///< Kubelets that have renewed their lease and watch their pods on this connection.
  std::atomic<int> listing = 0;    ///< Lists of the network view that are not complete yet.
  std::atomic<int> started = 0;    ///< Pods.
  std::atomic<int> removed = 0;
  std::atomic<int> lost = 0;     ///< Nodes that were seen as not ready.
  std::atomic<int> expired = 0;  ///< Watches that could not resume.
  std::atomic<int64_t> watched_bytes = 0;
  std::atomic<int> failed = 0;     ///< Answers of 429 or 5xx.
  std::atomic<int> abandoned = 0;  ///< Handshakes that took too long.
  Latencies requests;              ///< All single requests.
  Latencies renewals;              ///< Of the leases of connected kubelets, with all attempts.

  bool has_joined(int nodes) const { return connected == nodes && listing == 0; }
};

/// What the kubelets share. Only the thread of the fleet uses it, apart from the tally.
struct Loop {
  const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> tls{SSL_CTX_new(TLS_client_method()), SSL_CTX_free};
  const Descriptor epoll{::epoll_create1(EPOLL_CLOEXEC)};
  std::multimap<Steady::time_point, std::function<void()>> timers;
  std::minstd_rand random{std::random_device()()};
  Tally tally;
  Role role = Role::kKubelet;

  /// Between `least` and `most`.
  Steady::duration between(Steady::duration least, Steady::duration most) {
    return Steady::duration(std::uniform_int_distribution<int64_t>(least.count(), most.count())(random));
  }
};

template <typename T>
std::shared_ptr<T> read_pem(const std::string& pem, T* (*read)(BIO*, T**, pem_password_cb*, void*),
                            void (*release)(T*)) {
  const std::unique_ptr<BIO, int (*)(BIO*)> text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
  return {read(text.get(), nullptr, nullptr, nullptr), release};
}

/// Skips the events of a protobuf watch of which only the newest version matters.
class FrameSkimmer {
 public:
  /// The last frame that `bytes` completes, or nothing. Valid until the next call.
  std::string_view last_frame(std::string_view bytes) {
    buffer_.erase(0, std::exchange(used_, 0)).append(bytes);
    std::string_view last;
    uint32_t length = 0;
    while (buffer_.copy(reinterpret_cast<char*>(&length), sizeof length, used_) == sizeof length &&
           used_ + sizeof length + ntohl(length) <= buffer_.size()) {
      last = std::string_view(buffer_).substr(used_, sizeof length + ntohl(length));
      used_ += last.size();
    }
    return last;
  }

 private:
  std::string buffer_;
  size_t used_ = 0;
};

class Kubelet {
 public:
  Kubelet(Loop& loop, int number, int port, const net::CertifiedKey& identity)
      : loop_(loop),
        number_(number),
        port_(port),
        name_(node_name(number)),
        certificate_(read_pem(identity.certificate_pem, PEM_read_bio_X509, X509_free)),
        key_(read_pem(identity.key_pem, PEM_read_bio_PrivateKey, EVP_PKEY_free)) {}

  void connect() {
    connect(connection_);
    if (loop_.role != Role::kKubelet) connect(for_requests_);
    after(kHandshakeTimeout, [this] {
      if (connection_->is_established() && (!for_requests_ || for_requests_->is_established())) return;
      ++loop_.tally.abandoned;
      reconnect();
    });
    if (is_registered_) return begin();
    send("POST", "/api/v1/nodes", own_node(), [this](int, const std::string&) {
      is_registered_ = true;
      begin();
    });
  }

  /// For SSL_CTX_sess_set_new_cb.
  static int keep_ticket(SSL* tls, SSL_SESSION* session) {
    static_cast<Kubelet*>(SSL_get_app_data(tls))->ticket_.reset(SSL_SESSION_dup(session), SSL_SESSION_free);
    return 0;
  }

  void exchange() {
    if (connection_ && !is_exchanged()) reconnect();
  }

 private:
  using Answer = std::function<void(int status, const std::string& body)>;
  struct Watch {
    std::string path;
    std::function<void(const client::RawWatchEvent&)> on_event;  ///< May be null.
    std::string version = {};  ///< From which it resumes. Empty: it begins with all objects.
    bool is_ended = false;
  };
  static constexpr seconds kHandshakeTimeout{10};  // client-go's
  static constexpr const char* kProtobuf = "application/vnd.kubernetes.protobuf";
  static constexpr const char* kView = "?view=network&";
  static constexpr const char* kLeases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

  static std::string now() { return api::Time(real_clock()->now()).to_string(); }

  std::string own_node() const {
    auto node = must(api::decode_json<api::corev1::Node>(node_json(number_, now())));
    if (loop_.role == Role::kKubelet) return api::encode_json(node);
    node.spec.pod_cidr = fmt::format("10.{}.{}.0/24", 128 + number_ / 256, number_ % 256);
    node.metadata.annotations = {
        {"flannel.alpha.coreos.com/backend-data", R"({"VNI":1,"VtepMAC":"02:00:00:00:00:01"})"},
        {"flannel.alpha.coreos.com/backend-type", "vxlan"},
        {"flannel.alpha.coreos.com/kube-subnet-manager", "true"},
        {"flannel.alpha.coreos.com/public-ip", node_address(number_)}};
    return api::encode_json(node);
  }

  void connect(std::optional<Http2Connection>& connection) {
    SSL* tls = SSL_new(loop_.tls.get());
    SSL_use_certificate(tls, certificate_.get());
    SSL_use_PrivateKey(tls, key_.get());
    SSL_set_app_data(tls, this);
    if (ticket_)
      SSL_set_session(tls, std::shared_ptr<SSL_SESSION>(SSL_SESSION_dup(ticket_.get()), SSL_SESSION_free).get());
    connection.emplace(tls, port_);
    epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data = {.ptr = this}};
    ::epoll_ctl(loop_.epoll.get(), EPOLL_CTL_ADD, connection->descriptor(), &event);
  }

  void reconnect() {
    connection_.reset();
    for_requests_.reset();
    if (has_lease_ && has_pods_) --loop_.tally.connected;
    has_lease_ = has_pods_ = false;
    loop_.tally.listing -= std::exchange(listing_, 0);
    busy_.clear();
    peer_stream_ = 0;
    ++connections_;
    after(loop_.between(seconds(1), seconds(2)), [this] { connect(); });
  }

  /// False when a connection is broken. What arrives on one may start a call on the other.
  bool is_exchanged() {
    return connection_->exchange() && (!for_requests_ || (for_requests_->exchange() && connection_->flush()));
  }

  /// Unless the connection breaks before.
  void after(Steady::duration delay, std::function<void()> action) {
    loop_.timers.emplace(Steady::now() + delay, [this, connections = connections_, action = std::move(action)] {
      if (connections != connections_) return;
      action();
      exchange();
    });
  }

  void begin() {
    renew_lease();
    after(loop_.between(seconds(0), seconds(300)), [this] { report_status(); });
    if (loop_.role != Role::kKubelet) connection_->start({.path = "/trireme/dial-back/calls"});
    if (!watches_.empty()) {
      for (Watch& each : watches_) open(each);
      return watch_peers();
    }
    watch("/api/v1/pods?fieldSelector=spec.nodeName%3D" + name_ + "&", [this](const auto& event) { on_pod(event); });
    watch("/api/v1/nodes?fieldSelector=metadata.name%3D" + name_ + "&", [this](const auto& event) { on_node(event); });
    if (loop_.role == Role::kKubelet) return watch("/api/v1/services?fieldSelector=spec.clusterIP!%3DNone&", nullptr);
    for (const std::string path : {"/api/v1/services", "/apis/discovery.k8s.io/v1/endpointslices", "/api/v1/nodes",
                                   "/apis/networking.k8s.io/v1/networkpolicies"}) {
      watch(path + kView, nullptr);
    }
    if (loop_.role != Role::kWholeNodeWithPolicies) return;
    watch(std::string("/api/v1/namespaces") + kView, nullptr);
    watch(watches_.front().path, nullptr);
  }

  /// Sends the request again after a second while the server is overloaded.
  void send(std::string method, std::string path, std::string body, Answer answer) {
    struct Pending {
      Steady::time_point begun = Steady::now();
      int status = 0;
      std::string body;
    };
    const auto pending = std::make_shared<Pending>();
    const char* type = method == "PATCH"       ? "application/strategic-merge-patch+json"
                       : body.starts_with('{') ? "application/json"
                                               : kProtobuf;
    Http2Connection::Call call{
        method, path, {{"accept", kProtobuf}, {"content-type", type}, {"user-agent", "kubelet"}}, body};
    call.on_status = [pending](int status) { pending->status = status; };
    call.on_data = [pending](std::string_view bytes) { pending->body += bytes; };
    call.on_end = [this, pending, method = std::move(method), path = std::move(path), body = std::move(body),
                   answer = std::move(answer)] {
      loop_.tally.requests.note(milliseconds_since(pending->begun));
      const int status = pending->status;
      if (status == 0 || status == 429 || status >= 500) {
        ++loop_.tally.failed;
        return after(seconds(1), [=, this] { send(method, path, body, answer); });
      }
      if (status == 400 || status == 422) fail(fmt::format("{} {}: {}", method, path, pending->body));
      answer(status, pending->body);
    };
    (for_requests_ ? for_requests_ : connection_)->start(std::move(call));
  }

  void watch(std::string path, std::function<void(const client::RawWatchEvent&)> on_event) {
    open(watches_.emplace_back(Watch{std::move(path), std::move(on_event)}));
  }

  void open(Watch& watch) {
    if (watch.is_ended) return;
    if (watch.version.empty() && watch.path.ends_with(kView)) return list(watch);
    const std::string from = watch.version.empty() ? "sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
                                                   : "resourceVersion=" + watch.version;
    Http2Connection::Call call{.path = fmt::format("{}watch=true&allowWatchBookmarks=true&{}", watch.path, from),
                               .headers = {{"accept", kProtobuf}, {"user-agent", "kubelet"}}};
    const auto is_open = std::make_shared<bool>();
    call.on_status = [this, &watch, is_open](int status) {
      // The node has no pod in that namespace any more.
      watch.is_ended = status == 403 && watch.path.contains("/configmaps");
      if (status == 403 && !watch.is_ended) fail("a node may not watch " + watch.path);
      *is_open = status == 200;
      if (*is_open && !watch.version.empty() && &watch == &watches_.front()) note_progress(has_pods_);
    };
    call.on_data = [this, &watch, is_open, skimmer = FrameSkimmer(),
                    frames =
                        client::WatchFrames(client::WatchFrames::Format::kProtobuf)](std::string_view bytes) mutable {
      if (!*is_open) return;
      loop_.tally.watched_bytes += std::ssize(bytes);
      frames.append(watch.path.ends_with(kView) ? skimmer.last_frame(bytes) : bytes);
      while (const auto event = must(frames.next())) take(watch, *event);
    };
    call.on_end = [this, &watch] { after(seconds(1), [this, &watch] { open(watch); }); };
    connection_->start(std::move(call));
  }

  void list(Watch& watch) {
    ++listing_;
    ++loop_.tally.listing;
    send("GET", watch.path.substr(0, watch.path.size() - 1), "", [this, &watch](int status, const std::string& body) {
      if (status != 200) fail(fmt::format("{}: {}", watch.path, body));
      --listing_;
      --loop_.tally.listing;
      loop_.tally.watched_bytes += std::ssize(body);
      watch.version = version_of(body, /*ListMeta.resourceVersion*/ 2);
      open(watch);
    });
  }

  /// Replaces the watch of peer sets. Only the digests are read.
  void watch_peers() {
    if (peers_.empty()) return;
    if (peer_stream_ != 0) connection_->cancel(peer_stream_);
    Http2Connection::Call call{.path = client::peer_sets_request(peers_).target,
                               .headers = {{"accept", std::string(client::kPeerSetsType)}, {"user-agent", "kubelet"}}};
    call.on_status = [this](int status) {
      if (status == 429 || status >= 500) {
        ++loop_.tally.failed;
      } else if (status != 200) {
        fail("the server refuses a watch of peer sets");
      }
    };
    call.on_data = [this, head = std::string()](std::string_view bytes) mutable {
      constexpr size_t kHeadBytes = 80;
      loop_.tally.watched_bytes += std::ssize(bytes);
      for (size_t end = bytes.find('\n');; bytes.remove_prefix(end + 1), end = bytes.find('\n')) {
        head += bytes.substr(0, std::min(end, kHeadBytes - head.size()));
        if (end == std::string_view::npos) return;
        // {"set":"KEY","digest":"DIGEST",
        if (const auto parts = split(head, '"'); head.starts_with(R"({"set")"))
          peers_.at(std::string(parts.at(3))) = parts.at(7);
        head.clear();
      }
    };
    call.on_end = [this] {
      peer_stream_ = 0;
      after(seconds(1), [this] { watch_peers(); });
    };
    peer_stream_ = connection_->start(std::move(call));
  }

  void take(Watch& watch, const client::RawWatchEvent& event) {
    if (event.type == "ERROR") {
      ++loop_.tally.expired;
      watch.version.clear();
      return;
    }
    // The initial events end with a bookmark.
    if (event.type == "BOOKMARK" || !watch.version.empty()) watch.version = version_of(event.object);
    if (watch.on_event) watch.on_event(event);
  }

  /// Without decoding the object, because thousands of kubelets share one thread.
  static std::string_view version_of(std::string_view object, uint64_t version_field = 6) {
    const auto field_of = [](std::string_view message, uint64_t number) {
      std::string_view found;
      const auto note = [&](uint64_t field, std::string_view bytes) {
        if (field == number) found = bytes;
        return Status();
      };
      if (!client::each_proto_field(message, note).ok()) fail("a watch event is no protobuf");
      return found;
    };
    return field_of(field_of(must(api::unwrap_proto(object)).raw, /*metadata=*/1), version_field);
  }

  void note_progress(bool& step) {
    if (!std::exchange(step, true) && has_lease_ && has_pods_) ++loop_.tally.connected;
  }

  void renew_lease() {
    lease_.metadata.name = name_;
    lease_.spec.holder_identity = name_;
    lease_.spec.lease_duration_seconds = 40;
    lease_.spec.renew_time = api::MicroTime(real_clock()->now());
    const std::string own = fmt::format("{}/{}", kLeases, name_);
    const auto begun = has_lease_ && has_pods_ ? std::optional(Steady::now()) : std::nullopt;
    const bool is_new = lease_.metadata.resource_version.empty();
    send(is_new ? "POST" : "PUT", is_new ? kLeases : own, api::encode_proto(lease_),
         [=, this](int status, const std::string& body) {
           if (status >= 300) {
             return send("GET", own, "", [this](int read, const std::string& stored) {
               if (read == 200) lease_ = must(api::decode_proto<api::coordinationv1::Lease>(stored));
               after(std::chrono::milliseconds(200), [this] { renew_lease(); });
             });
           }
           lease_ = must(api::decode_proto<api::coordinationv1::Lease>(body));
           lease_.metadata.managed_fields.clear();
           if (begun) loop_.tally.renewals.note(milliseconds_since(*begun));
           note_progress(has_lease_);
           after(loop_.between(seconds(10), std::chrono::milliseconds(10'400)), [this] { renew_lease(); });
         });
  }

  void report_status() {
    send("PATCH", fmt::format("/api/v1/nodes/{}/status", name_),
         fmt::format(R"({{"status":{{{}}}}})", node_conditions(now())),
         [this](int, const std::string&) { after(seconds(300), [this] { report_status(); }); });
  }

  void on_node(const client::RawWatchEvent& event) {
    for (const auto& condition : must(api::decode_proto<api::corev1::Node>(event.object)).status.conditions) {
      if (condition.type == "Ready" && condition.status != "True" && !std::exchange(was_lost_, true))
        ++loop_.tally.lost;
    }
  }

  void on_pod(const client::RawWatchEvent& event) {
    if (event.type == "BOOKMARK") return note_progress(has_pods_);
    const auto pod = must(api::decode_proto<api::corev1::Pod>(event.object));
    const auto& metadata = pod.metadata;
    if (event.type == "DELETED") {
      ++loop_.tally.removed;
      return;
    }
    if (namespaces_.insert(metadata.namespace_).second) {
      watch(fmt::format("/api/v1/namespaces/{}/configmaps?fieldSelector=metadata.name%3Dkube-root-ca.crt&",
                        metadata.namespace_),
            nullptr);
      if (loop_.role == Role::kWholeNodeWithPolicies) {
        peers_[client::PeerSetKey{metadata.namespace_}.text()];
        watch_peers();
      }
    }
    const std::string path = fmt::format("/api/v1/namespaces/{}/pods/{}", metadata.namespace_, metadata.name);
    if (metadata.deletion_timestamp) {
      if (metadata.deletion_grace_period_seconds != 0)
        send("DELETE", path, R"({"gracePeriodSeconds":0})", [](int, const std::string&) {});
    } else if (pod.status.phase != "Running" && busy_.insert(path).second) {
      if (loop_.role == Role::kKubelet) return report_running(pod, path);
      send("PATCH", path + "/status", R"({"status":{"phase":"Pending","startTime":")" + now() + R"("}})",
           [this, pod, path](int, const std::string&) { start(pod, path); });
    }
  }

  void start(const api::corev1::Pod& pod, const std::string& path) {
    const auto& metadata = pod.metadata;
    const std::string reference =
        fmt::format(R"({{"apiVersion":"v1","kind":"Pod","namespace":"{}","name":"{}","uid":"{}"}})",
                    metadata.namespace_, metadata.name, metadata.uid);
    const std::string ns = "/api/v1/namespaces/" + metadata.namespace_;
    for (const char* reason : {"Pulling", "Pulled", "Created", "Started"}) {
      send("POST", ns + "/events",
           fmt::format(R"({{"metadata":{{"generateName":"{0}."}},"involvedObject":{1},"reason":"{2}","type":"Normal",
           "message":"{2} the container main","count":1,"firstTimestamp":"{3}","lastTimestamp":"{3}",
           "source":{{"component":"kubelet","host":"{4}"}},"reportingComponent":"kubelet","reportingInstance":"{4}"}})",
                       metadata.name, reference, reason, now(), name_),
           [](int, const std::string&) {});
    }
    send("GET", fmt::format("/apis/networking.k8s.io/v1/namespaces/{}/networkpolicies", metadata.namespace_), "",
         [](int, const std::string&) {});
    send("POST", ns + "/serviceaccounts/default/token?fieldValidation=Ignore",
         fmt::format(R"({{"spec":{{"expirationSeconds":3607,"boundObjectRef":{}}}}})", reference),
         [this, pod, path](int status, const std::string& body) {
           if (status != 201) fail(fmt::format("the token of {}: {}", path, body));
           report_running(pod, path);
         });
  }

  void report_running(const api::corev1::Pod& pod, const std::string& path) {
    send("PATCH", path + "/status", running_status(pod), [this, path](int status, const std::string& body) {
      if (status != 200) fail(fmt::format("{}: {}", path, body));
      ++loop_.tally.started;
    });
  }

  std::string running_status(const api::corev1::Pod& pod) {
    std::string conditions;
    for (const char* type : {"PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady"}) {
      conditions += fmt::format(R"({}{{"type":"{}","status":"True","lastTransitionTime":"{}"}})",
                                conditions.empty() ? "" : ",", type, now());
    }
    return fmt::format(R"({{"status":{{"phase":"Running","startTime":"{0}","conditions":[{1}],"hostIP":"{2}",
        "hostIPs":[{{"ip":"{2}"}}],"podIP":"{3}","podIPs":[{{"ip":"{3}"}}],"containerStatuses":[{{"name":"main",
        "ready":true,"started":true,"restartCount":0,"image":"{4}","imageID":"{4}","containerID":"containerd://{5}",
        "state":{{"running":{{"startedAt":"{0}"}}}}}}]}}}})",
                       now(), conditions, node_address(number_),
                       fmt::format("10.{}.{}.{}", 128 + number_ / 256, number_ % 256, 1 + addresses_++ % 250),
                       pod.spec.containers[0].image, pod.metadata.uid);
  }

  Loop& loop_;
  const int number_;
  const int port_;
  const std::string name_;
  const std::shared_ptr<X509> certificate_;
  const std::shared_ptr<EVP_PKEY> key_;
  std::optional<Http2Connection> connection_;
  std::optional<Http2Connection> for_requests_;
  std::shared_ptr<SSL_SESSION> ticket_;
  client::PeerDigests peers_;
  int32_t peer_stream_ = 0;
  int connections_ = 0;
  int addresses_ = 0;
  int listing_ = 0;
  api::coordinationv1::Lease lease_;
  std::list<Watch> watches_;          ///< The first is that of its pods.
  std::set<std::string> namespaces_;  ///< Whose ConfigMap is watched.
  std::set<std::string> busy_;        ///< Pods whose status was sent.
  bool is_registered_ = false;
  bool has_lease_ = false;
  bool has_pods_ = false;
  bool was_lost_ = false;
};

class Fleet {
 public:
  /// Issues the certificates. The kubelets are numbered from `first`, and take turns among the API servers.
  Fleet(const Cluster& cluster, int nodes, Role role, int first = 0) : kubelets_(static_cast<size_t>(nodes)) {
    std::signal(SIGPIPE, SIG_IGN);
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
    loop_.role = role;
    SSL_CTX_set1_groups_list(loop_.tls.get(), "X25519:P-256");  // as a kubelet, whose TLS is Go's
    SSL_CTX_set_session_cache_mode(loop_.tls.get(), SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
    SSL_CTX_set_mode(loop_.tls.get(), SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_sess_set_new_cb(loop_.tls.get(), Kubelet::keep_ticket);
    SSL_CTX_set_verify(loop_.tls.get(), SSL_VERIFY_PEER, nullptr);
    X509_STORE_add_cert(SSL_CTX_get_cert_store(loop_.tls.get()),
                        read_pem(cluster.authority(), PEM_read_bio_X509, X509_free).get());
    X509_VERIFY_PARAM_set1_ip_asc(SSL_CTX_get0_param(loop_.tls.get()), "127.0.0.1");
    const std::vector<int> ports = cluster.ports();
    load({}, 2, nodes, [&](int i) {
      const auto index = static_cast<size_t>(i);
      kubelets_[index].emplace(loop_, first + i, ports[index % ports.size()],
                               cluster.certificate("system:node:" + node_name(first + i), "system:nodes"));
    });
  }

  /// The kubelets connect, evenly spread over `period`.
  void start(Steady::duration period) {
    for (auto& kubelet : kubelets_) {
      loop_.timers.emplace(Steady::now() + loop_.between(seconds(0), period), [&kubelet] { kubelet->connect(); });
    }
    thread_ = std::jthread([this](const std::stop_token& stop) {
      while (!stop.stop_requested()) step();
    });
  }

  Tally& tally() { return loop_.tally; }

 private:
  void step() {
    std::array<epoll_event, 256> events;
    const int ready = ::epoll_wait(loop_.epoll.get(), events.data(), events.size(), /*timeout=*/5);
    for (int i = 0; i < ready; ++i) static_cast<Kubelet*>(events[static_cast<size_t>(i)].data.ptr)->exchange();
    const Steady::time_point now = Steady::now();
    while (!loop_.timers.empty() && loop_.timers.begin()->first <= now)
      loop_.timers.extract(loop_.timers.begin()).mapped()();
  }

  Loop loop_;
  std::vector<std::optional<Kubelet>> kubelets_;
  std::jthread thread_;
};

}  // namespace trireme::bench::fleet
