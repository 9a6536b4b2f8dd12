// SPDX-License-Identifier: BSD-3-Clause
//
// Plan: the arguments of FT.AGGREGATE as a list of operations on numbered columns.
//
//     LOAD 1 @name SORTBY 1 @age        load age into 1;  sort by 1, keep 10;  load name into 0;  reply with 0 and 1
//
// Invariants:
//   1. At most one operation writes each column, and it precedes those that read it.
//   2. An input is loaded just before its first use, so rows that are dropped earlier cost no access to their keys.
//      With a cursor, it joins an earlier Load if no Sort is in between: a key can change between two of them.
//   3. No Load follows a Group, and no column that was written before a Group is read after it.
#pragma once

#include <array>
#include <limits>
#include <variant>

#include "datatypes/search/expression/expression.h"
#include "datatypes/search/parsing/request.h"

namespace keel::search::aggregation {

inline constexpr std::size_t kMaxClauses = 256;
inline constexpr std::size_t kMaxProperties = 2048;
inline constexpr std::size_t kMaxSortKeys = 32;
inline constexpr std::size_t kMaxSampleSize = 1000;
inline constexpr std::size_t kAllRows = std::numeric_limits<std::size_t>::max();
inline constexpr std::int64_t kMaxCursorIdleMs = 300'000;

using ColumnId = std::size_t;

struct Property {
    std::string name;
    ColumnId column = 0;
};

// Something that is known about each matching document.
struct Input {
    enum class Kind : std::uint8_t {
        key,
        score,
        distance,       // `name` is its alias
        field,          // `field` of the schema
        path,           // `name` is a name in a hash, or a JSON path
        document,       // a map of everything
        matched_terms,  // a list
    };

    // How a field or path of a JSON value is read. It can have several values.
    enum class Form : std::uint8_t {
        first,  // for expressions and sorting
        all,    // for GROUPBY and reducers: a list if there are several
        text,   // for the reply: as RETURN shows it
    };

    Kind kind = Kind::key;
    Form form = Form::first;
    std::string name{};
    FieldId field = 0;
    ColumnId column = 0;
};

struct Load {
    std::vector<Input> inputs;
};

struct Apply {
    expression::Expression formula;
    std::vector<ColumnId> operands;  // for formula.property_names
    ColumnId column = 0;
};

// Keeps the rows whose value is true.
struct Filter {
    ColumnId column = 0;
};

struct SortKey {
    ColumnId column = 0;
    bool is_descending = false;
};

struct Sort {
    std::vector<SortKey> keys;
    std::size_t count = kAllRows;
};

struct Limit {
    std::size_t offset = 0;
    std::size_t count = kAllRows;
    bool reads_all = false;     // the total depends on the rows beyond the limit
    bool bounds_total = false;  // a FILTER follows, so rows outside the limit cannot be counted
};

struct Reduction {
    enum class Kind : std::uint8_t {
        count,
        count_distinct,
        count_distinctish,
        sum,
        min,
        max,
        average,
        deviation,
        quantile,
        to_list,
        first_value,
        random_sample,
        collect,
    };

    Kind kind = Kind::count;
    ColumnId operand = 0;
    ColumnId column = 0;
    double quantile = 0;
    std::size_t sample_size = 0;
    std::vector<SortKey> order{};  // FIRST_VALUE and COLLECT

    std::vector<Property> collected{};  // COLLECT
    Limit limit{};
    bool is_distinct = false;
};

struct Group {
    // In a cluster, the shards return the states of the reducers, and the coordinator has those as its operands.
    enum class Phase : std::uint8_t { whole, partial, merge };

    Phase phase = Phase::whole;
    Load load;  // the one just before it, which it can often bypass
    std::vector<ColumnId> operands;
    std::vector<ColumnId> key_columns;  // one for each operand
    std::vector<Reduction> reductions;
};

// Numbers the rows from 1.
struct Rank {
    ColumnId column = 0;
};

// The two lists of FT.HYBRID, as indexes.
inline constexpr std::size_t kTextList = 0;
inline constexpr std::size_t kVectorList = 1;

// Computes the combined score of FT.HYBRID.
struct Fuse {
    struct List {
        double weight;
        std::size_t window = 20;  // later ranks do not count
        ColumnId operand = 0;     // a score or a distance
        ColumnId rank = 0;
        ColumnId score = 0;  // written
    };

    std::array<List, 2> lists{{{.weight = 0.3}, {.weight = 0.7}}};
    bool is_linear = false;
    double constant = 60;  // of reciprocal rank fusion
    Metric metric = Metric::l2;
    ColumnId column = 0;
    ColumnId is_listed = 0;  // written, for a Filter
};

using Operation = std::variant<Load, Apply, Filter, Sort, Limit, Group, Rank, Fuse>;

// The matches of FT.HYBRID are the documents of two pages.
struct Hybrid {
    std::array<SearchRequest, 2> lists;
    std::array<std::string, 2> aliases;  // of their scores, or empty
    std::string combined_alias;
    Fuse fuse;  // without columns
    bool is_sorted = true;
};

struct CursorOptions {
    std::size_t page_rows = 1000;
    std::int64_t idle_ms = kMaxCursorIdleMs;
};

struct Plan {
    std::size_t bytes = 0;  // that it has allocated
    QueryOptions options;
    Query query;
    std::shared_ptr<const Hybrid> hybrid;  // `query` is then that of its text list
    bool has_scores = false;
    bool has_matched_terms = false;
    std::optional<CursorOptions> cursor;

    std::size_t column_count = 0;
    std::vector<Operation> operations;
    std::vector<Property> outputs;
    std::optional<ColumnId> document;  // LOAD *: its fields follow the outputs
};

// Invariants 1 and 3, before the plan is split for a cluster. O(size of the plan)
[[nodiscard]] bool has_valid_columns(const Plan& plan);

// The arguments of FT.AGGREGATE from the query on.
Result<Plan> parse_aggregate(Args& args, const Definition& definition, int default_dialect);

}  // namespace keel::search::aggregation
