#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

/// A power cut on a bad card can damage containerd's databases. containerd then panics at its start, or runs without
/// its CRI plugin. The databases describe only images and containers, so a node can do without them.
namespace trireme::node {

/// Whether containerd's log shows that damage after its last start.
bool log_shows_damaged_database(std::string_view log);
/// The same for the containerd of `folder`.
bool has_damaged_database(const std::string& folder);

/// Deletes the images and containers of that containerd, and keeps its main database as meta.db.damaged. Neither
/// containerd nor any of its containers may run.
Status discard_damaged_database(const std::string& folder);

}  // namespace trireme::node
