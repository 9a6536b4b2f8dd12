// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/archive/stream_scanner.h"

#include <algorithm>

#include "persistence/rdb/format.h"
#include "protocol/base/number.h"
#include "replication/flush_marks.h"

namespace keel::backup {

namespace {

constexpr ErrorText kInvalidStream{"the replication stream is not a sequence of commands"};

StreamItem classify_ping(Bytes text) {
    using Kind = StreamItem::Kind;
    constexpr Bytes kTime = "keel1 time ";
    if (text.starts_with(kTime))
        return {Kind::time_record, std::max<std::int64_t>(parse_integer(text.substr(kTime.size())).value_or(0), 0)};
    if (text.starts_with("keel1 epoch ")) return {Kind::time_record, 0};  // the new primary may not record times
    if (text.starts_with(repl::kFlushBegins))
        return {Kind::flush_begins, parse_integer(text.substr(repl::kFlushBegins.size())).value_or(-1)};
    if (text == repl::kFlushEnds) return {Kind::flush_ends};
    if (text.starts_with(rdb::kSlotMigrationPrefix)) return {.kind = Kind::bookkeeping, .is_migration = true};
    return {rdb::is_part_record(text) ? Kind::write : Kind::transient};
}

StreamItem classify_cluster_command(Bytes subcommand) {
    using Kind = StreamItem::Kind;
    if (equal_nocase(subcommand, "setslot")) return {.kind = Kind::transient, .is_migration = true};
    if (equal_nocase(subcommand, "syncslots")) return {.kind = Kind::bookkeeping, .is_migration = true};
    return {equal_nocase(subcommand, "failover") ? Kind::transient : Kind::write};
}

}  // namespace

Result<StreamItem> StreamScanner::scan(Bytes& input) {
    if (state_ == State::start && (input.starts_with('\n') || input.starts_with('\r'))) {
        input.remove_prefix(1);
        return StreamItem{StreamItem::Kind::line_end};
    }
    const std::size_t available = input.size();
    bool is_complete = false;
    while (!is_complete && !input.empty()) {
        KEEL_TRY(is_complete, advance(input));
    }
    item_bytes_ += static_cast<std::int64_t>(available - input.size());
    if (!is_complete) return StreamItem{};
    const std::int64_t bytes = std::exchange(item_bytes_, 0);
    if (std::exchange(state_, State::start) == State::mark) return StreamItem{StreamItem::Kind::time_mark, number_};
    StreamItem item = classify();
    item.stream_bytes = bytes;
    return item;
}

// True at the end of an item.
Result<bool> StreamScanner::advance(Bytes& input) {
    if (state_ == State::argument) return scan_argument(input);
    if (state_ == State::start || state_ == State::dollar) {
        const char type = input.front();
        if (state_ == State::start ? type != '*' && type != '#' : type != '$') return kInvalidStream;
        state_ = type == '$' ? State::length : type == '*' ? State::count : State::mark;
        number_ = 0;
        input.remove_prefix(1);
    }
    KEEL_TRY(const bool has_number, scan_number(input));
    if (!has_number || state_ == State::mark) return has_number;
    if (state_ == State::length) {
        number_ += 2;
        state_ = State::argument;
        return scan_argument(input);
    }
    if (number_ == 0) return kInvalidStream;
    argument_count_ = static_cast<std::size_t>(number_);
    argument_index_ = 0;
    kept_.clear();
    ends_.clear();
    state_ = State::dollar;
    return false;
}

Result<bool> StreamScanner::scan_number(Bytes& input) {
    while (!input.empty()) {
        const char c = input.front();
        input.remove_prefix(1);
        if (c == '\n') return true;
        if (c == '\r') continue;
        if (c < '0' || c > '9' || number_ > std::int64_t{1} << 50) return kInvalidStream;
        number_ = number_ * 10 + (c - '0');
    }
    return false;
}

bool StreamScanner::scan_argument(Bytes& input) {
    constexpr std::size_t kKeptBytes = CommandNames::kMaxNameBytes + 1;
    const auto remaining = static_cast<std::size_t>(number_);
    const std::size_t size = std::min(remaining, input.size());
    const bool is_kept = keep_ == Keep::arguments || argument_index_ < 2;
    if (is_kept && remaining > 2) {
        const std::size_t begin = ends_.empty() ? 0 : ends_.back();
        const std::size_t limit = keep_ == Keep::arguments ? size : kKeptBytes - (kept_.size() - begin);
        kept_.append(input.data(), std::min({size, remaining - 2, limit}));
    }
    input.remove_prefix(size);
    number_ -= static_cast<std::int64_t>(size);
    if (number_ > 0) return false;
    if (is_kept) ends_.push_back(kept_.size());
    state_ = State::dollar;
    return ++argument_index_ == argument_count_;
}

StreamItem StreamScanner::classify() {
    using Kind = StreamItem::Kind;
    arguments_.clear();
    for (std::size_t begin = 0; const std::size_t end : ends_) {
        arguments_.push_back(Bytes{kept_}.substr(begin, end - begin));
        begin = end;
    }
    arguments_[0] = names_.original(arguments_[0]);
    const Bytes second = arguments_.size() > 1 ? arguments_[1] : "";
    const auto is = [name = arguments_[0]](Bytes command) { return equal_nocase(name, command); };
    if (is("ping")) return classify_ping(second);
    if (is("select")) return {Kind::select, std::clamp<std::int64_t>(parse_integer(second).value_or(0), 0, INT32_MAX)};
    if (is("multi") || is("exec")) {
        in_transaction_ = is("multi");
        return {Kind::bookkeeping};
    }
    if (is("replconf") || is("publish") || is("spublish")) return {Kind::transient};
    if (is("site")) return {Kind::transient};  // changes only the journal, which no restore carries
    if (is("flushall")) return {Kind::flushall};
    if (is("flushdb")) return {Kind::flushdb};
    if (is("ft._merge")) return {.kind = Kind::write, .has_search_definitions = true};
    if (is("cluster")) return classify_cluster_command(second);
    return {.kind = Kind::write, .is_migration = is("restore-asking") || is("trimslots")};
}

}  // namespace keel::backup
