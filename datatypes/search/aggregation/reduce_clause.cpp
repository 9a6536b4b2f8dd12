// SPDX-License-Identifier: BSD-3-Clause
//
// The names and arguments of reducers.
#include "datatypes/search/aggregation/reduce_clause.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel::search::aggregation {
namespace {

struct ReducerName {
    Bytes name;
    Reduction::Kind kind;
};

constexpr ReducerName kReducerNames[] = {
    {"COUNT", Reduction::Kind::count},
    {"COUNT_DISTINCT", Reduction::Kind::count_distinct},
    {"COUNT_DISTINCTISH", Reduction::Kind::count_distinctish},
    {"SUM", Reduction::Kind::sum},
    {"MIN", Reduction::Kind::min},
    {"MAX", Reduction::Kind::max},
    {"AVG", Reduction::Kind::average},
    {"STDDEV", Reduction::Kind::deviation},
    {"QUANTILE", Reduction::Kind::quantile},
    {"TOLIST", Reduction::Kind::to_list},
    {"FIRST_VALUE", Reduction::Kind::first_value},
    {"RANDOM_SAMPLE", Reduction::Kind::random_sample},
    {"COLLECT", Reduction::Kind::collect},
};

Result<std::vector<Property>> parse_collected_fields(Args& args, Scope& scope) {
    if (!args.accept("FIELDS")) return bad_arguments("COLLECT", "expected FIELDS");
    if (args.accept("*")) return scope.use_all(Input::Form::all);
    KEEL_TRY(const auto names, take_counted(args, "FIELDS"));
    if (names.size() == 1 && names[0] == "*") return scope.use_all(Input::Form::all);
    std::vector<Property> fields;
    for (const Bytes name : names) {
        KEEL_TRY(const ColumnId column, scope.use(without_at_sign(name), Input::Form::all));
        fields.push_back({std::string{without_at_sign(name)}, column});
    }
    return fields;
}

// FIELDS (* | count name...) [DISTINCT] [SORTBY count key...] [LIMIT offset count]
Status parse_collect(Args& args, Scope& scope, Reduction& reduction) {
    KEEL_TRY(reduction.collected, parse_collected_fields(args, scope));
    while (true) {
        if (args.accept("DISTINCT")) {
            reduction.is_distinct = true;
        } else if (args.accept("SORTBY")) {
            KEEL_TRY(const auto keys, take_counted(args, "SORTBY"));
            KEEL_TRY(reduction.order, scope.use_sort_keys(keys));
        } else if (args.accept("LIMIT")) {
            KEEL_TRY(reduction.limit, take_limit(args));
        } else {
            return {};
        }
    }
}

Status parse_reducer_arguments(Args& args, Bytes name, Scope& scope, Reduction& reduction) {
    if (reduction.kind == Reduction::Kind::count) return {};
    if (reduction.kind == Reduction::Kind::collect) return parse_collect(args, scope, reduction);
    if (!args.more()) return bad_arguments(name, "expected a property");
    KEEL_TRY(reduction.operand, scope.use(without_at_sign(args.next<Bytes>()), Input::Form::all));
    if (reduction.kind == Reduction::Kind::quantile) {
        reduction.quantile = args.next<double>();
        if (!args.checked() || reduction.quantile < 0 || reduction.quantile > 1) {
            return bad_arguments(name, "expected a number from 0 to 1");
        }
    } else if (reduction.kind == Reduction::Kind::random_sample) {
        KEEL_TRY(reduction.sample_size, take_count(args, name, kMaxSampleSize));
    } else if (reduction.kind == Reduction::Kind::first_value && args.accept_with_value("BY")) {
        KEEL_TRY(reduction.order, scope.use_sort_keys(args.rest()));
        if (reduction.order.size() > 1) return bad_arguments(name, "expected ASC or DESC");
    }
    return {};
}

}  // namespace

Result<Reduction> parse_reduction(const Clause& clause, Scope& scope) {
    const auto is_named = [&](const ReducerName& reducer) { return equal_nocase(reducer.name, clause.text); };
    const ReducerName* found = std::ranges::find_if(kReducerNames, is_named);
    if (found == std::end(kReducerNames)) return Error{fmt::format("No such reducer `{}`", abridge(clause.text))};
    Reduction reduction{.kind = found->kind};
    Args args{clause.arguments, 0};
    KEEL_TRY(parse_reducer_arguments(args, found->name, scope, reduction));
    if (args.more()) return bad_arguments(found->name, fmt::format("unexpected `{}`", abridge(args.peek())));
    return reduction;
}

std::string name_of_reduction(const Clause& clause) {
    if (clause.alias) return std::string{*clause.alias};
    std::string name = fmt::format("__generated_alias{}", clause.text);
    for (Bytes separator; const Bytes argument : clause.arguments) {
        name.append(std::exchange(separator, ",")).append(without_at_sign(argument));
    }
    return lower(name);
}

}  // namespace keel::search::aggregation
