// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/forkless/recorder.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "datatypes/encodings/used_memory.h"
#include "protocol/base/overflow_file.h"

namespace keel::forkless {

namespace {

constexpr std::size_t kKiB = 1024;
// Larger collections are recorded in steps. One call of the visitor also copies about this much at most.
constexpr std::size_t kLargeValueBytes = 128 * kKiB;
constexpr std::size_t kLargeValueAllocations = 1024;
// A write to a shared string would copy it. For larger ones the writer waits instead.
constexpr std::size_t kLargeStringBytes = 512 * kKiB;
constexpr std::uint64_t kMaxReadAheadBytes = 4096 * kKiB;
constexpr std::uint64_t kSinkBytes = 768 * kKiB;  // its output and compression buffers, and the chunks being filled

constexpr ErrorText kTooSlow{
    "a script changed more unsaved data than fits in memory-limit, and the disk did not accept that data within "
    "`snapshot-stall-timeout`"};
constexpr ErrorText kCannotWait{
    "a script changed more unsaved data than fits in memory-limit. Declare its keys, or for replicas set "
    "`repl-diskless-sync no`"};

std::size_t chunk_bytes_for(std::uint64_t limit_bytes) {
    return std::clamp<std::uint64_t>(limit_bytes / 16, kKiB, 128 * kKiB);
}

bool is_large(const ValueRef& value) {
    const TypeOps& ops = type_ops(value.type);
    if (value.type == Type::string) return value.text.size() > kLargeStringBytes;
    // Not from a sample: a few elements may be far larger than the rest.
    return ops.free_effort(value) > kLargeValueAllocations || ops.memory(value) > kLargeValueBytes;
}

}  // namespace

Recorder::DatabaseScan::DatabaseScan(Recorder& owner, int db)
    : index(db),
      scan(owner.keyspace_.db(db), *this, owner.stream_.plan().slots ? &*owner.stream_.plan().slots : nullptr),
      owner_(owner) {}

Recorder::PinnedKey::PinnedKey(Recorder& owner, rdb::SavedKey saved, const DatabaseScan& from, const ValueRef& value,
                               bool large)
    : name(saved.name), key(std::move(saved)), is_large(large), owner_(owner) {
    key.name = name;
    pin(from.scan.views(), value);
}

Recorder::Recorder(Keyspace& keyspace, TapeStream& stream, std::uint64_t limit_bytes, std::chrono::seconds max_wait)
    : keyspace_(keyspace),
      stream_(stream),
      limit_bytes_(limit_bytes),
      read_ahead_bytes_(std::clamp<std::uint64_t>(limit_bytes / 4, 1, kMaxReadAheadBytes)),
      max_wait_(max_wait),
      data_bytes_(used_memory()),
      tape_(chunk_bytes_for(limit_bytes), [this](TapeChunk chunk) { stream_.push(std::move(chunk)); }),
      side_tape_(chunk_bytes_for(limit_bytes), [this](TapeChunk chunk) {
          side_bytes_ += chunk.memory_bytes;
          side_chunks_.push_back(std::move(chunk));
      }) {
    for (const auto& database : stream.plan().databases) scans_.emplace_back(*this, database.db);
    if (!stream.plan().has_stepped_fields) return;
    part_steps_ = keyspace.parts.save_in_steps([this](Bytes field, Bytes value) { tape_.add_field(field, value); });
}

Recorder::~Recorder() {
    keyspace_.views.is_buffer_full = false;
    keyspace_.views.release();
    keyspace_.views.buffer_bytes = 0;
}

void Recorder::update_state() {
    ReadViewState& state = keyspace_.views;
    const std::uint64_t bytes = buffer_bytes();
    peak_bytes_ = std::max(peak_bytes_, bytes);
    state.buffer_bytes = bytes - std::min(bytes, shared_bytes_) + scan_bytes_ + kSinkBytes;
    // The read-ahead is reserved, so that a large value can be completed while the side tape is full.
    const bool is_full = !scans_.empty() && bytes != 0 && bytes + read_ahead_bytes_ >= limit_bytes_;
    if (std::exchange(state.is_buffer_full, is_full) && !is_full) state.release();
}

bool Recorder::step() {
    const bool has_advanced = advance();
    stepped_bytes_ = has_advanced ? stream_.queued_bytes() : std::min(stepped_bytes_, stream_.queued_bytes());
    waited_ = {};
    return has_advanced;
}

bool Recorder::advance() {
    if (stream_.is_aborted()) return false;
    while (!shared_.empty() && shared_.front().tape_end <= stream_.consumed_bytes()) {
        shared_bytes_ -= shared_.front().pinned_value().text.size();
        shared_.pop_front();
    }
    if (!part_steps_.has_ended()) {
        if (stream_.queued_bytes() >= read_ahead_bytes_) return false;
        if (part_steps_.step()) return true;
        tape_.flush();
        append_side_tape();
    } else if (current_.empty() && !(urgent_.empty() && queued_.empty())) {
        if (urgent_.empty() && stream_.queued_bytes() >= read_ahead_bytes_) return false;
        begin_next_pinned();
    } else if (!current_.empty()) {
        const bool is_urgent = current_.front().has_waiting_writer || !urgent_.empty();
        const bool has_room = is_urgent && buffer_bytes() < limit_bytes_ / 2;
        if (!has_room && stream_.queued_bytes() >= read_ahead_bytes_) return false;
        if (!current_steps_.step()) end_current();
    } else if (!scans_.empty()) {
        if (stream_.queued_bytes() >= read_ahead_bytes_) return false;
        DatabaseScan& first = scans_.front();
        if (first.scan.step()) return true;
        scan_bytes_ -= first.counted_bytes;
        scans_.pop_front();
    } else {
        if (!std::exchange(has_ended_, true)) tape_.end_tape();
        return false;
    }
    return true;
}

void Recorder::visit(DatabaseScan& from, std::span<const Entry* const> entries) {
    if (exceeds_pool(buffer_bytes())) [[unlikely]]
        drain();
    if (stream_.is_aborted()) return;
    TapeWriter& out = free_tape();
    const std::uint64_t enough_bytes = out.recorded_bytes() + kLargeValueBytes;
    for (const Entry* const entry : entries) {
        Result<rdb::SavedKey> key = rdb::describe_key(stream_.plan(), keyspace_, from.index, *entry);
        if (!key) return stream_.abort(key.error());
        if (entry->is_cold()) {
            out.add_cold_key(*key, cold::View{entry->payload()}, *keyspace_.cold_store);
            continue;
        }
        const ValueRef value = entry->value();
        const bool large = value.payload != nullptr && is_large(value);
        if (large || (value.payload != nullptr && out.recorded_bytes() >= enough_bytes)) {
            queued_.emplace_back(*this, *std::move(key), from, value, large);
            queued_.back().position = std::prev(queued_.end());
        } else {
            record_whole(*key, value);
        }
    }
    const std::size_t scan_bytes = from.scan.memory_bytes();
    scan_bytes_ += scan_bytes - std::exchange(from.counted_bytes, scan_bytes);
    update_state();
}

void Recorder::record_whole(const rdb::SavedKey& key, const ValueRef& value) {
    TapeWriter& out = free_tape();
    out.begin_key(key);
    type_ops(value.type).save(value, key.header.tag, out).finish();
    out.end_value();
}

void Recorder::hurry(PinnedKey& pinned) {
    pinned.has_waiting_writer = true;
    if (pinned.state == PinnedKey::State::recorded) return;
    if (!pinned.is_large && !keyspace_.views.is_buffer_full) return finish(pinned);
    if (pinned.state != PinnedKey::State::queued) return;
    pinned.state = PinnedKey::State::urgent;
    urgent_.splice(urgent_.end(), queued_, pinned.position);
}

void Recorder::finish(PinnedKey& pinned) {
    const PinnedKey::State state = std::exchange(pinned.state, PinnedKey::State::recorded);
    if (state == PinnedKey::State::recording) {
        finish_steps(current_steps_);  // the next step() ends the value
    } else if (state != PinnedKey::State::recorded) {
        record_out_of_turn(pinned);
    }
    pinned.unpin();
    update_state();
}

// If drain() frees the main tape meanwhile, the rest of the value still goes to the side tape.
void Recorder::record_out_of_turn(const PinnedKey& pinned) {
    TapeWriter& out = free_tape();
    out.begin_key(pinned.key);
    Steps steps = type_ops(pinned.pinned_value().type).save(pinned.pinned_value(), pinned.key.header.tag, out);
    for (bool has_more = true; has_more && !stream_.is_aborted();) {
        has_more = steps.step();
        if (exceeds_pool(buffer_bytes())) drain();
    }
    out.end_value();
    if (&out != &free_tape()) append_side_tape();
}

// For steps that write to the main tape.
void Recorder::finish_steps(Steps& steps) {
    while (!stream_.is_aborted() && steps.step()) {
        if (exceeds_pool(stream_.queued_bytes())) wait_for_sink();
    }
    steps = {};
}

bool Recorder::exceeds_pool(std::uint64_t bytes) const {
    const std::uint64_t usual_bytes = std::max(limit_bytes_, stepped_bytes_);
    if (bytes <= usual_bytes) return false;
    const std::uint64_t pool_bytes = keyspace_.pool.size_bytes;
    if (max_wait_.count() != 0) return bytes - usual_bytes > pool_bytes / 4;
    return bytes - usual_bytes > std::max(pool_bytes / 2, overflow::is_available() ? data_bytes_ : 0);
}

// The sink can read the side tape only after what the main tape has begun.
void Recorder::drain() {
    wait_for_sink();
    finish_steps(part_steps_);
    finish_steps(current_steps_);
    if (!current_.empty()) end_current();
    tape_.flush();
    append_side_tape();
    wait_for_sink();
}

// Unlike a transaction, a script does not name its keys beforehand, and it cannot be suspended.
void Recorder::wait_for_sink() {
    constexpr std::chrono::microseconds kPollEvery{200};
    if (max_wait_.count() == 0) return stream_.abort(kCannotWait);
    const auto began = std::chrono::steady_clock::now() - waited_;
    while (!stream_.is_aborted() && stream_.queued_bytes() >= read_ahead_bytes_) {
        std::this_thread::sleep_for(kPollEvery);
        waited_ = std::chrono::steady_clock::now() - began;
        if (waited_ >= max_wait_) stream_.abort(kTooSlow);
    }
    stepped_bytes_ = 0;
}

void Recorder::begin_next_pinned() {
    PinnedKeys& from = urgent_.empty() ? queued_ : urgent_;
    PinnedKey& next = from.front();
    if (next.state == PinnedKey::State::recorded) return from.pop_front();
    current_.splice(current_.end(), from, from.begin());
    next.state = PinnedKey::State::recording;
    tape_.begin_key(next.key);
    current_steps_ = type_ops(next.pinned_value().type).save(next.pinned_value(), next.key.header.tag, tape_);
    if (!current_steps_.step()) end_current();
}

void Recorder::end_current() {
    tape_.end_value();
    PinnedKey& done = current_.front();
    done.state = PinnedKey::State::recorded;
    side_tape_.flush();
    const bool is_shared = done.is_pinned() && done.is_large && done.pinned_value().type == Type::string;
    if (is_shared || !side_chunks_.empty()) tape_.flush();
    done.tape_end = stream_.pushed_bytes();
    if (is_shared) {
        shared_bytes_ += done.pinned_value().text.size();
        shared_.splice(shared_.end(), current_);
    }
    current_.clear();
    append_side_tape();
}

void Recorder::append_side_tape() {
    side_tape_.flush();
    for (TapeChunk& chunk : std::exchange(side_chunks_, {})) stream_.push(std::move(chunk));
    side_bytes_ = 0;
}

}  // namespace keel::forkless
