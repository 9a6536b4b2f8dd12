// SPDX-License-Identifier: BSD-3-Clause
//
// Two ways through. each_plain() takes the request that nearly all are: multibulk, whole, small numbers; it keeps no
// state and touches each byte once. Whatever it does not like it leaves to parse_any(), which goes in steps, can stop
// after any byte, and is the only one that knows what is wrong:
//
//     start -'*'-> count -> header -> body -> header ... -> done
//         `-else-> words -> done  `-> block (adopted) -'     whole (put back) -> done
#include "protocol/resp/request_parser.h"

#include <algorithm>
#include <string>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "protocol/resp/errors.h"

namespace keel {

namespace {

// A request that was split keeps the room for this many arguments afterwards.
constexpr std::size_t kMostIdlePieces = 256;

}  // namespace

bool RequestParser::parse_plain(Bytes input, ArgumentList& out) {
    const auto keep = [this](const Request& request) {
        request_ = request;
        return false;
    };
    consumed_ = each_plain(input, out, keep);
    return consumed_ != 0;
}

RequestParser::Outcome RequestParser::parse_any(Bytes input, ArgumentList& out) {
    consumed_ = 0;
    for (;;) {
        switch (step(input, out)) {
            case Step::on:
                if (stage_ == Stage::start) {  // a blank request: forget it
                    consumed_ += at_;
                    input.remove_prefix(at_);
                    at_ = 0;
                }
                break;
            case Step::wait: return Outcome::incomplete;
            case Step::wrong: return Outcome::error;
            case Step::done:
                consumed_ += at_;
                start_over();
                return Outcome::complete;
        }
    }
}

RequestParser::Step RequestParser::step(Bytes input, ArgumentList& out) {
    Step result = Step::wrong;
    switch (stage_) {
        case Stage::start: result = step_start(input); break;
        case Stage::words: return step_words(input, out);
        case Stage::count: result = step_count(input); break;
        case Stage::header: result = step_header(input); break;
        case Stage::body: result = step_body(input); break;
        case Stage::block: result = step_block(); break;
        case Stage::skip: return step_skip(input);
        case Stage::whole: result = Step::done; break;
        case Stage::failed: break;
    }
    if (result == Step::done) finish(input, out);
    return result;
}

RequestParser::Step RequestParser::step_start(Bytes input) {
    if (input.empty()) return Step::wait;
    stage_ = input.front() == '*' ? Stage::count : Stage::words;
    scanned_ = 0;
    return Step::on;
}

RequestParser::Step RequestParser::step_words(Bytes input, ArgumentList& out) {
    Bytes line;
    if (const Step found = find_line(input, '\n', errors::kInlineTooBig, line); found != Step::on) return found;
    if (!limits_.authenticated && line.size() > kUnauthenticatedBulk) return fail(errors::kInlineTooBig);
    at_ = line.size() + 1;
    if (line.ends_with('\r')) line.remove_suffix(1);
    std::vector<std::string> words;
    if (!split_words(line, words)) return fail(errors::kUnbalancedQuotes);
    if (words.empty()) {
        stage_ = Stage::start;
        return Step::on;
    }
    request_ = {out.size(), words.size(), Bytes{}};
    Bytes* to = out.extend(words.size());
    for (const std::string& word : words) *to++ = out.keep(word);
    return Step::done;
}

RequestParser::Step RequestParser::step_count(Bytes input) {
    std::int64_t count = 0;
    const Step read = read_number(input, errors::kMultibulkTooLong, errors::kMultibulkInvalid, count);
    if (read != Step::on) return read;
    if (count > 0 && static_cast<std::uint64_t>(count) > limits_.max_arguments) return fail(errors::kMultibulkInvalid);
    if (!limits_.authenticated && count > static_cast<std::int64_t>(kUnauthenticatedArguments)) {
        return fail(errors::kMultibulkUnauthenticated);
    }
    stage_ = count > 0 ? Stage::header : Stage::start;
    remaining_ = count > 0 ? static_cast<std::size_t>(count) : 0;
    return Step::on;
}

RequestParser::Step RequestParser::step_header(Bytes input) {
    if (at_ == input.size()) return Step::wait;
    if (input[at_] != '$') return fail(errors::expected_dollar(input[at_]));
    std::int64_t length = 0;
    const Step read = read_number(input, errors::kBulkTooLong, errors::kBulkInvalid, length);
    if (read != Step::on) return read;
    if (length < 0 || static_cast<std::uint64_t>(length) > limits_.max_bulk_bytes) return fail(errors::kBulkInvalid);
    if (!limits_.authenticated && length > static_cast<std::int64_t>(kUnauthenticatedBulk)) {
        return fail(errors::kBulkUnauthenticated);
    }
    bulk_ = static_cast<std::size_t>(length);
    stage_ = Stage::body;
    return Step::on;
}

RequestParser::Step RequestParser::step_body(Bytes input) {
    if (input.size() - at_ < bulk_ + 2) return Step::wait;
    if (input.substr(at_ + bulk_, 2) != "\r\n") return fail(errors::kInvalidCrlf);
    pieces_.push_back({nullptr, at_, bulk_});
    at_ += bulk_ + 2;
    return argument_done();
}

void RequestParser::refuse(Error error) {
    KEEL_CHECK(stage_ == Stage::body);
    bulk_ += at_ + 2;
    start_over();
    error_ = std::move(error);
    stage_ = Stage::skip;
    has_refused_ = true;
}

RequestParser::Step RequestParser::step_skip(Bytes input) {
    consumed_ = std::min(input.size(), bulk_);
    bulk_ -= consumed_;
    if (bulk_ != 0) return Step::wait;
    stage_ = Stage::failed;
    return Step::wrong;
}

RequestParser::Step RequestParser::step_block() {
    if (!wanted().empty()) return Step::wait;
    const LargeBlock& block = extras_->adopted.back().block;
    if (Bytes{block.bytes() + bulk_, 2} != "\r\n") return fail(errors::kInvalidCrlf);
    pieces_.push_back({block.bytes(), 0, bulk_});
    return argument_done();
}

RequestParser::Step RequestParser::argument_done() {
    stage_ = Stage::header;
    return --remaining_ == 0 ? Step::done : Step::on;
}

// The line from at_ up to `last`, without it.
RequestParser::Step RequestParser::find_line(Bytes input, char last, const ErrorText& too_long, Bytes& line) {
    const Bytes rest = input.substr(at_);
    const std::size_t end = rest.find(last, scanned_);
    const std::size_t size = end == Bytes::npos ? rest.size() : end;
    if (size > limits_.max_line_bytes) return fail(too_long);
    if (end == Bytes::npos) {
        scanned_ = size;
        return Step::wait;
    }
    line = rest.substr(0, end);
    return Step::on;
}

// The number behind the '*' or '$' at at_, and past its CRLF.
RequestParser::Step RequestParser::read_number(Bytes input, const ErrorText& too_long, const ErrorText& invalid,
                                               std::int64_t& value) {
    Bytes line;
    if (const Step found = find_line(input, '\r', too_long, line); found != Step::on) return found;
    const std::size_t feed = at_ + line.size() + 1;
    if (feed == input.size()) return Step::wait;
    const auto number = parse_integer(line.substr(1));
    if (!number) return fail(invalid);
    if (input[feed] != '\n') return fail(errors::kInvalidCrlf);
    value = *number;
    at_ = feed + 1;
    scanned_ = 0;
    return Step::on;
}

RequestParser::Step RequestParser::fail(Error error) {
    error_ = std::move(error);
    stage_ = Stage::failed;
    return Step::wrong;
}

// All arguments are there: as offsets, now as views.
void RequestParser::finish(Bytes input, ArgumentList& out) {
    request_ = {out.size(), pieces_.size(), extras_ ? Bytes{} : input.substr(0, at_)};
    Bytes* to = out.extend(pieces_.size());
    for (const Piece& piece : pieces_) {
        *to++ = Bytes{piece.kept ? piece.kept : input.data() + piece.at, piece.size};
    }
    if (!extras_) return;
    for (auto& memory : extras_->kept) out.keep(std::move(memory));
    for (auto& [argument, block] : extras_->adopted) out.adopted(request_.first + argument, std::move(block));
}

void RequestParser::start_over() noexcept {
    stage_ = Stage::start;
    at_ = 0;
    scanned_ = 0;
    remaining_ = 0;
    extras_.reset();
    pieces_.clear();
    if (pieces_.capacity() > kMostIdlePieces) std::vector<Piece>{}.swap(pieces_);
}

std::optional<std::size_t> RequestParser::large_argument() const noexcept {
    if (stage_ != Stage::body || bulk_ < kLargeArgument) return std::nullopt;
    return bulk_;
}

void RequestParser::adopt(LargeBlock block, Bytes input) {
    KEEL_CHECK(stage_ == Stage::body && block.length() == bulk_ && input.size() - at_ < bulk_ + 2);
    if (!extras_) extras_ = std::make_unique<Extras>();
    // What stands before an earlier block was kept already.
    const std::size_t first = extras_->adopted.empty() ? 0 : extras_->adopted.back().argument + 1;
    const std::span<Piece> fresh = std::span{pieces_}.subspan(first);
    std::size_t size = 0;
    for (const Piece& piece : fresh) size += piece.size;
    auto memory = std::make_unique_for_overwrite<char[]>(size);
    char* to = memory.get();
    for (Piece& piece : fresh) {
        piece.kept = to;
        to = std::copy_n(input.data() + piece.at, piece.size, to);
    }
    extras_->kept.push_back(std::move(memory));
    extras_->kept_bytes += size;
    const Bytes arrived = input.substr(at_);
    std::copy(arrived.begin(), arrived.end(), block.bytes());
    extras_->filled = arrived.size();
    extras_->adopted.push_back({pieces_.size(), std::move(block)});
    stage_ = Stage::block;
    at_ = 0;
}

bool RequestParser::put_back(ArgumentList& list, std::size_t first, std::size_t count) {
    auto extras = std::make_unique<Extras>();
    for (std::size_t i = 0; i < count; ++i) {
        if (auto block = list.take(first + i)) extras->adopted.push_back({i, std::move(*block)});
    }
    if (extras->adopted.empty()) return false;
    reset();
    for (const Bytes word : list.view(first, count)) pieces_.push_back({word.data(), 0, word.size()});
    // The others lie in memory that may go.
    const auto each_small = [&](auto&& visit) {
        auto large = extras->adopted.begin();
        for (std::size_t i = 0; i < count; ++i) {
            if (large != extras->adopted.end() && large->argument == i)
                ++large;
            else
                visit(pieces_[i]);
        }
    };
    each_small([&](const Piece& piece) { extras->kept_bytes += piece.size; });
    extras->kept.push_back(std::make_unique_for_overwrite<char[]>(extras->kept_bytes));
    char* to = extras->kept.back().get();
    each_small([&](Piece& piece) { to = std::copy_n(std::exchange(piece.kept, to), piece.size, to); });
    extras_ = std::move(extras);
    stage_ = Stage::whole;
    return true;
}

std::span<char> RequestParser::wanted() noexcept {
    if (stage_ != Stage::block) return {};
    const LargeBlock& block = extras_->adopted.back().block;
    return {block.bytes() + extras_->filled, bulk_ + 2 - extras_->filled};
}

void RequestParser::filled(std::size_t bytes) noexcept {
    KEEL_CHECK(bytes <= wanted().size());
    extras_->filled += bytes;
}

void RequestParser::reset() {
    if (has_refused_) return;
    start_over();
    error_.reset();
    consumed_ = 0;
    request_ = {};
}

std::size_t RequestParser::large_argument_bytes() const noexcept {
    std::size_t bytes = 0;
    if (!extras_) return bytes;
    for (const auto& [argument, block] : extras_->adopted) bytes += block.allocated_bytes();
    return bytes;
}

std::size_t RequestParser::memory_bytes() const noexcept {
    std::size_t bytes = pieces_.capacity() * sizeof(Piece);
    if (!extras_) return bytes;
    bytes += sizeof(Extras) + extras_->kept_bytes;
    for (const auto& [argument, block] : extras_->adopted) bytes += block.length() + 2;
    return bytes;
}

}  // namespace keel
