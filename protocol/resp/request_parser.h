// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the requests in what a client sends. Two forms:
//
//     *2\r\n$3\r\nGET\r\n$3\r\nkey\r\n       multibulk: counts and lengths first, any bytes inside
//     GET key\r\n                            inline: words of a line, quotes as in protocol/base/words.h
//
// The parser owns no buffer. Each call of next() is given the input from the first byte that no finished request has
// used; the bytes may have moved since the last call, and more may stand behind them. What was learned about a request
// that has not arrived in full is kept as offsets, so pieces of any size cost linear time in all.
//
//     while (list_has_room) {
//         switch (parser.next(input, list)) {
//             case Outcome::complete:   batch.push_back(parser.request()); break;
//             case Outcome::incomplete: want_more = true; break;
//             case Outcome::error:      failed = true; break;      // answer parser.error() after the batch, then close
//         }
//         input.remove_prefix(parser.consumed());                  // after incomplete too: blank requests are skipped
//     }
//
// A large argument (32 KiB and more) that has not arrived in full need not pass through the input buffer. After
// `incomplete` the caller may hand in a block and read straight into it:
//
//     if (auto length = parser.large_argument()) {
//         parser.adopt(LargeBlock{*length, headroom}, input);      // copies what has arrived of this request
//         input = {};                                              // all of it: the buffer is free
//     }
//     ...
//     if (auto room = parser.wanted(); !room.empty()) parser.filled(read(socket, room));
//     else input = (the usual buffer, read from the socket);
//     parser.next(input, list);                                    // also with an empty input: it may be complete now
//
// The handler of such a request can take the block out of the ArgumentList and keep it as the value. If the request can't
// run yet, put_back() makes it the next one again, with its blocks.
//
// Always true:
//   1. However the input is cut, the same requests and the same error come out.
//   2. What comes out of multibulk has one encoding: lengths without sign or leading zero, and every CRLF in place
//      (Redis looks at neither byte after a bulk). So `raw` can be logged and sent to replicas as it came.
//   3. Memory held for an incomplete request is in proportion to the bytes that arrived, not to the announced count.
//
// While a client is not authenticated the caller takes one request at a time, or the limits that AUTH lifts would be
// applied to what follows it in the same packet.
//
// Not here: reading, and the bound on the input buffer's size (server/net).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"
#include "protocol/resp/argument_list.h"

namespace keel {

struct RequestLimits {
    std::size_t max_bulk_bytes = 512 * 1024 * 1024;  // proto-max-bulk-len
    std::size_t max_arguments = 0x7fffffff;
    std::size_t max_line_bytes = 64 * 1024;  // an inline request, or the line of a count or length
    bool authenticated = true;               // false: at most 10 arguments of at most 16 KiB, inline 16 KiB in all
};

// One request: arguments [first, first + count) of the list it was parsed into.
struct Request {
    std::size_t first = 0;
    std::size_t count = 0;
    Bytes raw;  // its multibulk encoding inside the input; empty if it came otherwise (inline, or with a large block)
};

class RequestParser {
  public:
    enum class Outcome { complete, incomplete, error };

    static constexpr std::size_t kLargeArgument = 32 * 1024;
    static constexpr std::size_t kUnauthenticatedArguments = 10;
    static constexpr std::size_t kUnauthenticatedBulk = 16 * 1024;

    explicit RequestParser(const RequestLimits& limits = {}) : limits_(limits) {}

    // Limits apply from the next count or length on.
    [[nodiscard]] RequestLimits& limits() noexcept { return limits_; }

    // Appends the arguments of the next request to `out`, or nothing if it is not complete or wrong.
    [[nodiscard]] Outcome next(Bytes input, ArgumentList& out) {
        if (stage_ == Stage::start) [[likely]] {
            if (parse_plain(input, out)) [[likely]]
                return Outcome::complete;
        }
        return parse_any(input, out);
    }

    // A faster form of next() for a pipeline. Passes the requests at the beginning of `input` to take(const Request&)
    // until that returns false, and returns the bytes of those requests. Stops before a request that is inline,
    // incomplete or invalid, or has a number of more than four digits: next() handles those. Requires at_start().
    template <typename Take>
    [[nodiscard]] std::size_t each_plain(Bytes input, ArgumentList& out, Take&& take) const;

    // After complete: the request. After any outcome: how many bytes of the input are done with.
    [[nodiscard]] const Request& request() const noexcept { return request_; }
    [[nodiscard]] std::size_t consumed() const noexcept { return consumed_; }

    // After error: the reply. The parser takes no more input until reset().
    [[nodiscard]] bool failed() const noexcept { return stage_ == Stage::failed; }
    // No request is under way.
    [[nodiscard]] bool at_start() const noexcept { return stage_ == Stage::start; }
    [[nodiscard]] const Error& error() const noexcept { return *error_; }

    // After incomplete: the length of the argument under way, when it is large and no block was adopted for it.
    [[nodiscard]] std::optional<std::size_t> large_argument() const noexcept;

    // The argument under way goes to `block`, which has its length; `input` is what the last next() was given, less
    // what it consumed.
    void adopt(LargeBlock block, Bytes input);

    // In place of adopt(): next() drops the argument as it arrives, and then fails with `error`. No reset() undoes that,
    // since the rest of the argument must never be taken for requests.
    void refuse(Error error);

    // Where the next bytes from the client belong: the rest of the adopted block; empty when that is full.
    [[nodiscard]] std::span<char> wanted() noexcept;
    void filled(std::size_t bytes) noexcept;

    // The request of `count` arguments from `first` on comes out of next() once more, before anything of its input; what
    // was begun behind it is forgotten. False: it has no large block, so its bytes are as well put back into the input.
    bool put_back(ArgumentList& list, std::size_t first, std::size_t count);

    // Ready for another client.
    void reset();

    // Bytes allocated for the request under way.
    [[nodiscard]] std::size_t memory_bytes() const noexcept;
    // Bytes allocated for the large arguments of the current request.
    [[nodiscard]] std::size_t large_argument_bytes() const noexcept;

  private:
    enum class Stage : std::uint8_t { start, words, count, header, body, block, whole, skip, failed };
    enum class Step : std::uint8_t { on, wait, done, wrong };
    // An argument of the request under way: `size` bytes at `at` of the input, or at `kept`.
    struct Piece {
        const char* kept;
        std::size_t at;
        std::size_t size;
    };
    struct Adopted {
        std::size_t argument;
        LargeBlock block;
    };
    // What a few requests in a million need, allocated when first needed.
    struct Extras {
        std::vector<std::unique_ptr<char[]>> kept;
        std::vector<Adopted> adopted;
        std::size_t kept_bytes = 0;
        std::size_t filled = 0;  // of the last adopted block, CRLF included
    };

    static constexpr std::size_t kMaxPlainNumber = 9999;
    template <char kPrefix>
    static const char* plain_header(const char* p, const char* end, std::size_t& value);
    bool parse_plain(Bytes input, ArgumentList& out);
    Outcome parse_any(Bytes input, ArgumentList& out);
    Step step(Bytes input, ArgumentList& out);
    Step step_start(Bytes input);
    Step step_words(Bytes input, ArgumentList& out);
    Step step_count(Bytes input);
    Step step_header(Bytes input);
    Step step_body(Bytes input);
    Step step_block();
    Step step_skip(Bytes input);
    Step argument_done();
    Step find_line(Bytes input, char last, const ErrorText& too_long, Bytes& line);
    Step read_number(Bytes input, const ErrorText& too_long, const ErrorText& invalid, std::int64_t& value);
    Step fail(Error error);
    void finish(Bytes input, ArgumentList& out);
    void start_over() noexcept;

    RequestLimits limits_;
    Stage stage_ = Stage::start;
    bool has_refused_ = false;
    std::size_t at_ = 0;         // where parsing goes on, from the first byte of the request under way
    std::size_t scanned_ = 0;    // no line end was found in that many bytes from at_ on
    std::size_t remaining_ = 0;  // arguments still to come
    std::size_t bulk_ = 0;       // length of the one under way
    std::vector<Piece> pieces_;
    std::unique_ptr<Extras> extras_;
    std::size_t consumed_ = 0;
    Request request_;
    std::optional<Error> error_;
};

// Reads "<prefix><1 to 4 digits>\r\n" at `p`; null if anything else stands there, a leading zero included. At least two
// more bytes follow every valid header, so six can be read.
template <char kPrefix>
[[gnu::always_inline]] inline const char* RequestParser::plain_header(const char* p, const char* end,
                                                                      std::size_t& value) {
    constexpr std::uint32_t kCrLf = '\r' | '\n' << 8;
    const auto digit = [p](std::size_t at) { return std::size_t{static_cast<unsigned char>(p[at])} - '0'; };
    if (end - p < 6) [[unlikely]]
        return nullptr;
    // With one digit, the difference from a header of 0 is that digit and nothing else.
    value = std::rotr(load_le<std::uint32_t>(p) - (kPrefix | '0' << 8 | kCrLf << 16), 8);
    if (value <= 9) [[likely]]
        return p + 4;
    value = digit(1);
    if (*p != kPrefix || value - 1 > 8) return nullptr;
    for (std::size_t at = 2; at <= 4; ++at) {
        if (digit(at) > 9 || (at == 4 && end - p < 7)) return nullptr;
        value = value * 10 + digit(at);
        if (load_le<std::uint16_t>(p + at + 1) == kCrLf) return p + at + 3;
    }
    return nullptr;
}

template <typename Take>
[[gnu::always_inline]] inline std::size_t RequestParser::each_plain(Bytes input, ArgumentList& out, Take&& take) const {
    if (limits_.max_bulk_bytes < kMaxPlainNumber) return 0;
    const std::size_t most = limits_.authenticated ? limits_.max_arguments : kUnauthenticatedArguments;
    const char* const end = input.data() + input.size();
    const char* start = input.data();
    for (bool more = true; more;) {
        std::size_t count = 0;
        const char* p = plain_header<'*'>(start, end, count);
        if (p == nullptr || count - 1 >= most) break;
        const std::size_t first = out.size();
        Bytes* to = out.extend(count);
        const Bytes* const last = to + count;
        do {
            std::size_t size = 0;
            p = plain_header<'$'>(p, end, size);
            if (p == nullptr || static_cast<std::size_t>(end - p) < size + 2 ||
                std::memcmp(p + size, "\r\n", 2) != 0) [[unlikely]] {
                out.truncate(first);
                return static_cast<std::size_t>(start - input.data());
            }
            *to = Bytes{p, size};
            p += size + 2;
        } while (++to != last);
        more = take(Request{first, count, Bytes{start, static_cast<std::size_t>(p - start)}});
        start = p;
    }
    return static_cast<std::size_t>(start - input.data());
}

}  // namespace keel
