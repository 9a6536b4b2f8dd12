// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/log_writer.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/random.h"

namespace keel::backup {

namespace {

constexpr std::size_t kLogBufferBytes = 64 * 1024;
constexpr std::size_t kMaxEventsPerLog = 500;  // keeps the header below its limit
// Samples are at most a second apart. Beyond this, the time of arrival says too little about a write.
constexpr std::int64_t kMaxArrivalDelayMs = 2000;

// Whether a slot migration excludes all times of this log, and nothing else excludes any.
bool is_within_migration(const Header& log) {
    if (log.exclusions.size() != 1 || log.exclusions[0].reason != Exclusion::Reason::migration) return false;
    return log.exclusions[0].times.contains(log.begin_ms + 1) && log.exclusions[0].times.contains(log.end_ms);
}

}  // namespace

LogWriter::LogWriter(Config config, std::int64_t number, Header previous)
    : config_(std::move(config)), number_(number), header_(std::move(previous)), is_catching_up_(number > 0) {
    begin_log();
}

void LogWriter::begin_log() {
    previous_ = header_;
    if (!std::exchange(header_.flushes, {}).empty()) header_.previous_flush_log = number_;
    if (!std::exchange(header_.exclusions, {}).empty()) header_.previous_exclusion_log = number_;
    // A reader that starts at this log does not see the exclusions of earlier ones.
    for (const auto& [reason, times] : previous_.exclusions) {
        if (times.last > header_.end_ms) exclude(reason, {header_.end_ms + 1, times.last});
    }
    header_.previous_id = std::exchange(header_.id, secret_hex(32));
    header_.begin_offset = header_.end_offset;
    header_.begin_ms = header_.end_ms;
    ++number_;
    committed_bytes_ = 0;
    mark_ms_ = 0;
    close_wanted_ = false;
}

Status LogWriter::spool_buffer() {
    if (!file_) {
        KEEL_TRY(file_, TempFile::create_spool(config_.spool_directory));
    }
    KEEL_TRY(file_->append(buffer_));
    buffer_.clear();
    return {};
}

Status LogWriter::close_log() {
    KEEL_TRY(spool_buffer());
    KEEL_TRY(file_->truncate(committed_bytes_));
    if (is_within_migration(previous_) && is_within_migration(header_)) {  // keeps the linked list short
        header_.exclusions[0].times.first = previous_.exclusions[0].times.first;
        header_.previous_exclusion_log = previous_.previous_exclusion_log;
    }
    config_.emit(number_, header_, *std::exchange(file_, std::nullopt));
    begin_log();
    return {};
}

Status LogWriter::receive(Bytes input, UnixMs now) {
    while (!input.empty()) {
        if (header_.record_ms == 0 && scanner_.at_boundary()) mark_arrival(now);
        const char* const begin = input.data();
        KEEL_TRY(const StreamItem item, scanner_.scan(input));
        if (item.kind == StreamItem::Kind::line_end) continue;
        if (item.kind == StreamItem::Kind::time_mark) return Error{"the replication stream contains an annotation"};
        buffer_.append(begin, static_cast<std::size_t>(input.data() - begin));
        add_item(item);
        if (!scanner_.at_boundary()) continue;
        commit_unit();
        KEEL_TRY(at_boundary(now));
    }
    return buffer_.size() >= kLogBufferBytes ? spool_buffer() : Status{};
}

void LogWriter::mark_arrival(UnixMs now) {
    const UnixMs latest_possible = sample_ ? std::min(now, sample_->finished_ms) : now;
    const UnixMs time = std::max({latest_possible, header_.end_ms + 1, header_.write_ms});
    if (std::exchange(mark_ms_, time) != time) buffer_ += fmt::format("#{}\r\n", time);
}

void LogWriter::add_item(const StreamItem& item) {
    using Kind = StreamItem::Kind;
    unit_.stream_bytes += item.stream_bytes;
    unit_.has_write = unit_.has_write || item.is_write();
    unit_.is_migration = unit_.is_migration || item.is_migration;
    if (item.kind == Kind::select) {
        unit_.database = item.number;
    } else if (item.kind == Kind::time_record) {
        header_.record_ms = item.number;
        mark_ms_ = 0;
    } else if (item.kind == Kind::flush_ends) {
        unit_.ends_earlier_flush = true;
    } else if (item.kind == Kind::flushall || item.kind == Kind::flushdb || item.kind == Kind::flush_begins) {
        std::int64_t database = item.kind == Kind::flushall ? -1 : unit_.database.value_or(header_.database);
        if (item.kind == Kind::flush_begins) database = item.number;
        unit_.has_write = true;  // also for a mark, whose time a restore uses
        unit_.flushed_database = unit_.flushed_database.value_or(database) == database ? database : -1;
    }
}

void LogWriter::commit_unit() {
    const Unit unit = std::exchange(unit_, {});
    const UnixMs time = header_.record_ms != 0 ? header_.record_ms : mark_ms_;
    if (unit.flushed_database && !unit.ends_earlier_flush)
        header_.flushes.push_back({header_.end_offset, time, *unit.flushed_database});
    committed_bytes_ = payload_bytes();
    header_.end_offset += unit.stream_bytes;
    header_.database = unit.database.value_or(header_.database);
    if (unit.is_migration && header_.slots.is_cluster()) header_.migration_offset = header_.end_offset;
    if (!unit.has_write) return;
    if (header_.record_ms == 0) header_.untimed_offset = header_.end_offset;
    const UnixMs complete_until = std::max(header_.end_ms, header_.write_ms - 1);
    if (time <= complete_until) exclude(Exclusion::Reason::clock, {time, complete_until});
    header_.write_ms = std::max(header_.write_ms, time);
}

Status LogWriter::observe(const Sample& sample, bool then_close, UnixMs now) {
    if (sample_) {  // the stream is behind; a newer sample would only be further away
        close_wanted_ = close_wanted_ || then_close;
    } else {
        sample_ = sample;
        close_after_sample_ = then_close;
    }
    return scanner_.at_boundary() ? at_boundary(now) : Status{};
}

Status LogWriter::request_close() {
    if (header_.end_offset == header_.begin_offset) return {};
    close_wanted_ = true;
    return scanner_.at_boundary() ? close_log() : Status{};
}

Status LogWriter::at_boundary(UnixMs now) {
    if (sample_ && header_.end_offset >= sample_->offset) {
        KEEL_TRY(confirm_sample(now));
    }
    const bool is_full = committed_bytes_ >= config_.object_bytes ||
                         header_.flushes.size() + header_.exclusions.size() >= kMaxEventsPerLog;
    return close_wanted_ || is_full ? close_log() : Status{};
}

Status LogWriter::confirm_sample(UnixMs now) {
    const Sample sample = *std::exchange(sample_, std::nullopt);
    const bool slots_changed = sample.slots != header_.slots;
    if (slots_changed && header_.end_ms > header_.begin_ms && !is_within_migration(header_)) {
        KEEL_TRY(close_log());  // its times need the old slot map
    }
    const TimeRange since_last{header_.end_ms + 1, std::max(sample.finished_ms, header_.end_ms + 1)};
    const bool was_migrating = header_.is_migrating != 0 || header_.migration_offset > header_.sampled_offset;
    if (slots_changed || sample.is_migrating || was_migrating) exclude(Exclusion::Reason::migration, since_last);
    const bool is_late = std::exchange(is_catching_up_, false) || now - header_.end_ms > kMaxArrivalDelayMs;
    if (is_late && header_.untimed_offset > header_.sampled_offset) exclude(Exclusion::Reason::untimed, since_last);
    if (sample.time <= header_.end_ms && header_.untimed_offset > header_.sampled_offset)
        exclude(Exclusion::Reason::clock, {sample.time - kMaxArrivalDelayMs, header_.end_ms});

    header_.slots = sample.slots;
    header_.end_ms = std::max(header_.end_ms, sample.time - 1);  // more writes can follow in the same millisecond
    header_.local_ms = sample.local_ms;
    header_.sampled_offset = sample.offset;
    header_.is_migrating = sample.is_migrating;
    close_wanted_ = close_wanted_ || close_after_sample_;
    return {};
}

void LogWriter::exclude(Exclusion::Reason reason, TimeRange times) {
    for (Exclusion& known : header_.exclusions) {
        if (known.reason != reason || times.first > known.times.last + 1 || known.times.first > times.last + 1)
            continue;
        known.times = {std::min(known.times.first, times.first), std::max(known.times.last, times.last)};
        return;
    }
    header_.exclusions.push_back({reason, times});
}

Status LogWriter::finish() {
    const bool has_news =
        number_ == 1 || header_.end_offset > header_.begin_offset || header_.end_ms > header_.begin_ms;
    return has_news ? close_log() : Status{};
}

}  // namespace keel::backup
