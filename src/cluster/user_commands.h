#pragma once

#include <string>
#include <vector>

#include "cluster/request.h"
#include "cluster/spec.h"

/// The user's half of the commands that `trireme cluster` and `kind` share. It keeps the user's kubeconfig in step with
/// the cluster, and leaves the rest to requests.
namespace trireme::cluster {

struct Credentials {
  Spec spec;
  std::string kubeconfig;  ///< The text.

  static Result<Credentials> of(const Result<Answer>& answer);
};

/// Sets the spec's kubeconfig and its owner: to `file`, or if that is empty, to the file that kubectl would write.
void choose_kubeconfig(const std::string& file, Spec& spec);
/// Whether sudo may have removed KUBECONFIG from this command's environment.
bool may_have_lost_kubeconfig();
/// Prints a warning if that is so, and `spec.kubeconfig` was not named, or if other users can read that file.
void warn_of_kubeconfig(const Spec& spec, bool was_named);

/// `request` is a "create" without its argument. Returns the completed spec when the written context has got an answer.
Result<Spec> create_with_context(Request request, const Spec& spec);
/// For the requests that restart a cluster. Updates the context, and checks that it gets an answer.
Status restart_with_context(const Request& request);
/// `request` is a "delete". Removes the context from its file, and from those of `files` in which it leads to this
/// cluster. Returns the last spec.
Result<Spec> delete_with_context(const Request& request, const std::vector<std::string>& files = {});

struct ListedCluster {
  std::string name;
  std::string state;
  std::string running_nodes;
  Spec spec;
  bool is_private = false;  ///< Another user's cluster, of which only the name and the owner are known.

  /// Whether this user has created it, or is root without sudo.
  bool is_own() const;
};

/// The user's clusters and root's. sudo asks for a password only if an earlier release has last started a cluster that
/// may be this user's. If sudo refuses then and other clusters exist, a warning says that some are left out.
Result<std::vector<ListedCluster>> list_clusters();
/// The user's snapshots and root's. If the user has some and sudo refuses, root's are left out with a warning.
Result<Answer> list_snapshots();
/// Whether the user needs sudo for the snapshot.
bool is_roots_snapshot(const std::string& name);

}  // namespace trireme::cluster
