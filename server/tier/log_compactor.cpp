// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/log_compactor.h"

#include <system_error>

#include "protocol/base/check.h"

namespace keel::tier {

LogCompactor::LogCompactor(Shared& shared, Segments& segments, LogWriter& writer)
    : shared_(shared),
      segments_(segments),
      writer_(writer),
      databases_(static_cast<std::size_t>(shared.keyspace.count())),
      thread_(shared.wake, "tier_compact") {
    for (int i = 0; i < shared.keyspace.count(); ++i) databases_[shared.keyspace.db(i).id] = &shared.keyspace.db(i);
}

// Without space, a whole segment has to fit in memory; and a second one, as the first may have an unreadable record.
bool LogCompactor::has_work() const {
    const std::uint64_t limit = writer_.lacks_space() ? 4 * cold::kSegmentBytes : cold::kSegmentBytes / 4;
    return state_ == State::relocating && writer_.relocated_bytes() < limit;
}

void LogCompactor::work() {
    constexpr int kRecordsPerStep = 256;
    for (int i = 0; i < kRecordsPerStep && has_work() && !records_.empty(); ++i) {
        relocate(records_.back());
        records_.pop_back();
    }
    if (state_ == State::relocating && records_.empty()) finish();
    if (!writer_.lacks_space()) has_failed_to_free_ = false;
    if (segments_.is_short_of_space() && (state_ == State::idle || writer_.lacks_space())) sweep();
}

void LogCompactor::sweep() {
    constexpr std::int64_t kMinPauseUs = 1000;
    const std::int64_t now_us = shared_.clock.steady_us();
    if (now_us < next_sweep_us_) return;
    const std::optional<cold::Location> victim = segments_.sweep(now_us, writer_.lacks_space());
    next_sweep_us_ = now_us + kMinPauseUs + 50 * (shared_.clock.steady_us() - now_us);
    writer_.work();
    const bool has_room = writer_.relocated_bytes() < cold::kSegmentBytes || !segments_.awaits_readers();
    if (victim && state_ == State::idle && segments_.is_short_of_space() && !writer_.is_failing() && has_room)
        start(*victim);
    has_failed_to_free_ =
        writer_.lacks_space() && state_ != State::reading && !has_work() && !segments_.awaits_readers();
}

void LogCompactor::start(cold::Location segment) {
    KEEL_CHECK(state_ == State::idle && records_.empty());
    state_ = State::reading;
    segment_ = cold::Ref::on_disk({segment.offset, 0}, 0);
    extent_ = Extent{segment};
    thread_.submit(
        [this, segment] {
            const CallTimer::Scope call{timer_};
            const int error = shared_.storage->file.read(extent_);
            if (error == 0) records_ = decode_segment(extent_.bytes_at(segment), segment.offset);
            return error;
        },
        [this](int error) { on_read(error); });
}

void LogCompactor::on_read(int error) {
    KEEL_CHECK(state_ == State::reading && (error == 0 || records_.empty()));
    state_ = State::relocating;
    ++(error == 0 ? shared_.counters.compactions : shared_.counters.errors);
    if (error == 0 || !warnings_.allows(shared_.clock.steady_us())) return;
    log_warning("Can't compact {} at offset {}: {}. Check the disk", shared_.storage->file.path(), extent_.offset(),
                std::generic_category().message(error));
}

void LogCompactor::relocate(const Record& record) {
    if (record.database_id >= databases_.size()) return;
    Database& db = *databases_[record.database_id];
    const Key key{record.key};
    Entry* const entry = db.table().find(key.text, key.hash);
    if (!cold::is_on_disk(entry)) return;
    const cold::View current{entry->payload()};
    if (current.location() != record.location()) return;
    cold::Ref blob = cold::Ref::in_memory(record.envelope, current.traits());
    db.change_form(key, *entry, blob.make_value(entry->logical_type()));
    writer_.add({&db, std::string{key.text}, key.hash, std::move(blob), true});
}

void LogCompactor::finish() {
    KEEL_CHECK(state_ == State::relocating && records_.empty() && segment_.is_on_disk());
    segments_.note_compacted(std::exchange(segment_, {}).location().segment(), shared_.clock.steady_us());
    state_ = State::idle;
    extent_ = {};
    records_ = std::vector<Record>{};
    next_sweep_us_ = 0;
}

}  // namespace keel::tier
