// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/key_sizes.h"

#include <algorithm>
#include <utility>

namespace keel {

namespace {

constexpr std::int64_t kCountingUs = 100;  // a slice
constexpr int kSurely = 64;                // steps of a pass's first slice, however long they take
constexpr std::int64_t kPause = 9;         // times as long as a slice took
constexpr std::int64_t kRest = 100;        // times as long as a pass took
constexpr std::size_t kKeysAtOnce = 64;
constexpr int kLinesAtOnce = 64;  // of a table, which may be nearly empty

bool has_payload(const Entry& entry) {
    return !entry.is_string() || static_cast<StringForm>(entry.form()) == StringForm::heap;
}

std::uint64_t size_of(const Entry& entry) {
    if (!entry.is_string()) return type_ops(entry.type()).count(entry.value());
    IntegerText scratch;
    return entry.text(scratch).size();
}

}  // namespace

void KeySizes::ask(Wish wish) {
    asked_ = true;
    if (wish == Wish::now) {
        at_once_ = true;
        if (!running_) next_us_ = 0;
    }
    work();
}

void KeySizes::begin() {
    asked_ = at_once_ = false;
    running_ = true;
    db_ = 0;
    cursor_ = 0;
    began_us_ = clock_.steady_us();
    took_us_ = 0;
}

void KeySizes::end() {
    running_ = false;
    counts_ = std::exchange(fresh_, {});
    big_keys_ = std::exchange(fresh_big_keys_, {});
    counted_us_ = began_us_;
}

void KeySizes::work() {
    const std::int64_t started_us = clock_.steady_us();
    if (started_us < next_us_) return;
    if (!running_) begin();
    const bool first = took_us_ == 0;
    std::int64_t slice_us = 0;
    for (int step = 0; running_ && (slice_us < kCountingUs || (first && step < kSurely)); ++step) {
        count_some();
        slice_us = clock_.steady_us() - started_us;
    }
    const std::int64_t now_us = started_us + slice_us;
    took_us_ += slice_us;
    if (running_ || at_once_)
        next_us_ = now_us + kPause * slice_us;
    else
        next_us_ = first ? 0 : now_us + kRest * took_us_;
}

// The keys are fetched together, then what they point to.
void KeySizes::count_some() {
    const Database& db = keyspace_.db(db_);
    batch_.clear();
    int lines = 0;
    do {
        cursor_ = db.table().scan(cursor_, [this](const Entry* entry) {
            prefetch(entry);
            batch_.push_back(entry);
        });
    } while (cursor_ != 0 && batch_.size() < kKeysAtOnce && ++lines < kLinesAtOnce);
    for (const Entry* entry : batch_) {
        if (has_payload(*entry)) prefetch(entry->payload());
    }
    if (!batch_.empty()) {
        Counts& counts = fresh_[db_];
        for (const Entry* entry : batch_) {
            const std::uint64_t size = size_of(*entry);
            if (!entry->is_cold()) fresh_big_keys_.offer(db, *entry, size);
            const Type type = entry->logical_type();
            if (type == Type::stream || is_extension(type)) continue;
            ++counts[static_cast<std::size_t>(type)][class_of(size)];
        }
    }
    if (cursor_ == 0 && ++db_ == keyspace_.count()) end();
}

std::int64_t KeySizes::wait_us() const { return std::max<std::int64_t>(next_us_ - clock_.steady_us(), 0); }

}  // namespace keel
