#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "apiserver/audit/policy.h"
#include "apiserver/audit/sinks.h"
#include "net/http.h"

namespace trireme::apiserver::audit {

class Record;

/// Decides by the policy which requests are recorded, and writes their events to all sinks. Thread-safe.
class Auditor : public std::enable_shared_from_this<Auditor> {
 public:
  /// An event leaves out an object of more than `max_object_bytes`.
  Auditor(std::vector<Rule> policy, std::vector<std::unique_ptr<Sink>> sinks, std::shared_ptr<Clock> clock,
          size_t max_object_bytes)
      : policy_(std::move(policy)),
        sinks_(std::move(sinks)),
        clock_(std::move(clock)),
        max_object_bytes_(max_object_bytes) {}

  /// Writes the stage RequestReceived. Null when the request is not recorded. Fails if a strict sink has failed.
  Result<std::shared_ptr<Record>> begin(const net::Request& request, const authz::Attributes& attributes,
                                        const std::string& id);

 private:
  friend class Record;

  const std::vector<Rule> policy_;
  const std::vector<std::unique_ptr<Sink>> sinks_;
  const std::shared_ptr<Clock> clock_;
  const size_t max_object_bytes_;
};

/// The event of one request. The stage ResponseComplete is written by `complete`, or else at the record's end.
///
/// What a client chooses (URL, names, headers) is cut to 1 KB a field, so that refused requests cannot flood the log.
class Record {
 public:
  using Annotations = std::map<std::string, std::string>;

  Record(std::shared_ptr<const Auditor> auditor, const Rule& rule, api::Value event)
      : auditor_(std::move(auditor)), rule_(rule), event_(std::move(event)) {}
  ~Record();
  Record(const Record&) = delete;
  Record& operator=(const Record&) = delete;

  /// The request has been authorized. Unless the user is anonymous, the event gets the whole URL.
  void note_authorized(const net::Request& request, const authz::Attributes& attributes);
  /// The body has passed the server's limits and is about to be decoded. `max_values` is that limit.
  void note_body(const net::Request& request, size_t max_values);
  /// A streamed answer begins.
  void start(int code, const Annotations& annotations);
  void complete(int code, const Annotations& annotations, std::string_view content_type,
                const std::vector<SharedBytes>& body);

 private:
  friend class Auditor;
  void note_answer(int code, const Annotations& annotations);
  void add_object(const char* member, api::Value object, size_t bytes);
  bool write(std::string_view stage);

  const std::shared_ptr<const Auditor> auditor_;
  const Rule& rule_;
  api::Value event_;
  size_t max_field_bytes_ = 1024;
  bool completed_ = false;
};

/// Completes `record` with the status of the answer, for a handler that writes to the exchange directly.
std::shared_ptr<net::Exchange> recorded_exchange(std::shared_ptr<net::Exchange> exchange,
                                                 std::shared_ptr<Record> record, Record::Annotations annotations);

}  // namespace trireme::apiserver::audit
