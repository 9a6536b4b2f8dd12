// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/history/span_history.h"

#include <algorithm>

#include "persistence/posix_file_system.h"
#include "protocol/base/words.h"
#include "tools/backup/archive/object_reader.h"
#include "tools/backup/archive/stream_scanner.h"
#include "tools/backup/history/key_tracker.h"
#include "tools/backup/progress.h"
#include "tools/backup/restore/extraction.h"
#include "tools/backup/restore/snapshot_walk.h"

namespace keel::backup {

namespace {

constexpr Bytes kEffectNames[] = {"changed", "deleted", "expired", "named"};

std::string abbreviate_argument(Bytes argument) {
    constexpr std::size_t kMaxBytes = 48;
    return quoted(argument.substr(0, kMaxBytes)) + (argument.size() > kMaxBytes ? "..." : "");
}

// Of a separable command, only the part for the key.
std::string describe_command(const KeyedCommand& command, Bytes key) {
    constexpr std::size_t kMaxArguments = 6;
    std::span<const Bytes> shown = command.arguments.subspan(1);
    for (const KeyPosition& position : command.keys) {
        if (command.kind == KeyedCommand::Kind::separable && command.arguments[position.index] == key)
            shown = command.arguments_of(position);
    }
    shown = shown.first(std::min(shown.size(), kMaxArguments));
    const Bytes name = command.arguments[0];
    std::string text = command.kind == KeyedCommand::Kind::unknown ? abbreviate_argument(name) : upper(name);
    for (const Bytes argument : shown) text += ' ' + abbreviate_argument(argument);
    return shown.size() + 1 < command.arguments.size() ? text + " ..." : text;
}

const Base& first_needed_base(const Span& span, UnixMs since) {
    const auto later =
        std::ranges::find_if(span.bases, [since](const Base& one) { return one.header.end_ms >= since; });
    return later == span.bases.begin() ? *later : *std::prev(later);
}

class SpanReader {
  public:
    SpanReader(const Options& options, Catalog& catalog, const Span& span)
        : options_(options),
          catalog_(catalog),
          key_(options.key.value_or("")),
          base_(first_needed_base(span, options.since.value_or(0))),
          history_{&span, &base_},
          tracker_(key_),
          scanner_(options.command_names, StreamScanner::Keep::arguments) {}

    Result<SpanHistory> read() {
        KEEL_TRY(read_snapshot());
        KEEL_TRY(read_logs());
        history_.may_exist_at_end = tracker_.may_exist();
        // The time of a snapshot is only an upper bound, which a later write can improve.
        std::deque<KeyEvent>& events = history_.events;
        const auto write = std::ranges::find_if(events, [](const KeyEvent& event) { return !event.command.empty(); });
        for (auto event = events.begin(); event != write && write != events.end(); ++event)
            event->time = std::min(event->time, write->time);
        return std::move(history_);
    }

  private:
    Status read_snapshot() {
        KEEL_TRY(const WorkDirectory directory, WorkDirectory::create(options_.spool_directory));
        KEEL_TRY(const auto file, system_files().create(join_path(directory.path(), "snapshot")));
        KEEL_TRY(database_, extract_base(catalog_, base_, *file));
        const auto find_key = [this](Bytes /*record*/, const SnapshotKey* key) {
            if (key == nullptr || key->name != key_) return Status{};
            tracker_.set_present(key->database, key->expiry_ms);
            const Header& base = base_.header;
            add_event({base.end_ms, base_.name.timeline, key->database, "present", "", history_.span, base.end_offset});
            return Status{};
        };
        KEEL_TRY(const Status decoded, walk_snapshot(file->path(), find_key));
        history_.is_absent_at_start = decoded && !tracker_.may_exist();
        if (decoded) return {};
        tracker_.set_unknown();
        history_.warning = fmt::format("cannot search the snapshot {} {}", base_.name.text(), decoded.error().text());
        return {};
    }

    Status read_logs() {
        const Header& base = base_.header;
        const Span& span = *history_.span;
        Progress progress{fmt::format("Searching the writes of timeline {}", base_.name.timeline)};
        ObjectReader logs{catalog_, ObjectName::log(base_.name.timeline, base.first_log), span.last_log.number,
                          base.timeline_id};
        while (logs.has_next()) {
            KEEL_TRY(const Header log, logs.next());
            offset_ = transaction_offset_ = log.begin_offset;
            KEEL_TRY(logs.read_payload(std::bind_front(&SpanReader::scan, this)));
            KEEL_TRY(progress.update(offset_ - base.end_offset, span.last.end_offset - base.end_offset));
        }
        return {};
    }

    Status scan(Bytes input) {
        using Kind = StreamItem::Kind;
        while (!input.empty()) {
            KEEL_TRY(const StreamItem item, scanner_.scan(input));
            if (item.kind == Kind::time_mark || item.kind == Kind::time_record) time_ = item.number;
            if (offset_ >= base_.header.end_offset) {
                if (item.kind == Kind::select) database_ = item.number;
                if (item.is_write()) apply(keys_.analyze(scanner_.arguments()));
            }
            offset_ += item.stream_bytes;
            if (scanner_.at_boundary()) transaction_offset_ = offset_;
        }
        return {};
    }

    void apply(const KeyedCommand& command) {
        if (command.kind == KeyedCommand::Kind::unknown && history_.warning.empty())
            history_.warning = fmt::format(
                "timeline {} has the unknown command {}, whose effect is not shown. If it is renamed, add "
                "--rename-command",
                base_.name.timeline, abbreviate_argument(command.arguments[0]));
        // The time record of the first writes may be in an earlier log.
        const UnixMs time = time_ != 0 ? time_ : base_.header.end_ms;
        for (const KeyEffect& effect : tracker_.apply(command, database_, time)) {
            if (std::exchange(last_write_offset_, transaction_offset_) != transaction_offset_)
                is_first_in_millisecond_ = time_ > last_write_ms_;
            last_write_ms_ = std::max(last_write_ms_, time);
            const bool is_restorable = effect.kind != KeyEffect::Kind::expired;  // a restore keeps expiry times
            add_event({time, base_.name.timeline, effect.database, kEffectNames[static_cast<int>(effect.kind)],
                       describe_command(command, key_), is_restorable ? history_.span : nullptr, transaction_offset_,
                       is_first_in_millisecond_});
        }
    }

    void add_event(KeyEvent event) {
        if (event.time < options_.since.value_or(0)) return;
        if (event.database >= 0 && options_.database.value_or(event.database) != event.database) return;
        ++history_.event_count;
        history_.events.push_back(std::move(event));
        if (std::ssize(history_.events) > options_.max_events) history_.events.pop_front();
    }

    const Options& options_;
    Catalog& catalog_;
    std::string key_;
    const Base& base_;
    SpanHistory history_;
    KeyTracker tracker_;
    StreamScanner scanner_;
    CommandKeys keys_;
    std::int64_t database_ = 0;
    std::int64_t offset_ = 0;
    std::int64_t transaction_offset_ = 0;  // where the current command, or its MULTI, begins
    UnixMs time_ = 0;
    std::int64_t last_write_offset_ = -1;  // of the key
    UnixMs last_write_ms_ = 0;
    bool is_first_in_millisecond_ = false;
};

}  // namespace

Result<SpanHistory> read_span_history(const Options& options, Catalog& catalog, const Span& span) {
    return SpanReader{options, catalog, span}.read();
}

}  // namespace keel::backup
