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
  Auditor(std::vector<Rule> policy, std::vector<std::unique_ptr<Sink>> sinks, std::shared_ptr<Clock> clock)
      : policy_(std::move(policy)), sinks_(std::move(sinks)), clock_(std::move(clock)) {}

  /// Writes the stage RequestReceived. Null when the request is not recorded.
  std::shared_ptr<Record> begin(const net::Request& request, const authz::Attributes& attributes, const std::string& id,
                                const authn::UserInfo* impersonated);

 private:
  friend class Record;

  const std::vector<Rule> policy_;
  const std::vector<std::unique_ptr<Sink>> sinks_;
  const std::shared_ptr<Clock> clock_;
};

/// The event of one request. The stage ResponseComplete is written by `complete`, or else at the record's end.
class Record {
 public:
  using Annotations = std::map<std::string, std::string>;

  Record(std::shared_ptr<const Auditor> auditor, const Rule& rule, api::Value event)
      : auditor_(std::move(auditor)), rule_(rule), event_(std::move(event)) {}
  ~Record();
  Record(const Record&) = delete;
  Record& operator=(const Record&) = delete;

  /// A streamed answer begins.
  void start(int code, const Annotations& annotations);
  void complete(int code, const Annotations& annotations, std::string_view content_type,
                const std::vector<SharedBytes>& body);

 private:
  friend class Auditor;
  void note_answer(int code, const Annotations& annotations);
  void write(std::string_view stage);

  const std::shared_ptr<const Auditor> auditor_;
  const Rule& rule_;
  api::Value event_;
  bool completed_ = false;
};

}  // namespace trireme::apiserver::audit
