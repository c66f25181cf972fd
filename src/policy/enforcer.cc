#include "policy/enforcer.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "api/ingress_source.h"
#include "api/slim_pod.h"
#include "api/types/corev1.h"
#include "api/types/networkingv1.h"
#include "api/version_number.h"
#include "base/cut_off.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "client/informer_factory.h"
#include "policy/kernel_table.h"
#include "policy/model.h"
#include "policy/offline_rules.h"
#include "policy/peer_feed.h"

namespace trireme::policy {
namespace {

namespace corev1 = api::corev1;
namespace networkingv1 = api::networkingv1;
using networkingv1::NetworkPolicy;

constexpr Duration kFirstRetry = std::chrono::seconds(1);
constexpr Duration kLongestRetry = std::chrono::minutes(1);
/// How long new rules wait for the members of their peer sets. After that they hold, and admit no unknown peer.
constexpr Duration kPeerSetTimeout = std::chrono::seconds(2);

bool serves_ingress(const corev1::Node& node) { return node.metadata.annotations.get(api::kServesIngress) == "true"; }

std::vector<IpPrefix> ingress_addresses(const std::shared_ptr<const corev1::Node>& node) {
  return node && serves_ingress(*node) ? api::bridge_addresses(*node) : std::vector<IpPrefix>();
}

/// The last word on an object since the inbox was emptied.
template <typename T>
struct Word {
  std::shared_ptr<const T> object;  ///< Null: gone.
  std::string uid;
  uint64_t version = 0;
  /// Set if the version has fallen, as after a move of the store. The model must first forget the object with this uid,
  /// because it ignores lower versions.
  std::string uid_before_fall;
};
template <typename T>
using Words = std::map<std::string, Word<T>>;

/// What informers and the kernel tell, until the worker takes it: one word for each object, however many there were.
/// Outlives the enforcer, because the informers' handlers do.
class Inbox {
 public:
  struct Content {
    Words<NetworkPolicy> policies;
    Words<corev1::Pod> pods;
    Words<corev1::Pod> remote_pods;  ///< From a second informer, whose order is its own.
    Words<corev1::Namespace> namespaces;
    bool lost = false;  ///< The kernel's rules are not what they were.
    bool any() const {
      return !policies.empty() || !pods.empty() || !remote_pods.empty() || !namespaces.empty() || lost;
    }
  };

  void add(const std::shared_ptr<const NetworkPolicy>& before, const std::shared_ptr<const NetworkPolicy>& after) {
    put(&Content::policies, before, after);
  }
  void add(const std::shared_ptr<const corev1::Pod>& before, const std::shared_ptr<const corev1::Pod>& after) {
    if (collecting_) put(&Content::pods, before, after);
  }
  void add(const std::shared_ptr<const corev1::Namespace>& before,
           const std::shared_ptr<const corev1::Namespace>& after) {
    if (collecting_) put(&Content::namespaces, before, after);
  }
  void add(const std::shared_ptr<const corev1::Node>& before, const std::shared_ptr<const corev1::Node>& after) {
    if (ingress_addresses(before) != ingress_addresses(after)) wake();
  }
  void add_remote(const std::shared_ptr<const corev1::Pod>& before, const std::shared_ptr<const corev1::Pod>& after) {
    if (collecting_) put(&Content::remote_pods, before, after);
  }
  void set_lost() {
    const std::lock_guard lock(mutex_);
    content_.lost = true;
    changed_.notify_one();
  }
  /// Whether pods and namespaces are of interest. What has come in of them is forgotten.
  void collect(bool on) {
    const std::lock_guard lock(mutex_);
    collecting_ = on;
    content_.pods.clear();
    content_.remote_pods.clear();
    content_.namespaces.clear();
  }
  /// For the worker to look again.
  void wake() {
    const std::lock_guard lock(mutex_);
    woken_ = true;
    changed_.notify_one();
  }
  /// Waits until there is something; empty when `stop` was requested.
  std::optional<Content> take(std::stop_token stop) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait(lock, std::move(stop), [&] { return woken_ || content_.any(); })) return std::nullopt;
    woken_ = false;
    return std::exchange(content_, {});
  }

 private:
  template <typename T>
  void put(Words<T> Content::*words, const std::shared_ptr<const T>& before, const std::shared_ptr<const T>& after) {
    const api::metav1::ObjectMeta& meta = (after ? after : before)->metadata;
    const std::lock_guard lock(mutex_);
    Word<T>& word = (content_.*words)[client::key_of(meta)];
    const uint64_t version = api::version_number(meta.resource_version);
    if (version < (before ? api::version_number(before->metadata.resource_version) : word.version))
      word.uid_before_fall = before ? before->metadata.uid : word.uid;
    word.object = after;
    word.uid = meta.uid;
    word.version = version;
    changed_.notify_one();
  }

  std::mutex mutex_;
  std::condition_variable_any changed_;
  Content content_;
  std::atomic<bool> collecting_ = false;
  bool woken_ = false;
};

class EnforcerImpl final : public Enforcer {
 public:
  EnforcerImpl(EnforcerOptions options, EnforcerDependencies dependencies, std::shared_ptr<Inbox> inbox)
      : options_(std::move(options)),
        factory_(dependencies.factory),
        client_(std::move(dependencies.client)),
        clock_(std::move(dependencies.clock)),
        applier_(std::move(dependencies.applier)),
        inbox_(std::move(inbox)),
        model_(std::make_unique<Model>(options_.node_name)),
        policies_(factory_.informer<NetworkPolicy>()) {
    follow(policies_);
    factory_.start();
    worker_ = named_thread("policy", [this](std::stop_token stop) { work(std::move(stop)); });
  }

  ~EnforcerImpl() override {
    inbox_->collect(false);
    worker_.request_stop();
    worker_.join();
    if (known_ && (active_ || !model_->has_policies())) save(/*is_last=*/true);
    feed_.reset();
    retry_.reset();
  }

  Status admit(const std::shared_ptr<const corev1::Pod>& pod, const std::vector<std::string>& ips) override {
    if (pod->spec.host_network) return {};
    std::vector<Address> addresses;
    for (const std::string& ip : ips) {
      if (const auto address = Address::parse(ip)) addresses.push_back(*address);
    }
    const auto listed = list_policies(pod->metadata.namespace_);
    std::unique_lock lock(mutex_);
    TRY(applier_->guard_link(addresses).with_context("network policies"));
    sandboxes_[pod->metadata.uid] = addresses;
    model_->set_sandbox(pod->metadata.uid, addresses);
    // A pod from a file has no version.
    const bool is_static = pod->metadata.resource_version.empty();
    if (!known_ && !listed.ok() && is_static && !options_.saved_file.empty() && offline_.admit(pod, addresses).ok())
      return {};
    TRY(wait(lock, options_.admit_timeout, [&] { return known_; }));
    if (listed.ok()) {
      for (const auto& policy : *listed) take_early(policy);
    }
    if (!model_->has_policies()) return {};
    if (!active_) {
      inbox_->wake();
      // Policies may also be gone again by the time their pods are known.
      TRY(wait(lock, options_.admit_timeout, [&] { return active_ || !model_->has_policies(); }));
      if (!active_) return {};
    }
    model_->set_pod(pod);
    await_peers(lock, /*or_refusal=*/false);
    return active_ ? apply() : Status();
  }

  void forget(const corev1::Pod& pod) override {
    const auto& meta = pod.metadata;
    const std::lock_guard lock(mutex_);
    sandboxes_.erase(meta.uid);
    offline_.forget(meta.uid);
    model_->set_sandbox(meta.uid, {});
    if (!active_) return;
    // The server may have forgotten the pod, and given its name away, before this node was done with it.
    const auto present = pods_->get(meta.namespace_, meta.name);
    if (!present || present->metadata.uid != meta.uid) model_->remove_pod(meta.namespace_, meta.name, meta.uid);
    inbox_->wake();
  }

  bool active() const override {
    const std::lock_guard lock(mutex_);
    return active_;
  }

 private:
  template <typename T>
  void follow(client::Informer<T>& informer) {
    informer.add_handler([inbox = inbox_](const std::shared_ptr<const T>& before,
                                          const std::shared_ptr<const T>& after) { inbox->add(before, after); });
  }

  template <typename Condition>
  Status wait(std::unique_lock<std::mutex>& lock, Duration timeout, Condition&& condition) {
    if (condition()) return {};
    bool late = false;
    auto timer = clock_->call_after(timeout, [&] {
      const std::lock_guard inner(mutex_);
      late = true;
      changed_.notify_all();
    });
    changed_.wait(lock, cut_off(), [&] { return late || condition(); });
    lock.unlock();
    timer.reset();
    lock.lock();
    return condition() ? Status() : Status::timeout("the network policies are not known yet");
  }

  /// Asks for the peer sets that the model needs, and gives it those that are known. True if none is missing. With
  /// mutex_.
  bool update_peers() {
    if (!feed_ || all_pods_ != nullptr) return true;
    const std::set<std::string> needed = model_->needed_peer_sets();
    const Model::PeerSets known = feed_->sets(needed);
    model_->set_peer_sets(known);
    return known.size() == needed.size();
  }

  bool needs_all_pods() const { return feed_ && all_pods_ == nullptr && feed_->is_refused(); }

  /// Rules without their peers would drop allowed connections. While the server is unavailable, only the first call
  /// waits.
  void await_peers(std::unique_lock<std::mutex>& lock, bool or_refusal) {
    const auto is_settled = [&] { return update_peers() || (or_refusal && needs_all_pods()); };
    lacks_peers_ = lacks_peers_ ? !is_settled() : !wait(lock, kPeerSetTimeout, is_settled).ok();
  }

  static bool is_remote(const corev1::Pod& pod, const std::string& node) {
    return !pod.spec.node_name.empty() && pod.spec.node_name != node;
  }

  client::Informer<corev1::Pod>& slim_pods(const client::Scope& scope) {
    return factory_.informer<corev1::Pod>(scope, [](corev1::Pod& pod) { pod = api::slim_pod(pod); });
  }

  /// Gives the model the other nodes' pods, for a server without peer sets. False when stopped.
  bool follow_all_pods(std::unique_lock<std::mutex>& lock, const std::stop_token& stop) {
    if (all_pods_ == nullptr) {
      lock.unlock();
      auto& pods = slim_pods({});
      pods.add_handler([inbox = inbox_, node = options_.node_name](const auto& before, const auto& after) {
        if (is_remote(after ? *after : *before, node)) inbox->add_remote(before, after);
      });
      factory_.start();
      if (!pods.wait_synced(stop)) return false;
      lock.lock();
      all_pods_ = &pods;
      model_->set_peer_sets({});
    }
    for (const auto& pod : all_pods_->list()) {
      if (is_remote(*pod, options_.node_name)) model_->set_pod(pod);
    }
    return true;
  }

  void on_peers_changed() {
    inbox_->wake();
    const std::lock_guard lock(mutex_);
    changed_.notify_all();
  }

  /// The server's own word on the policies of a namespace: the pod that is to run may be newer than what the informer
  /// has. Without an answer what is known must do, so that a node that is cut off can start its pods again.
  Result<std::vector<std::shared_ptr<const NetworkPolicy>>> list_policies(const std::string& ns) {
    std::vector<std::shared_ptr<const NetworkPolicy>> out;
    auto list = client_.list<NetworkPolicy, networkingv1::NetworkPolicyList>(ns);
    if (!list.ok()) {
      log::warning("A pod starts under the network policies as they were last known", {{"error", list.status()}});
      return list.status();
    }
    for (NetworkPolicy& policy : list->items) out.push_back(std::make_shared<const NetworkPolicy>(std::move(policy)));
    return out;
  }

  /// A policy that the informer has not brought yet.
  void take_early(const std::shared_ptr<const NetworkPolicy>& policy) {
    const auto& meta = policy->metadata;
    const auto brought = policies_.get(meta.namespace_, meta.name);
    if (brought &&
        api::version_number(brought->metadata.resource_version) >= api::version_number(meta.resource_version)) {
      // The worker may not have come to it.
      model_->set_policy(brought);
      return;
    }
    if (!brought && policies_.version() >= api::version_number(meta.resource_version)) return;  // gone since
    early_[client::key_of(meta)] = policy;
    model_->set_policy(policy);
  }

  /// Once the informer is past an early policy, its word alone counts.
  void settle_early() {
    std::erase_if(early_, [&](const auto& entry) {
      const auto& meta = entry.second->metadata;
      if (policies_.version() < api::version_number(meta.resource_version)) return false;
      if (!policies_.get(meta.namespace_, meta.name)) model_->remove_policy(meta.namespace_, meta.name, meta.uid);
      return true;
    });
  }

  void work(std::stop_token stop) {
    if (!factory_.wait_synced(stop)) return;
    inbox_->wake();
    while (auto content = inbox_->take(stop)) {
      std::unique_lock lock(mutex_);
      for (const auto& [key, word] : content->policies) {
        tell(key, word);
      }
      settle_early();
      known_ = true;
      if (active_ && !model_->has_policies()) {
        deactivate();
      } else if (active_) {
        update_ingress_sources();
        for (const auto& [key, word] : content->namespaces) tell(key, word);
        for (const auto& [key, word] : content->pods) tell(key, word);
        for (const auto& [key, word] : content->remote_pods) tell(key, word);
        if (content->lost) {
          log::warning("Network policy rules were removed by another program; restoring them");
          stale_ = true;
        }
        await_peers(lock, /*or_refusal=*/true);
        if (needs_all_pods() && !follow_all_pods(lock, stop)) return;
        static_cast<void>(apply());
      } else if (model_->has_policies()) {
        lock.unlock();
        if (!activate(stop)) return;
      } else if (leftovers_) {
        remove_rules();
      }
      changed_.notify_all();
      if (lock.owns_lock()) lock.unlock();
      if (!content->policies.empty() || !content->namespaces.empty()) saver_.note_change();
      end_offline_rules();
      save(/*is_last=*/false);
    }
  }

  void end_offline_rules() {
    const std::lock_guard lock(mutex_);
    if (active_ ? stale_ : model_->has_policies()) return;
    if (const Status ended = offline_.end(); !ended.ok()) {
      log::error("Could not remove the rules under which static pods have started", {{"error", ended}});
      retry();
    }
  }

  /// Called by the worker, which alone changes `active_`, or after its end.
  void save(bool is_last) {
    const auto present = [this] {
      SavedPolicies saved{policies_.list()};
      if (active_) saved.namespaces = factory_.informer<corev1::Namespace>().list();
      return saved;
    };
    saver_.save(present, is_last);
  }

  /// What the informer has by now counts, and what the server said to a new pod when it is newer: never a step back.
  void tell(const std::string& key, const Word<NetworkPolicy>& word) {
    const auto parts = client::split_key(key);
    const auto brought = policies_.get(parts.ns, parts.name);
    if (!word.uid_before_fall.empty()) {
      early_.erase(key);
      model_->remove_policy(parts.ns, parts.name, word.uid_before_fall);
    }
    const auto early = early_.find(key);
    if (early != early_.end() && (!brought || api::version_number(brought->metadata.resource_version) <
                                                  api::version_number(early->second->metadata.resource_version))) {
      return;
    }
    if (brought) return model_->set_policy(brought);
    model_->remove_policy(parts.ns, parts.name, word.uid);
  }
  void tell(const std::string& key, const Word<corev1::Pod>& word) {
    const auto parts = client::split_key(key);
    const std::string& fallen = word.uid_before_fall;
    if (!fallen.empty() && ((word.object && fallen == word.uid) || !sandboxes_.contains(fallen)))
      model_->remove_pod(parts.ns, parts.name, fallen);
    if (word.object) return model_->set_pod(word.object);
    // While it has a sandbox here it may run, whatever the server has forgotten: `forget` tells when that is over.
    if (sandboxes_.contains(word.uid)) return;
    model_->remove_pod(parts.ns, parts.name, word.uid);
  }
  void tell(const std::string& key, const Word<corev1::Namespace>& word) {
    if (!word.uid_before_fall.empty()) model_->remove_namespace(key);
    if (word.object) return model_->set_namespace(word.object);
    model_->remove_namespace(key);
  }

  /// There are no policies: neither are there rules, whether of this run or of an earlier one.
  void remove_rules() {
    Status status = applier_->remove();
    leftovers_ = !status.ok();
    if (status.ok()) return;
    log::error("Could not remove the rules of network policies that are gone", {{"error", status}});
    retry();
  }

  /// With mutex_.
  void retry() {
    retry_ = clock_->call_after(retry_after_, [inbox = inbox_] { inbox->wake(); });
    retry_after_ = doubled(retry_after_, kLongestRetry);
  }

  /// The first policy: from now on pods and namespaces matter. False when stopped.
  bool activate(const std::stop_token& stop) {
    const bool first = pods_ == nullptr;
    // Where the server is in this process its own objects are shared, and a copy would cost more.
    const bool is_local = client_.raw().local();
    pods_ = is_local ? &factory_.informer<corev1::Pod>()
                     : &slim_pods({.field_selector = "spec.nodeName=" + options_.node_name});
    auto& namespaces = factory_.informer<corev1::Namespace>();
    inbox_->collect(true);
    if (first) {
      follow(*pods_);
      follow(namespaces);
      follow(factory_.informer<corev1::Node>());
      ingress_nodes_.emplace(factory_.informer<corev1::Node>(), "serves-ingress", serves_ingress);
    }
    factory_.start();
    if (!factory_.wait_synced(stop)) return false;
    std::unique_lock lock(mutex_);
    if (first && !is_local) feed_.emplace(client_.raw_pointer(), clock_, [this] { on_peers_changed(); });
    update_ingress_sources();
    for (const auto& ns : namespaces.list()) model_->set_namespace(ns);
    auto pods = pods_->list();
    // Of two listed pods with one address, the younger one owns it.
    std::ranges::sort(pods, {}, [](const auto& pod) { return pod->metadata.creation_timestamp; });
    for (const auto& pod : pods) model_->set_pod(pod);
    offline_.hand_over(*model_);
    saver_.note_change();
    // Without a time limit, because the rules of an earlier run are still in force.
    if (!changed_.wait(lock, stop, [this] { return update_peers() || needs_all_pods(); })) return false;
    if (feed_ && feed_->is_refused() && !follow_all_pods(lock, stop)) return false;
    active_ = true;
    stale_ = true;
    log::info("Network policies are in force", {{"policies", model_->policy_count()}});
    static_cast<void>(apply());
    changed_.notify_all();
    return true;
  }

  void update_ingress_sources() {
    std::vector<Address> sources;
    for (const auto& node : ingress_nodes_->list()) {
      for (const IpPrefix& bridge : ingress_addresses(node)) sources.push_back(bridge.address);
    }
    model_->set_ingress_sources(std::move(sources));
  }

  void deactivate() {
    inbox_->collect(false);
    active_ = false;
    remove_rules();
    model_ = std::make_unique<Model>(options_.node_name);
    for (const auto& [uid, addresses] : sandboxes_) model_->set_sandbox(uid, addresses);
    update_peers();
    log::info("There are no network policies any more");
  }

  /// Brings what the model says into force. With mutex_.
  Status apply() {
    Status status;
    if (!stale_) {
      const Changes changes = model_->take_changes();
      if (changes.empty()) return {};
      status = applier_->apply(changes);
      if (status.ok()) applier_->compact([this] { return model_->everything(); });
      if (!status.ok())
        log::warning("Updating network policy rules failed; reinstalling all of them", {{"error", status}});
    }
    if (stale_ || !status.ok()) status = applier_->replace(model_->everything());
    stale_ = !status.ok();
    if (status.ok()) {
      retry_after_ = kFirstRetry;
      return {};
    }
    log::error("The network policies could not be put in force", {{"error", status}});
    retry();
    return status.with_context("network policies");
  }

  const EnforcerOptions options_;
  client::InformerFactory& factory_;
  client::Client client_;
  const std::shared_ptr<Clock> clock_;
  const std::unique_ptr<Applier> applier_;
  const std::shared_ptr<Inbox> inbox_;

  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  std::unique_ptr<Model> model_;
  bool known_ = false;     ///< The policies are.
  bool active_ = false;    ///< There are policies; pods and namespaces are followed.
  bool leftovers_ = true;  ///< An earlier run may have left rules.
  bool stale_ = false;     ///< The kernel's rules are not what the model thinks.
  std::map<std::string, std::vector<Address>> sandboxes_;
  std::map<std::string, std::shared_ptr<const NetworkPolicy>> early_;
  Duration retry_after_ = kFirstRetry;
  std::unique_ptr<Clock::Timer> retry_;

  client::Informer<NetworkPolicy>& policies_;
  client::Informer<corev1::Pod>* pods_ = nullptr;      ///< All if the server is in this process, else this node's.
  std::optional<PeerFeed> feed_;                       ///< For a server in another process.
  client::Informer<corev1::Pod>* all_pods_ = nullptr;  ///< Replaces the feed once the server has refused it.
  bool lacks_peers_ = false;
  std::optional<client::Subset<corev1::Node>> ingress_nodes_;
  OfflineRules offline_{options_.node_name, options_.saved_file, *applier_};
  PolicySaver saver_{options_.saved_file, clock_, [inbox = inbox_] { inbox->wake(); }};  ///< Of the worker.
  std::jthread worker_;
};

}  // namespace

Result<std::unique_ptr<Enforcer>> Enforcer::start(EnforcerOptions options, EnforcerDependencies dependencies) {
  auto inbox = std::make_shared<Inbox>();
  if (!dependencies.applier) {
    TRY_ASSIGN(dependencies.applier, KernelTable::open([inbox] { inbox->set_lost(); }, dependencies.journal));
  }
  return std::unique_ptr<Enforcer>(
      std::make_unique<EnforcerImpl>(std::move(options), std::move(dependencies), std::move(inbox)));
}

}  // namespace trireme::policy
