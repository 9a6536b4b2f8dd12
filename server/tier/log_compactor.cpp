// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/log_compactor.h"

#include <system_error>

#include "persistence/tier/uncounted_bytes.h"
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
    return state_ == State::relocating && writer_.relocated_bytes_without_runs() < limit;
}

void LogCompactor::work() {
    constexpr int kRecordsPerStep = 256;
    for (int i = 0; i < kRecordsPerStep && has_work() && !records_.empty(); ++i) {
        relocate(records_.back());
        records_.pop_back();
    }
    if (state_ == State::relocating && records_.empty()) finish();
    if (!writer_.lacks_space()) has_failed_to_free_ = false;
    if (!segments_.is_short_of_space())
        start_encrypting();
    else if (state_ == State::idle || writer_.lacks_space())
        sweep();
}

void LogCompactor::sweep() {
    constexpr std::int64_t kMinPauseUs = 1000;
    const std::int64_t now_us = shared_.clock.steady_us();
    if (now_us < next_sweep_us_) return;
    const std::optional<cold::Location> victim = segments_.sweep(now_us, writer_.lacks_space());
    next_sweep_us_ = now_us + kMinPauseUs + 50 * (shared_.clock.steady_us() - now_us);
    writer_.work();
    const bool has_room = writer_.relocated_bytes_without_runs() < cold::kSegmentBytes || !segments_.awaits_readers();
    if (victim && state_ == State::idle && segments_.is_short_of_space() && !writer_.is_failing() && has_room)
        start(*victim);
    start_encrypting();
    has_failed_to_free_ =
        writer_.lacks_space() && state_ != State::reading && !has_work() && !segments_.awaits_readers();
}

// One segment or run at a time, so that the next one finds the space that it has freed.
void LogCompactor::start_encrypting() {
    constexpr std::int64_t kSearchPauseUs = 50'000;
    if (!segments_.is_encrypted() || !segments_.has_plaintext() || state_ != State::idle) return;
    if (writer_.relocated_bytes() != 0 || writer_.lacks_space() || writer_.is_failing()) return;
    const std::int64_t now_us = shared_.clock.steady_us();
    if (now_us < next_encryption_us_) return;
    if (const std::optional<cold::Location> part = segments_.find_live_plaintext(now_us)) return start(*part);
    next_encryption_us_ = now_us + kSearchPauseUs;
}

void LogCompactor::start(cold::Location segment) {
    KEEL_CHECK(state_ == State::idle && records_.empty());
    state_ = State::reading;
    segment_ = cold::Ref::on_disk({segment.offset, 0}, 0);
    extent_ = Extent{segment};
    thread_.submit(
        [this, segment] {
            const CallTimer::Scope call{timer_};
            const int error = shared_.storage->file.read(extent_, &timer_);
            if (error != 0) return error;
            if (segment.bytes <= cold::kSegmentBytes)
                records_ = decode_segment(extent_.bytes_at(segment), segment.offset);
            else if (const Result<Record> run = decode_record(extent_.bytes_at(segment), segment.offset))
                records_ = {*run};
            return 0;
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

// Null if the record is dead.
Entry* LogCompactor::entry_of(const Record& record, const Key& key) const {
    if (record.database_id >= databases_.size()) return nullptr;
    Entry* const entry = databases_[record.database_id]->table().find(key.text, key.hash);
    return cold::is_on_disk(entry) && cold::View{entry->payload()}.location() == record.location() ? entry : nullptr;
}

void LogCompactor::relocate(const Record& record) {
    const Key key{record.key};
    Entry* const entry = entry_of(record, key);
    if (entry == nullptr) return;
    const unsigned traits = cold::View{entry->payload()}.traits();
    if (record.envelope.size() > kMaxSharedRecordBytes) return copy_large_record(record, traits);
    queue_blob(record, key, *entry, cold::Ref::in_memory(record.envelope, traits));
}

// On the thread, because it would stall the event loop.
void LogCompactor::copy_large_record(const Record& record, unsigned traits) {
    state_ = State::reading;
    thread_.submit([record, traits] { return cold::Ref::in_memory(record.envelope, traits); },
                   [this, record, memory = UncountedBytes{record.envelope.size()}](cold::Ref blob) {
                       state_ = State::relocating;
                       const Key key{record.key};
                       if (Entry* const entry = entry_of(record, key)) queue_blob(record, key, *entry, std::move(blob));
                   });
}

void LogCompactor::queue_blob(const Record& record, const Key& key, Entry& entry, cold::Ref blob) {
    Database& db = *databases_[record.database_id];
    db.change_form(key, entry, blob.make_value(entry.logical_type()));
    if (const Namespace* const space = shared_.keyspace.named_namespace(db.index(), key.text))
        shared_.allowances[space].note_tier_growth();
    writer_.add({&db, std::string{key.text}, key.hash, std::move(blob), true});
}

void LogCompactor::finish() {
    KEEL_CHECK(state_ == State::relocating && records_.empty() && segment_.is_on_disk());
    segments_.note_compacted(std::exchange(segment_, {}).location().segment(), shared_.clock.steady_us());
    state_ = State::idle;
    if (extent_.size() > cold::kSegmentBytes) {  // returning much memory to the system takes time
        UncountedBytes memory{extent_.memory_bytes()};
        thread_.submit([memory = std::move(memory), extent = std::move(extent_)]() mutable { extent = {}; });
    }
    extent_ = {};
    records_ = std::vector<Record>{};
    next_sweep_us_ = 0;
}

}  // namespace keel::tier
