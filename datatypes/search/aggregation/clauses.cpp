// SPDX-License-Identifier: BSD-3-Clause
//
// Delimits the clauses of FT.AGGREGATE, and reads its options.
#include "datatypes/search/aggregation/clauses.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/number.h"

namespace keel::search::aggregation {
namespace {

// Clients send the largest integer to mean "all". The sum of two such counts still fits.
constexpr std::size_t kMaxCount = std::numeric_limits<std::int64_t>::max();

Result<Clause> take_clause(Args& args) {
    Clause clause;
    if (args.accept("LOAD")) {
        if (args.accept("*")) return Clause{.kind = Clause::Kind::load_all};
        KEEL_TRY(clause.arguments, take_counted(args, "LOAD"));
    } else if (args.accept("APPLY")) {
        clause = {.kind = Clause::Kind::apply, .text = args.next<Bytes>()};
        if (args.accept("AS")) clause.alias = args.next<Bytes>();
    } else if (args.accept("FILTER")) {
        clause = {.kind = Clause::Kind::filter, .text = args.next<Bytes>()};
    } else if (args.accept("GROUPBY")) {
        clause.kind = Clause::Kind::group;
        KEEL_TRY(clause.arguments, take_counted(args, "GROUPBY"));
    } else if (args.accept("REDUCE")) {
        clause = {.kind = Clause::Kind::reduce, .text = args.next<Bytes>()};
        KEEL_TRY(clause.arguments, take_counted(args, "REDUCE"));
        if (args.accept("AS")) clause.alias = args.next<Bytes>();
    } else if (args.accept("SORTBY")) {
        clause.kind = Clause::Kind::sort;
        KEEL_TRY(clause.arguments, take_counted(args, "SORTBY"));
        if (!args.accept("MAX")) return clause;
        KEEL_TRY(const std::size_t max, take_count(args, "MAX", kMaxCount));
        if (max != 0) clause.limit.count = max;
    } else if (args.accept("LIMIT")) {
        clause.kind = Clause::Kind::limit;
        KEEL_TRY(clause.limit, take_limit(args));
    } else {
        return Error{fmt::format("Unknown argument `{}` at position {}", abridge(args.peek()), args.position())};
    }
    return clause;
}

// 0 selects the default.
Result<CursorOptions> take_cursor_options(Args& args) {
    CursorOptions cursor;
    while (true) {
        if (args.accept("COUNT")) {
            KEEL_TRY(const std::size_t count, take_count(args, "COUNT", kMaxCount));
            if (count != 0) cursor.page_rows = count;
        } else if (args.accept("MAXIDLE")) {
            KEEL_TRY(const std::size_t idle_ms, take_count(args, "MAXIDLE", kMaxCount));
            if (idle_ms != 0) cursor.idle_ms = std::min(static_cast<std::int64_t>(idle_ms), kMaxCursorIdleMs);
        } else {
            return cursor;
        }
    }
}

Result<bool> accept_option(Args& args, Plan& plan, Clauses& clauses) {
    if (args.accept("ADDSCORES")) {
        plan.has_scores = true;
    } else if (args.accept("WITHCOUNT")) {
        clauses.needs_exact_total = true;
    } else if (args.accept("WITHOUTCOUNT")) {
        clauses.needs_exact_total = false;
    } else if (plan.hybrid && args.accept("NOSORT")) {
        clauses.has_nosort = true;
    } else if (args.accept("WITHCURSOR")) {
        KEEL_TRY(plan.cursor, take_cursor_options(args));
    } else {
        return parse_query_option(args, plan.options);
    }
    return true;
}

}  // namespace

Error bad_arguments(Bytes keyword, Bytes reason) {
    return Error{fmt::format("Bad arguments for {}: {}", keyword, reason)};
}

Result<std::size_t> take_count(Args& args, Bytes keyword, std::size_t max) {
    const auto count = parse_unsigned(args.peek());
    if (!count || *count > max) return bad_arguments(keyword, fmt::format("expected an integer from 0 to {}", max));
    args.skip(1);
    return *count;
}

Result<std::span<const Bytes>> take_counted(Args& args, Bytes keyword) {
    KEEL_TRY(const std::size_t count, take_count(args, keyword, kMaxProperties));
    if (count > args.left()) return bad_arguments(keyword, fmt::format("expected {} arguments", count));
    args.skip(count);
    return args.words().subspan(args.position() - count, count);
}

Result<Limit> take_limit(Args& args) {
    Limit limit;
    KEEL_TRY(limit.offset, take_count(args, "LIMIT", kMaxCount));
    KEEL_TRY(limit.count, take_count(args, "LIMIT", kMaxCount));
    return limit;
}

Result<Clauses> split_clauses(Args& args, Plan& plan) {
    Clauses clauses;
    while (args.more()) {
        KEEL_TRY(const bool is_option, accept_option(args, plan, clauses));
        if (is_option) continue;
        if (clauses.list.size() == kMaxClauses) return Error{fmt::format("More than {} clauses", kMaxClauses)};
        KEEL_TRY(const Clause clause, take_clause(args));
        clauses.list.push_back(clause);
    }
    KEEL_TRY(args.done());
    return clauses;
}

}  // namespace keel::search::aggregation
