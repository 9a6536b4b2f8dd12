// SPDX-License-Identifier: BSD-3-Clause
#include "replication/stream_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "persistence/rdb/format.h"
#include "protocol/base/number.h"
#include "protocol/base/string_memory.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel::repl {

namespace {

constexpr std::size_t kBatchRequests = 64;
constexpr std::size_t kBatchBytes = 64 * 1024;

// Passes on and removes the epoch records among these control commands; their replication IDs identify them. Other
// records wait for the end of the batch. But an AOF that is truncated in the following data must have the new epoch,
// as no partial resync would send the record again.
void pass_on_epoch_records(Bytes commands, std::vector<std::string>& records, StreamListener& listener) {
    for (auto record = records.begin(); record != records.end();) {
        if (record->starts_with("epoch ") && commands.find(*record) != Bytes::npos) {
            listener.on_record(*record);
            record = records.erase(record);
        } else {
            ++record;
        }
    }
}

}  // namespace

RequestLimits StreamReader::no_limits() {
    RequestLimits limits;
    limits.max_bulk_bytes = std::size_t{1} << 62;  // the primary took the value already
    return limits;
}

void StreamReader::begin(int db) {
    parser_.reset();
    target_.reset();
    target_.select(db);
    clear_and_free(unit_);
    in_unit_ = false;
    db_ = passed_db_ = db;
}

StreamReader::Taken StreamReader::take(Bytes input, std::size_t most) {
    Taken out;
    while (out.status && !out.must_wait && out.bytes < std::min(most, input.size())) {
        const std::size_t some = take_batch(input.substr(out.bytes), out);
        if (some == 0) break;
        out.bytes += some;
    }
    words_.clear();  // its blocks may be large
    // One acknowledgement answers all requests in the input.
    const bool wants_fsync = std::exchange(fsync_wanted_, false);
    const bool wants_ack = std::exchange(ack_wanted_, false);
    if ((wants_ack || wants_fsync) && out.status) listener_.on_ack_wanted(wants_ack, wants_fsync);
    return out;
}

std::size_t StreamReader::take_batch(Bytes input, Taken& taken) {
    words_.clear();
    requests_.clear();
    runs_.clear();
    large_arguments_.clear();
    closed_ = 0;
    ends_batch_ = false;
    records_.clear();  // of a batch that failed
    std::size_t parsed = 0;
    // Lone line ends are signs of life, and no part of the stream.
    const auto is_line_end = [&](std::size_t at) {
        return at < input.size() && (input[at] == '\n' || input[at] == '\r');
    };
    while (is_line_end(parsed)) ++parsed;
    if (parsed > 0) return parsed;
    const bool may_wait = target_.may_wait();
    for (std::size_t count = 0; count < kBatchRequests && parsed < kBatchBytes && !is_line_end(parsed); ++count) {
        const auto outcome = parser_.next(input.substr(parsed), words_);
        parsed += parser_.consumed();
        const bool complete = outcome == RequestParser::Outcome::complete;
        if (outcome == RequestParser::Outcome::incomplete && parser_.consumed() == 0) break;
        if (!complete || parser_.request().raw.size() != parser_.consumed()) {
            taken.status = Error{fmt::format("the stream has no command where one should begin: {}",
                                             quoted(user_data(input.substr(parsed).substr(0, 32))))};
            return parsed;
        }
        const Request& request = parser_.request();
        const std::span<const Bytes> words = words_.view(request.first, request.count);
        const bool is_long = target_.may_take_long(words, db_);
        if (is_long && !requests_.empty()) [[unlikely]] {
            parsed -= parser_.consumed();
            break;
        }
        if ((may_wait || is_long) && target_.must_wait(words, db_, is_long)) [[unlikely]] {
            look_ahead(input.substr(parsed));
            parsed -= parser_.consumed();
            taken.must_wait = true;
            break;
        }
        add(request, parsed);
        if (ends_batch_ || is_long) break;
    }
    if (!requests_.empty()) {
        Applier::Outcome outcome = target_.apply(words_, requests_);
        if (!outcome.status) {
            taken.status = std::move(outcome.status);
            return parsed;
        }
    }
    pass_on(input, parsed);
    return parsed;
}

void StreamReader::look_ahead(Bytes input) {
    constexpr int kCommands = 128;
    RequestParser parser{no_limits()};
    ArgumentList words;
    int db = db_;
    for (int i = 0; i < kCommands && parser.next(input, words) == RequestParser::Outcome::complete; ++i) {
        input.remove_prefix(parser.consumed());
        const std::span<const Bytes> command = words.view(parser.request().first, parser.request().count);
        if (command.size() == 2 && equal_nocase(command[0], "select"))
            db = static_cast<int>(parse_integer(command[1]).value_or(db));
        if (command.empty() || !target_.look_ahead(command, db)) return;
    }
}

// True: the command is none about data, and is not applied.
bool StreamReader::add_control(const Request& request, Bytes name) {
    if (in_unit_) return false;
    if (equal_nocase(name, "ping")) {
        const Bytes text = request.count == 2 ? words_[request.first + 1] : Bytes{};
        if (text.starts_with(kRecord)) records_.emplace_back(text.substr(kRecord.size()));
        ends_batch_ = text.starts_with(kVerifyRecord);
        return !rdb::is_part_record(text);
    }
    if (!equal_nocase(name, "replconf")) return false;
    if (request.count < 2 || !equal_nocase(words_[request.first + 1], "getack")) return true;
    (request.count > 2 && words_[request.first + 2] == "fsync" ? fsync_wanted_ : ack_wanted_) = true;
    return true;
}

// A command that is applied, but does not belong in the AOF. Redis and Valkey would replay a past SETSLOT at startup,
// and delete the keys of the slot.
bool StreamReader::is_transient(const Request& request, Bytes name) const {
    if (equal_nocase(name, "publish") || equal_nocase(name, "spublish")) return true;
    if (!equal_nocase(name, "cluster") || request.count < 2) return false;
    const Bytes subcommand = words_[request.first + 1];
    return equal_nocase(subcommand, "setslot") || equal_nocase(subcommand, "failover");
}

void StreamReader::add(const Request& request, std::size_t end) {
    const Bytes name = words_[request.first];
    const bool control = add_control(request, name);
    const bool transient = !in_unit_ && is_transient(request, name);
    if (!control) requests_.push_back(request);
    if (!control && request.raw.size() > kMinSplicedBytes) [[unlikely]]
        move_large_arguments(request);
    if (request.count == 2 && equal_nocase(name, "select"))
        db_ = static_cast<int>(parse_integer(words_[request.first + 1]).value_or(db_));
    if (request.count == 1 && equal_nocase(name, "multi")) in_unit_ = true;
    if (request.count == 1 && equal_nocase(name, "exec")) in_unit_ = false;
    const bool data = !control && !transient;
    if (runs_.empty() || runs_.back().data != data) runs_.push_back({end, data, db_});
    runs_.back().end = end;
    runs_.back().db_after = db_;
    if (!in_unit_) {
        closed_ = end;
        closed_db_ = db_;
    }
}

// This is their only copy: the keyspace, the AOF and the backlog share it.
void StreamReader::move_large_arguments(const Request& request) {
    for (std::size_t index = request.first; index < request.first + request.count; ++index) {
        if (const Bytes word = words_[index]; word.size() >= kMinSplicedBytes)
            large_arguments_.push_back({word, &words_.move_to_block(index)});
    }
}

// `bytes` are whole commands in the input.
SplicedBytes StreamReader::with_blocks(Bytes bytes) const {
    SplicedBytes out;
    for (const auto& [word, block] : large_arguments_) {
        if (word.data() < bytes.data() || word.data() >= bytes.data() + bytes.size()) continue;
        const auto before = static_cast<std::size_t>(word.data() - bytes.data());
        out.text() += bytes.substr(0, before);
        out.append(*block);
        bytes.remove_prefix(before + word.size());
    }
    out.text() += bytes;
    return out;
}

void StreamReader::pass_on(Bytes input, std::size_t parsed) {
    std::size_t at = 0;
    for (const Run& run : runs_) {
        const std::size_t end = std::min(run.end, closed_);
        if (end <= at) break;
        Bytes bytes = input.substr(at, end - at);
        std::string whole;
        const bool has_blocks = !large_arguments_.empty() && unit_.empty();
        const SplicedBytes spliced = has_blocks ? with_blocks(bytes) : SplicedBytes{};
        if (!unit_.empty()) {  // the end of a transaction that began earlier
            whole = std::exchange(unit_, {});
            whole += bytes;
            bytes = whole;
        }
        const int db_after = run.end > closed_ ? closed_db_ : run.db_after;
        listener_.on_applied({bytes, run.data, passed_db_, db_after, has_blocks ? &spliced : nullptr});
        passed_db_ = db_after;
        if (!run.data) pass_on_epoch_records(bytes, records_, listener_);
        at = end;
    }
    if (in_unit_ && at < parsed) unit_ += input.substr(at, parsed - at);
    for (const std::string& record : std::exchange(records_, {})) listener_.on_record(record);
}

}  // namespace keel::repl
