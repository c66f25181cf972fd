#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/types/flowcontrolv1.h"
#include "apiserver/authn/authn.h"
#include "apiserver/http/request_info.h"

/// API priority and fairness. https://kubernetes.io/docs/concepts/cluster-administration/flow-control/
namespace trireme::apiserver::fairness {

namespace flowcontrol = api::flowcontrolv1;

/// What a priority level allows. A request holds one seat while it is executed.
struct Level {
  std::string name;
  std::string uid;
  bool exempt = false;
  int seats = 0;       ///< Its nominal share of the server's.
  int lendable = 0;    ///< Of those: other levels may use them while this one does not.
  int most_seats = 0;  ///< With borrowed ones.
  size_t most_queued = 0;
  size_t most_queued_of_flow = 0;
};

/// The requests that share a queue. Refers to the classifier.
struct Flow {
  const flowcontrol::FlowSchema* schema = nullptr;
  const Level* level = nullptr;
  std::string distinguisher;  ///< A user, a namespace, or empty.
};

/// The flow schemas and priority levels at one moment. Immutable.
class Classifier {
 public:
  Classifier(std::vector<std::shared_ptr<const flowcontrol::FlowSchema>> schemas,
             std::vector<std::shared_ptr<const flowcontrol::PriorityLevelConfiguration>> levels, int seats);

  static Classifier of_defaults(int seats);

  /// Every request has a flow, because catch-all is mandatory.
  Flow classify(const RequestInfo& info, const authn::UserInfo& user) const;
  const std::map<std::string, Level>& levels() const { return levels_; }

 private:
  std::vector<std::shared_ptr<const flowcontrol::FlowSchema>> schemas_;  ///< By precedence; each has a level.
  std::map<std::string, Level> levels_;
};

}  // namespace trireme::apiserver::fairness
