#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "node/settings.h"

/// A node takes the ranges of pods and services for itself, which cuts the machine off from whatever else is in them.
namespace trireme::node {

/// A line with a remedy for each range that has an address of this machine, one of its routers or its name servers.
std::vector<std::string> range_conflicts(const NodeSettings& node);

/// Whether the node has yet to take its ranges, and replaces no other cluster that has them now.
bool is_about_to_take_ranges(const config::DataFolder& data);

/// Conflict if a node that is about to take its ranges would cut the machine off. One that has run must start.
Status check_ranges_are_free(const NodeSettings& node);

}  // namespace trireme::node
