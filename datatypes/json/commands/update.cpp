// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/update.h"

#include "datatypes/command/result_meter.h"
#include "datatypes/json/commands/effect_commands.h"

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
    has_ambiguous_path_ |= targets.has_repeats();
    if (follows_valkey(cx_)) targets.drop_repeats();
    return prepare_replication(path);
}

Status Update::select_outermost(const Path& path, Targets::Filter filter) {
    KEEL_TRY(path.select(document.root(), matches_));
    targets.assign(matches_, filter);
    targets.keep_outermost();
    return prepare_replication(path);
}

Status Update::prepare_replication(const Path& path) {
    is_ambiguous |= cx_.caller->replays_peer;
    if (!cx_.effects.heard() || (!has_ambiguous_path_ && !needs_static_paths(cx_, path))) return {};
    std::size_t argument_bytes = key_.size();
    for (const Bytes argument : arguments_after_path(cx_)) argument_bytes += argument.size();
    static_paths_ = static_paths_of(document.root(), targets, argument_bytes);
    is_ambiguous |= static_paths_.empty();
    if (!is_ambiguous || targets.empty()) return {};
    const std::size_t result_bytes = memory_of(document.at(targets.common_location()));
    return ResultMeter{cx_}.require((1 + kPropagatedCopies) * result_bytes);
}

void Update::commit(Bytes event, std::span<const Bytes> new_arguments) {
    cx_.changed(key_, Event{kNotifyModule, event});
    if (!cx_.effects.heard()) return;
    if (is_ambiguous) return replicate_result();
    if (static_paths_.empty()) {
        if (new_arguments.empty()) return;
        static_paths_.emplace_back(cx_.args.words()[2]);
    }
    replicate_for_each(cx_, static_paths_, new_arguments.empty() ? arguments_after_path(cx_) : new_arguments);
}

void Update::commit_values(Bytes event) {
    cx_.changed(key_, Event{kNotifyModule, event});
    if (!cx_.effects.heard()) return;
    EffectCommands commands;
    commands.add_values(document.root(), targets);
    commands.replicate(cx_, entry_);
}

// The locations of the targets may have shifted, but not that of a value that contains them all.
void Update::replicate_result() {
    Location location = targets.common_location();
    if (removes_targets && targets.size() == 1) location = location.first(location.size() - 1);
    EffectCommands commands;
    commands.add_value(document.root(), location);
    commands.replicate(cx_, entry_);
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
