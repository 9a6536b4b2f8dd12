// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/write_pause.h"

#include <string>
#include <utility>

#include "sentinel/common.h"

namespace keel::sentinel {

void pause_writes(Host& host, Instance& server, std::int64_t now_us, std::int64_t duration_ms) {
    if (now_us >= server.pause_end_us) server.has_other_pause = server.report.pause_left_ms > 0;
    server.pause_end_us = now_us + duration_ms * kMsUs;
    host.send(server, RequestKind::command, {"CLIENT", "PAUSE", std::to_string(duration_ms), "WRITE"});
}

void resume_writes(Host& host, Instance& server, std::int64_t now_us) {
    const std::int64_t end_us = std::exchange(server.pause_end_us, 0);
    if (now_us >= end_us || server.has_other_pause) return;
    // A second allows for the delays of the request and of the report.
    const bool was_extended = server.report.pause_left_ms > (end_us - server.info_us + kSecondUs) / kMsUs;
    if (!was_extended) host.send(server, RequestKind::command, {"CLIENT", "UNPAUSE"});
}

}  // namespace keel::sentinel
