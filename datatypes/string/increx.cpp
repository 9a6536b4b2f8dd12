// SPDX-License-Identifier: BSD-3-Clause
//
// INCREX: adds to a number within bounds, and sets its time to live in the same step.
//
//     sum within the bounds      stored                       reply: [new value, what was added]
//     outside, with SATURATE     the bound is stored          reply: [bound, what was added]
//     outside                    nothing changes              reply: [old value, 0]
//
// The bounds that are not given are those of the number's type, so an overflow is a sum outside of them.
//
// Log and replicas get a SET of the result (their arithmetic might round otherwise), or a deletion when the new
// deadline is over already. NX and XX are those of Valkey; the rest is as in Redis.
#include <cmath>
#include <limits>
#include <optional>

#include "datatypes/string/families.h"
#include "datatypes/string/numbers.h"
#include "datatypes/string/set_options.h"
#include "datatypes/string/store.h"

namespace keel::string {

namespace {

constexpr ErrorText kByNotInteger{"ERR Increment is not an integer or out of range"};
constexpr ErrorText kByNotFloat{"ERR Increment is not a valid float"};
constexpr ErrorText kByInfinite{"ERR BYFLOAT increment cannot be Infinity"};
constexpr ErrorText kLowerNotInteger{"ERR LBOUND is not an integer or out of range"};
constexpr ErrorText kUpperNotInteger{"ERR UBOUND is not an integer or out of range"};
constexpr ErrorText kLowerNotFloat{"ERR LBOUND is not a valid float"};
constexpr ErrorText kUpperNotFloat{"ERR UBOUND is not a valid float"};
constexpr ErrorText kBoundsCrossed{"ERR LBOUND can't be greater than UBOUND"};
constexpr ErrorText kEnxAlone{"ERR ENX flag requires an expiration"};
constexpr ErrorText kValueInfinite{"ERR value cannot be Infinity"};
constexpr ErrorText kAddedInfinite{"ERR applied increment would be Infinity"};
constexpr ErrorText kAddedOverflow{"ERR applied increment would overflow"};

// ---- Options ----

struct IncrexOptions {
    std::optional<std::int64_t> by_integer{};
    std::optional<long double> by_float{};
    std::optional<Bytes> lower{};  // not yet read: as integer or float, like the increment
    std::optional<Bytes> upper{};
    bool saturate = false;
    bool only_first_deadline = false;  // ENX
    SetOptions set{};                  // condition and time
};

// BYINT increment | BYFLOAT increment. A bad number is told before any later word is looked at.
Result<bool> accept_increment(Args& args, IncrexOptions& out) {
    if (out.by_integer || out.by_float) return false;
    if (args.accept_with_value("BYINT")) {
        out.by_integer = parse_integer(args.next<Bytes>());
        if (!out.by_integer) return kByNotInteger;
        return true;
    }
    if (!args.accept_with_value("BYFLOAT")) return false;
    out.by_float = parse_long_double(args.next<Bytes>());
    if (!out.by_float) return kByNotFloat;
    if (std::isinf(*out.by_float)) return kByInfinite;
    return true;
}

bool accept_bound(Args& args, Bytes keyword, std::optional<Bytes>& bound) {
    if (bound || !args.accept_with_value(keyword)) return false;
    bound = args.next<Bytes>();
    return true;
}

bool accept_once(Args& args, Bytes keyword, bool& flag) {
    if (flag || !args.accept(keyword)) return false;
    return flag = true;
}

bool accept_deadline(Args& args, SetOptions& out) {
    if (out.time != SetOptions::Time::none) return false;
    using Time = SetOptions::Time;
    struct Word {
        Bytes keyword;
        Time time;
    };
    for (const Word& word : {Word{"EX", Time::ex}, {"PX", Time::px}, {"EXAT", Time::exat}, {"PXAT", Time::pxat}}) {
        if (!args.accept_with_value(word.keyword)) continue;
        out.time = word.time;
        out.amount = args.next<Bytes>();
        return true;
    }
    if (!args.accept("PERSIST")) return false;
    out.time = Time::persist;
    return true;
}

bool accept_existence(Args& args, SetOptions& out) {
    if (out.condition != SetOptions::Condition::none) return false;
    if (args.accept("NX"))
        out.condition = SetOptions::Condition::absent;
    else if (args.accept("XX"))
        out.condition = SetOptions::Condition::present;
    return out.condition != SetOptions::Condition::none;
}

// Every option at most once, in any order.
Result<IncrexOptions> parse_increx(Args& args) {
    IncrexOptions out;
    while (args.more()) {
        KEEL_TRY(const bool taken, accept_increment(args, out));
        const bool known = taken || accept_bound(args, "LBOUND", out.lower) ||
                           accept_bound(args, "UBOUND", out.upper) || accept_once(args, "SATURATE", out.saturate) ||
                           accept_once(args, "ENX", out.only_first_deadline) || accept_deadline(args, out.set) ||
                           accept_existence(args, out.set);
        if (!known || (out.only_first_deadline && out.set.time == SetOptions::Time::persist)) return errors::kSyntax;
    }
    return out;
}

// ---- Arithmetic ----

template <typename T>
struct Bounds {
    T lower = std::numeric_limits<T>::lowest();
    T upper = std::numeric_limits<T>::max();
};

template <typename T>
struct Sum {
    T value{};
    T added{};
    bool stored = false;
};

// Which bound a sum ends at; null for one within them. `sum` is empty if it overflows.
template <typename T>
const T* bound_met(const std::optional<T>& sum, T by, const Bounds<T>& bounds) {
    if (sum ? *sum > bounds.upper : by > 0) return &bounds.upper;
    if (sum ? *sum < bounds.lower : by < 0) return &bounds.lower;
    return nullptr;
}

std::optional<long double> finite(long double value) { return std::isinf(value) ? std::nullopt : std::optional{value}; }

struct Integers {
    using Number = std::int64_t;
    static constexpr ErrorText kBadLower = kLowerNotInteger;
    static constexpr ErrorText kBadUpper = kUpperNotInteger;
    static constexpr ErrorText kTooFar = kAddedOverflow;
    static constexpr Event kEvent = events::kIncrBy;

    static std::optional<Number> parse(Bytes text) { return parse_integer(text); }
    static Result<Number> read(const Entry* entry) { return integer_of(entry); }
    static std::optional<Number> add(Number a, Number b) { return add_checked(a, b); }
    static std::optional<Number> subtract(Number a, Number b) { return sub_checked(a, b); }
    static std::string text(Number number) { return integer_text(number); }
    static ValueRef value(Number number, Bytes /*text*/) { return value_of(number); }
    static void reply(Reply& out, Number number) { out.integer(number); }
};

struct Floats {
    using Number = long double;
    static constexpr ErrorText kBadLower = kLowerNotFloat;
    static constexpr ErrorText kBadUpper = kUpperNotFloat;
    static constexpr ErrorText kTooFar = kAddedInfinite;
    static constexpr Event kEvent = events::kIncrByFloat;

    static std::optional<Number> parse(Bytes text) { return parse_long_double(text); }
    static Result<Number> read(const Entry* entry) {
        KEEL_TRY(const Number number, float_of(entry));
        if (std::isinf(number)) return kValueInfinite;
        return number;
    }
    static std::optional<Number> add(Number a, Number b) { return finite(a + b); }
    static std::optional<Number> subtract(Number a, Number b) { return finite(a - b); }
    static std::string text(Number number) { return long_double_text(number); }
    static ValueRef value(Number /*number*/, Bytes text) { return plain_text(text); }
    // A double would lose digits: so the text is the reply in RESP3, too.
    static void reply(Reply& out, Number number) {
        if (out.protocol() != 3) return out.bulk(Bytes{text(number)});
        out.raw(Bytes{"," + text(number) + "\r\n"});
    }
};

template <typename Kind, typename T = typename Kind::Number>
Result<Bounds<T>> read_bounds(const IncrexOptions& options) {
    Bounds<T> out;
    if (options.lower) {
        const std::optional<T> lower = Kind::parse(*options.lower);
        if (!lower) return Kind::kBadLower;
        out.lower = *lower;
    }
    if (options.upper) {
        const std::optional<T> upper = Kind::parse(*options.upper);
        if (!upper) return Kind::kBadUpper;
        out.upper = *upper;
    }
    if (out.lower > out.upper) return kBoundsCrossed;
    return out;
}

template <typename Kind, typename T = typename Kind::Number>
Result<Sum<T>> add_within(T before, T by, const Bounds<T>& bounds, bool saturate) {
    const std::optional<T> sum = Kind::add(before, by);
    const T* bound = bound_met(sum, by, bounds);
    if (bound != nullptr && !saturate) return Sum<T>{.value = before};
    const T after = bound != nullptr ? *bound : *sum;
    const std::optional<T> added = Kind::subtract(after, before);
    if (!added) return Kind::kTooFar;
    return Sum<T>{after, *added, true};
}

// ---- Storing ----

void remove_expired(Context& cx, Bytes key, Entry* entry) {
    if (entry == nullptr) return;
    const bool lazily = cx.keyspace.lazy_expire;
    cx.db().erase(entry, lazily);
    cx.changed(key, events::kDel);
    cx.effects.replicate_as(cx.db().index(), {lazily ? "UNLINK" : "DEL", key});
}

// Stores the number, whose digits are `text`, with the deadline that the options say.
void store_number(Context& cx, const Key& key, Entry* entry, const ValueRef& value, Bytes text, Event event,
                  const IncrexOptions& options, UnixMs deadline) {
    const UnixMs had = entry != nullptr ? entry->deadline() : kNoDeadline;
    const bool sets = options.set.has_deadline() && !(options.only_first_deadline && had != kNoDeadline);
    const bool persists = options.set.time == SetOptions::Time::persist;
    if (sets && deadline <= cx.now() && cx.keyspace.due_keys == DueKeys::remove)
        return remove_expired(cx, key.text, entry);

    const UnixMs until = sets ? deadline : persists ? kNoDeadline : had;
    const bool in_place = until == had && entry != nullptr && entry->value().is_integer() && value.is_integer() &&
                          entry->overwrite(value);
    if (!in_place) store_value(cx, key, entry, value, until);
    const int db = cx.db().index();
    cx.changed(key.text, event);
    if (sets) cx.effects.happened(db, key.text, events::kExpire);
    if (persists && had != kNoDeadline) cx.effects.happened(db, key.text, events::kPersist);

    if (sets) return cx.effects.replicate_as(db, {"SET", key.text, text, "PXAT", integer_text(until)});
    if (persists) return cx.effects.replicate_as(db, {"SET", key.text, text});
    cx.effects.replicate_as(db, {"SET", key.text, text, "KEEPTTL"});
}

bool is_declined(SetOptions::Condition condition, const Entry* entry) {
    return condition == (entry != nullptr ? SetOptions::Condition::absent : SetOptions::Condition::present);
}

template <typename Kind, typename T = typename Kind::Number>
Status increase(Context& cx, const Key& key, const IncrexOptions& options, T by) {
    KEEL_TRY(const Bounds<T> bounds, read_bounds<Kind>(options));
    if (options.only_first_deadline && !options.set.has_deadline()) return kEnxAlone;
    KEEL_TRY(const UnixMs deadline, deadline_of(options.set, cx));
    Entry* entry = cx.write(key);
    KEEL_TRY(expect_type(entry, Type::string));
    KEEL_TRY(const T before, Kind::read(entry));
    Sum<T> sum{.value = before};
    if (!is_declined(options.set.condition, entry)) {
        KEEL_TRY(sum, add_within<Kind>(before, by, bounds, options.saturate));
    }

    if (sum.stored) {
        const std::string text = Kind::text(sum.value);
        store_number(cx, key, entry, Kind::value(sum.value, text), text, Kind::kEvent, options, deadline);
    }
    cx.reply().array(2);
    Kind::reply(cx.reply(), sum.value);
    Kind::reply(cx.reply(), sum.added);
    return {};
}

// INCREX key [BYFLOAT increment | BYINT increment] [LBOUND lowerbound] [UBOUND upperbound] [SATURATE]
//     [EX s | PX ms | EXAT s | PXAT ms | PERSIST] [ENX] [NX | XX]
Status increx(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const IncrexOptions options, parse_increx(cx.args));
    if (options.by_float) return increase<Floats>(cx, key, options, *options.by_float);
    return increase<Integers>(cx, key, options, options.by_integer.value_or(1));
}

constexpr CommandSpec kBoundedCounterRows[] = {
    {.name = "increx",
     .run = increx,
     .arity = at_least(2),
     .flags = Flag::write | Flag::denyoom | Flag::fast,
     .categories = Category::string,
     .keys = one_key(Use::change),
     .group = Group::string,
     .since = "8.8.0",
     .complexity = "O(1)",
     .summary = "Increments a number within bounds and optionally sets its TTL. A missing key counts as 0.",
     .syntax = "key increment=[BYFLOAT float:double|BYINT integer:integer] [LBOUND lowerbound] [UBOUND upperbound] "
               "[SATURATE] expiration=[EX seconds:integer|PX milliseconds:integer|EXAT unix-time-seconds:unix-time|"
               "PXAT unix-time-milliseconds:unix-time|PERSIST] [ENX] condition=[NX|XX]"},
};

}  // namespace

const std::span<const CommandSpec> kBoundedCounterCommands{kBoundedCounterRows};

}  // namespace keel::string
