// SPDX-License-Identifier: BSD-3-Clause
//
// The first of two passes over the arguments of FT.AGGREGATE. It reads the options and only delimits the clauses,
// because their meaning depends on PARAMS and DIALECT, which may come last. planner.cpp makes the second pass.
#pragma once

#include "datatypes/search/aggregation/plan.h"

namespace keel::search::aggregation {

// It refers to the arguments.
struct Clause {
    enum class Kind : std::uint8_t { load, load_all, apply, filter, group, reduce, sort, limit };

    Kind kind = Kind::load;
    Bytes text{};                        // an expression, or the name of a reducer
    std::span<const Bytes> arguments{};  // those that follow a count
    std::optional<Bytes> alias{};
    Limit limit{};  // also MAX
};

struct Clauses {
    std::vector<Clause> list;
    bool needs_exact_total = true;
    bool has_nosort = false;  // FT.HYBRID
};

// Stores the options in `plan`.
Result<Clauses> split_clauses(Args& args, Plan& plan);

// The second pass. The plan has its query.
Status plan_clauses(const Clauses& clauses, const Definition& definition, Plan& plan);
// Calls `fill` for a new plan, and measures its memory.
Result<Plan> make_plan(int dialect, absl::FunctionRef<Status(Plan&)> fill);

// These name `keyword` in their errors.
[[nodiscard]] Error bad_arguments(Bytes keyword, Bytes reason);
Result<std::size_t> take_count(Args& args, Bytes keyword, std::size_t max);
// A count, and so many arguments.
Result<std::span<const Bytes>> take_counted(Args& args, Bytes keyword);
Result<Limit> take_limit(Args& args);

// Shortens a client's text for an error.
[[nodiscard]] inline Bytes abridge(Bytes text) { return text.substr(0, 128); }

}  // namespace keel::search::aggregation
