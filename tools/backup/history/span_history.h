// SPDX-License-Identifier: BSD-3-Clause
//
// The events of one key in one span: its presence in a snapshot, and the writes from there to the end of the span.
#pragma once

#include <deque>

#include "tools/backup/archive/catalog.h"
#include "tools/backup/options.h"

namespace keel::backup {

struct KeyEvent {
    UnixMs time = 0;
    std::int64_t timeline = 0;
    std::int64_t database = 0;  // -1: any
    Bytes kind;
    std::string command{};  // printable
    // The state to restore, in `span`; null if there is none. For a write, it is the one before its transaction.
    const Span* span = nullptr;
    std::int64_t offset = 0;
    bool is_first_in_millisecond = false;  // so the key had that state at `time` - 1
};

struct SpanHistory {
    const Span* span = nullptr;
    const Base* base = nullptr;
    std::deque<KeyEvent> events{};  // the last Options::max_events, in the order of the stream
    std::int64_t event_count = 0;
    bool is_absent_at_start = false;
    bool may_exist_at_end = false;
    std::string warning{};
};

// Returns kDefectFound if an object is unusable.
[[nodiscard]] Result<SpanHistory> read_span_history(const Options& options, Catalog& catalog, const Span& span);

}  // namespace keel::backup
