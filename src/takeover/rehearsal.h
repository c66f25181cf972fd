#pragma once

#include "base/result.h"
#include "takeover/former.h"
#include "takeover/plan.h"
#include "takeover/report.h"
#include "takeover/takeover.h"

namespace trireme::takeover {

/// Writes the plan into a temporary folder, checks this host with its settings, and on a server opens a copy of the
/// objects without controllers: every kind is listed, and every manifest applied. It calls no admission webhook.
Status rehearse(const Former& former, const Plan& plan, const Options& options, Report& report);

}  // namespace trireme::takeover
