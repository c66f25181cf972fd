#pragma once

#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "controlplane/etcd_member.h"
#include "controlplane/etcd_members.h"

/// The members of the cluster's own etcd. etcd's list is the truth, and each server keeps a copy, by which it finds the
/// others after it has lost its own member.
namespace trireme::controlplane {

struct EtcdRoster {
  std::vector<EtcdPeer> members;
  /// Client URLs of members that were removed, until their API servers are off the cluster's list.
  std::vector<std::string> departed;

  /// This roster after etcd has listed `present`.
  EtcdRoster followed_by(std::vector<EtcdPeer> present) const;
  /// The client URLs of the voting members.
  std::vector<std::string> voter_urls() const;
  bool operator==(const EtcdRoster&) const = default;
};
/// NotFound if the server has not seen etcd's list yet.
Result<EtcdRoster> read_roster(const config::DataFolder& folder);
Status write_roster(const config::DataFolder& folder, const EtcdRoster& roster);

struct MemberHealth {
  EtcdPeer peer;
  bool answers = false;     ///< Its process runs and can be reached.
  bool is_healthy = false;  ///< It is part of a quorum, too.
};

/// Asks each member how it is. It keeps its connections, and is used by one thread at a time.
class EtcdSurvey {
 public:
  explicit EtcdSurvey(EtcdFiles files) : files_(std::move(files)) {}

  struct Findings {
    std::vector<MemberHealth> members;
    /// Connected to a healthy voting member, which has listed the others. Without one, `members` are those of the
    /// roster.
    std::optional<EtcdMembers> quorum;
  };
  /// `urls` are asked besides the roster's members.
  Findings run(const EtcdRoster& roster, const std::vector<std::string>& urls, const std::stop_token& stop = {});
  /// The member of `roster` that has continued without `own`, after `trireme server recover` or `trireme restore`.
  std::optional<EtcdPeer> find_successor(const EtcdRoster& roster, const EtcdMemberOptions& own,
                                         const std::stop_token& stop = {});

 private:
  struct Answer {
    std::string id;  ///< Of the member that answered. Empty if it has no leader.
    bool is_healthy = false;
  };
  /// Empty if no member answers at `url`.
  std::optional<Answer> ask(const std::string& url, const std::stop_token& stop);

  const EtcdFiles files_;
  std::map<std::string, EtcdMembers> connections_;
};

/// One survey of the members in the roster of `folder`, and of `urls`.
EtcdSurvey::Findings survey_roster(const config::DataFolder& folder, const EtcdFiles& files,
                                   const std::vector<std::string>& urls = {});

struct QuorumVerdict {
  Status status;
  std::string remedy;
};
/// Fails if a member is not healthy or has no vote, or if the failure of one of several members would stop writes.
QuorumVerdict judge_quorum(const std::vector<MemberHealth>& members);

/// Whether the voting members that answer are a quorum without the member `id`. `is_removed`: it also leaves the list,
/// which makes the quorum smaller.
bool has_quorum_without(const std::vector<MemberHealth>& members, const std::string& id, bool is_removed);

}  // namespace trireme::controlplane
