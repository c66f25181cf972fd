#pragma once

#include "api/types/networkingv1.h"
#include "explain/explanation.h"
#include "explain/reader.h"

namespace trireme::explain {

Explanation explain_object(Reader& reader, const api::corev1::Service& service);
Explanation explain_object(Reader& reader, const api::networkingv1::Ingress& ingress);

}  // namespace trireme::explain
