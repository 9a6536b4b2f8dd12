// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/update.h"

#include "datatypes/json/commands/replication.h"

namespace keel::json {

Result<Entry*> existing_entry(Context& cx, const Key& key) {
    KEEL_TRY(Entry* const entry, write_entry(cx, key));
    if (entry == nullptr) return kMissingKey;
    return entry;
}

void reply_array(Reply& reply, const Results& results) {
    reply.array(results.size());
    for (const Value& result : results) reply_as_resp(reply, result.node());
}

Status Update::select(const Path& path, Targets::Filter filter, const ErrorText* legacy_error) {
    KEEL_TRY(path.select(document.root(), matches_));
    targets.assign(matches_, filter);
    is_legacy_ = path.is_legacy();
    if (is_legacy_ && targets.empty() && legacy_error != nullptr) return *legacy_error;
    is_ambiguous = targets.has_repeats();
    if (follows_valkey(cx_)) targets.drop_repeats();
    return {};
}

Status Update::select_outermost(const Path& path, Targets::Filter filter) {
    KEEL_TRY(path.select(document.root(), matches_));
    targets.assign(matches_, filter);
    targets.keep_outermost();
    return {};
}

void Update::commit(Bytes event) {
    cx_.changed(key_, Event{kNotifyModule, event});
    if (is_ambiguous) replicate_document(cx_, entry_);
}

void Update::reply(const Results& results) const {
    if (is_legacy_) return reply_as_resp(cx_.reply(), legacy_result(results));
    reply_array(cx_.reply(), results);
}

Node Update::legacy_result(const Results& results) const {
    std::size_t last = 0;
    for (const Target& target : targets) last = std::max(last, target.match);
    return results[last].node();
}

}  // namespace keel::json
