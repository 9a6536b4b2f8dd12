// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/footprint.h"

#include <algorithm>

#include "protocol/base/number.h"

namespace keel {

namespace {

// Keeps the memory for the next request, unless this one was very large.
template <typename T>
void clear_scratch(std::vector<T>& items) {
    constexpr std::size_t kMaxIdleItems = 4096;
    if (items.capacity() > kMaxIdleItems) items = std::vector<T>{};
    items.clear();
}

bool may_write_keys(const Footprint::Step& step) {
    const bool is_writing_script = has(step.flags, Flag::runs_script) && has(step.flags, Flag::may_replicate);
    return step.has_valid_keys && (has(step.flags, Flag::write | Flag::claims_keys) || is_writing_script);
}

}  // namespace

int database_after(const Call& call, int db, int database_count) {
    if (!call.command->is(Flag::selects_db)) return db;
    const std::int64_t index = parse_integer(call.words[1]).value_or(-1);
    return index >= 0 && index < database_count ? static_cast<int>(index) : db;
}

bool Footprint::runs() const { return runs_queue() ? !transaction_->aborted && !transaction_->broken : !is_queued(); }

Flag Footprint::flags() const {
    return runs_queue() ? call_->command->flags() | transaction_->flags : flags_of(*call_);
}

bool Footprint::all_have(Flag flag) const {
    return has(flags_of(*call_), flag) && !(runs_queue() && has(transaction_->missing_flags, flag));
}

void Footprint::add_step(const Call& call, int db) {
    const bool has_valid_keys = static_cast<bool>(call.command->find_keys(call.words, found_));
    positions_.insert(positions_.end(), found_.all().begin(), found_.all().end());
    const std::int64_t target = has_valid_keys ? call.command->target_database(call.words, db) : db;
    const int target_db = target >= 0 && target < keyspace_.count() ? static_cast<int>(target) : db;
    steps_.push_back({&call, db, flags_of(call), has_valid_keys, found_.all(), target_db});
}

std::span<const Footprint::Step> Footprint::steps() {
    if (std::exchange(has_steps_, true)) return steps_;
    clear_scratch(steps_);
    clear_scratch(positions_);
    if (runs_queue()) {
        int db = db_;
        transaction_->queue.each([&](const Call& queued) {
            add_step(queued, db);
            db = database_after(queued, db, keyspace_.count());
        });
    } else {
        add_step(*call_, is_queued() && transaction_->selected >= 0 ? transaction_->selected : db_);
    }
    // Only now do the positions stay where they are.
    const KeyPosition* next = positions_.data();
    for (Step& step : steps_) {
        step.keys = {next, step.keys.size()};
        next += step.keys.size();
    }
    return steps_;
}

void Footprint::add_written_keys(const Step& step) {
    const Call& call = *step.call;
    const Database& db = keyspace_.db(step.db);
    std::vector<Bytes> linked;
    for (const KeyPosition& position : step.keys) {
        const Bytes name = call.words[position.index];
        written_keys_.push_back({step.db, name, false});
        const Entry* const entry = db.peek(Key{name});
        if (entry == nullptr) continue;
        if (const auto add_linked = type_ops(entry->type()).add_linked_keys)
            add_linked(*call.command, db, *entry, linked);
    }
    for (const Bytes name : linked) written_keys_.push_back({step.db, name, true});
    if (step.target_db != step.db) written_keys_.push_back({step.target_db, call.words[step.keys.back().index], false});
}

std::span<const Footprint::WrittenKey> Footprint::written_keys() {
    if (std::exchange(has_written_keys_, true)) return written_keys_;
    clear_scratch(written_keys_);
    for (const Step& step : steps()) {
        if (may_write_keys(step)) add_written_keys(step);
    }
    return written_keys_;
}

bool Footprint::writes_undeclared_keys() {
    return std::ranges::any_of(steps(), [](const Step& step) {
        return may_write_keys(step) && (step.keys.empty() || has(step.flags, Flag::runs_script));
    });
}

}  // namespace keel
