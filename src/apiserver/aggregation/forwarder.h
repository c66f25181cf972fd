#pragma once

#include <memory>

#include "apiserver/aggregation/remote_groups.h"
#include "apiserver/api_server.h"
#include "apiserver/http/context.h"
#include "apiserver/streaming/streams.h"

namespace trireme::apiserver::aggregation {

/// Whether requests for an APIService's group and version go to its service. This server keeps answering a built-in
/// group, except metrics.k8s.io while an add-on is available for it.
bool takes_over(const ServicePointer& service, const Snapshot& snapshot);

/// Passes authorized requests on to extension API servers, with the user in headers. Thread-safe.
class Forwarder {
 public:
  /// Both must outlive it.
  Forwarder(const Options& options, RemoteGroups& groups)
      : options_(options), groups_(groups), streams_(options.max_streams_per_user) {}

  /// False, with nothing answered, when the request is for this server.
  bool forward(const std::shared_ptr<RequestContext>& context);
  /// Ends the requests under way and waits for them.
  void stop() { streams_.stop(); }

 private:
  Status start(const std::shared_ptr<RequestContext>& context, const api::apiregistrationv1::APIService& service);

  const Options& options_;
  RemoteGroups& groups_;
  Streams streams_;
};

}  // namespace trireme::apiserver::aggregation
