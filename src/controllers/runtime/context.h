#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "base/clock.h"
#include "base/task_pool.h"
#include "client/client.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"
#include "controllers/runtime/credentials.h"
#include "controllers/runtime/listeners.h"
#include "controllers/runtime/options.h"

namespace trireme::controllers {

/// What a controller is given. Copies share everything.
struct ControllerContext {
  client::Client client;
  std::shared_ptr<client::InformerFactory> informers;
  std::shared_ptr<client::EventBroadcaster> events;
  std::shared_ptr<Clock> clock;
  ControllerOptions options;
  /// Nothing starts a thread; the owner steps controllers, informers (a stepped factory) and events itself.
  bool single_threaded = false;
  /// Called when a shared informer has been replaced: the old one learns nothing more (CustomKinds).
  std::shared_ptr<Listeners> informer_replaced = std::make_shared<Listeners>();
  /// Where all controllers reconcile. Without a limit of its own: each controller posts as many reconciliations as it
  /// may have under way, so that none ever waits for another controller's, however long that blocks.
  std::shared_ptr<TaskPool> workers = std::make_shared<TaskPool>(TaskPool::kUnlimited, "controllers");
  /// Takes the place of the authority and keys in `options` where these can change; null: they stay.
  std::shared_ptr<Credentials> credentials = {};
  /// A client that acts as this service account of kube-system. Null: all controllers use `client`.
  std::function<client::Client(std::string_view account)> connect_as = {};
  /// The manager's own client, where `client` is that of a controller's service account.
  std::optional<client::Client> shared_client = {};

  /// For `run_batch`.
  TaskPool* batch_pool() const { return single_threaded ? nullptr : workers.get(); }
};

/// Those of `context`, or ones that never change, made from its options.
inline std::shared_ptr<Credentials> credentials_of(const ControllerContext& context) {
  if (context.credentials) return context.credentials;
  const ControllerOptions& options = context.options;
  return std::make_shared<Credentials>(Credentials::Content{options.root_ca_pem,
                                                            options.cluster_signing_certificate_pem,
                                                            options.cluster_signing_key_pem,
                                                            options.service_account_key_pem,
                                                            {}});
}

}  // namespace trireme::controllers
