// SPDX-License-Identifier: BSD-3-Clause
//
// The paths of the metrics port, and who may request them.
//
//     /healthz, /readyz            no login
//     /metrics                     a user who may run INFO
//     /, its files, /api/...       the same; each table of the dashboard needs a further permission
//
// Against DNS rebinding, a user without a password gets the dashboard only over TLS, or for a Host that needs no DNS.
//
// It runs on the event loop, also during loading and during a busy script, and never modifies data.
#pragma once

#include "server/http/message.h"

namespace keel {

struct Server;

[[nodiscard]] HttpResponse route(Server& server, const HttpRequest& request);

}  // namespace keel
