// SPDX-License-Identifier: BSD-3-Clause
//
// What of the replication stream goes into the AOF, and the lines that say where in the stream that is
// (persistence/aof/place_line.h).
//
//     own commands:        #REPL: | SELECT 0 | SET a 1 | #REPL+e | SET a 2
//     a primary's stream:  #REPL-17 | SELECT 3 | #REPL: | SET b 1 | ...
//                                     `─ this file's alone: a file is read as by a new client, and the stream selected earlier
#include <string>
#include <utility>

#include "persistence/aof/log_reader.h"
#include "persistence/aof/place_line.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "replication/history.h"
#include "replication/stream_reader.h"
#include "server/storage/append_log_parts.h"
#include "server/storage/command_stream.h"
#include "server/storage/dependencies.h"
#include "server/storage/replication_hooks.h"

namespace keel {

void AppendLog::annotate(int db) {
    if (!on_) return;
    const std::uint64_t skipped = std::exchange(skipped_, 0);
    if (!std::exchange(place_due_, false)) {
        if (skipped > 0) parts_->log.annotate(aof::skip_line(skipped));
        return;
    }
    place_urgent_ = false;
    if (db >= 0) {
        std::string select;
        append_request(select, {"SELECT", integer_text(db)});
        parts_->log.annotate(aof::local_line(select.size()));
        parts_->log.append(Bytes{select}, db, deps_.clock.wall_ms());
    }
    if (const auto place = deps_.replication.place()) {
        has_divergence_line_ = false;
        return parts_->log.annotate(aof::place_line({place->history.text(), place->history.offset()}));
    }
    const std::string text = deps_.replication.divergence_text();
    if (text.empty()) return;
    const bool is_repeated = std::exchange(has_divergence_line_, true) && text.starts_with(repl::kDivergedPrefix);
    if (!is_repeated) parts_->log.annotate(aof::place_line({text, 0}));
}

void AppendLog::take(SplicedBytes&& bytes, int selected) {
    if (on_) parts_->log.append(std::move(bytes), selected, deps_.clock.wall_ms());
}

void AppendLog::take_own(SplicedBytes&& bytes, int selected) {
    if (!has_divergence_line_) {  // or a restart would count these bytes as the primary's
        place_due_ = on_;
        annotate();
    }
    if (on_) parts_->log.annotate(aof::local_line(bytes.size()));
    take(std::move(bytes), selected);
    place_due_ = place_urgent_ = on_;  // the primary's stream goes on where it was, in the database that it selected
}

// A file that is truncated among these bytes matches no offset, so the position is unknown until the line after them.
void AppendLog::take_other_version(SplicedBytes&& bytes, int selected) {
    if (!on_) return;
    parts_->log.annotate(aof::place_line({}));
    take(std::move(bytes), selected);
    place_due_ = true;
    annotate();
}

void AppendLog::mark_peer_commands() {
    if (!on_) return;
    parts_->log.annotate(aof::LogReader::kPeerLine);
    const bool is_valkey = deps_.replay.stream.has_valkey_origin();
    parts_->log.annotate(is_valkey ? aof::LogReader::kValkeyLine : aof::LogReader::kRedisLine);
}

void AppendLog::take_applied(const repl::AppliedPart& part) {
    if (!on_) return;
    if (!part.data) return skip(part.bytes.size());
    const bool ends_peer_rules = place_due_;  // as the line with the position does
    annotate(part.db_before);
    if (ends_peer_rules && deps_.replay.stream.has_peer_origin().value_or(false)) mark_peer_commands();
    if (part.spliced != nullptr) return take(SplicedBytes{*part.spliced}, part.db_after);
    parts_->log.append(part.bytes, part.db_after, deps_.clock.wall_ms());
}

}  // namespace keel
