// SPDX-License-Identifier: BSD-3-Clause
//
// The part of a crash report that shows the server: the running command, INFO and CLIENT LIST.
#pragma once

namespace keel {

struct Server;

// Allocates, and may itself hang or fault; server/process/crash_report.h guards against both.
void write_crash_state(const Server& server);

}  // namespace keel
