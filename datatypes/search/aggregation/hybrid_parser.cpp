// SPDX-License-Identifier: BSD-3-Clause
//
// The arguments of FT.HYBRID: SEARCH, VSIM, COMBINE, and then the clauses and options of FT.AGGREGATE.
#include <fmt/core.h>

#include "datatypes/search/aggregation/hybrid.h"
#include "datatypes/search/parsing/option_values.h"
#include "datatypes/search/parsing/vector_clause.h"
#include "protocol/base/number.h"

namespace keel::search::aggregation {

namespace {

constexpr std::size_t kDefaultHybridRows = 10;

// As in Redis, tags only filter the text list.
void drop_tag_scores(QueryNode& node) {
    if (node.kind == QueryNode::Kind::tags) node.weight = 0;
    for (QueryNode& child : node.children) drop_tag_scores(child);
}

// LOAD comes first and LIMIT last, wherever they are written.
void order_hybrid_clauses(std::vector<Clause>& clauses, bool has_cursor) {
    std::stable_partition(clauses.begin(), clauses.end(), is_load);
    const auto limits = std::stable_partition(clauses.begin(), clauses.end(),
                                              [](const Clause& one) { return one.kind != Clause::Kind::limit; });
    if (limits == clauses.end() && !has_cursor)
        clauses.push_back({.kind = Clause::Kind::limit, .limit = {.count = kDefaultHybridRows}});
}

class HybridParser {
  public:
    HybridParser(Args& args, const Definition& definition, Plan& plan)
        : args_(args), definition_(definition), plan_(plan) {}

    Status parse() {
        plan_.hybrid = hybrid_;
        plan_.has_scores = true;
        KEEL_TRY(read_search());
        KEEL_TRY(read_vsim());
        KEEL_TRY(read_combine());
        KEEL_TRY(Clauses clauses, split_clauses(args_, plan_));
        hybrid_->is_sorted = !clauses.has_nosort;
        order_hybrid_clauses(clauses.list, plan_.cursor.has_value());
        KEEL_TRY(make_text_list());
        KEEL_TRY(bind_vector());
        KEEL_TRY(make_vector_list());
        return plan_clauses(clauses, definition_, plan_);
    }

  private:
    // It consumes nothing if the option is unknown.
    using OptionReader = Status (HybridParser::*)(Args&);

    // Stops at the first unknown one.
    Status read_options(Args& args, OptionReader read) {
        for (std::size_t left = 0; args.more() && args.left() != left;) {
            left = args.left();
            KEEL_TRY((this->*read)(args));
        }
        return {};
    }

    Status read_counted_options(Bytes keyword, OptionReader read) {
        KEEL_TRY(const std::span<const Bytes> words, take_counted(args_, keyword));
        Args options{words, 0};
        KEEL_TRY(read_options(options, read));
        if (options.more()) return bad_arguments(keyword, fmt::format("unexpected `{}`", abridge(options.peek())));
        return {};
    }

    Status accept_alias(Args& args, std::string& alias) {
        if (!args.accept("YIELD_SCORE_AS")) return {};
        KEEL_TRY(const Bytes name, syntax::read_text(args));
        if (name.empty() || name == "__key" || !alias.empty() || definition_.find_field(name) ||
            std::ranges::count(hybrid_->aliases, name) != 0)
            return bad_arguments("YIELD_SCORE_AS", "a score needs one name that no field or other score has");
        alias = name;
        return {};
    }

    // ---- SEARCH

    Status read_search() {
        if (!args_.accept_with_value("SEARCH")) return bad_arguments("FT.HYBRID", "expected SEARCH and a query");
        text_ = args_.next<Bytes>();
        return read_options(args_, &HybridParser::read_search_option);
    }

    Status read_search_option(Args& args) {
        if (!equal_nocase(args.peek(), "SCORER")) return accept_alias(args, hybrid_->aliases[kTextList]);
        KEEL_TRY(parse_query_option(args, plan_.options));
        return {};
    }

    Result<Query> parse_without_distances(Bytes keyword, Bytes text) const {
        KEEL_TRY(Query query, parse_query(text, definition_, plan_.options));
        if (!syntax::distance_aliases(query).empty()) return bad_arguments(keyword, "only VSIM can rank by a vector");
        return query;
    }

    Status make_text_list() {
        KEEL_TRY(plan_.query, parse_without_distances("SEARCH", text_));
        drop_tag_scores(plan_.query.root);
        SearchRequest& request = hybrid_->lists[kTextList];
        request.options = plan_.options;
        request.query = plan_.query;
        request.limit = hybrid_->fuse.lists[kTextList].window;
        request.has_scores = true;
        return {};
    }

    // ---- VSIM

    Status read_vsim() {
        if (args_.left() < 3 || !args_.accept("VSIM"))
            return bad_arguments("FT.HYBRID", "expected VSIM, a field and a vector");
        const auto name = args_.next<Bytes>();
        const std::optional<FieldId> field = definition_.find_field(without_at_sign(name));
        if (!field || definition_.fields[*field].type != FieldType::vector)
            return bad_arguments("VSIM", fmt::format("`{}` is not a VECTOR field", abridge(name)));
        clause_.field = *field;
        vector_ = args_.next<Bytes>();
        if (args_.accept("KNN")) {
            KEEL_TRY(read_counted_options("KNN", &HybridParser::read_knn_option));
        } else if (args_.accept("RANGE")) {
            KEEL_TRY(read_counted_options("RANGE", &HybridParser::read_range_option));
            if (!radius_) return bad_arguments("RANGE", "expected RADIUS");
        }
        return read_options(args_, &HybridParser::read_vsim_option);
    }

    // SHARD_K_RATIO and BATCH_SIZE are only validated, as in a KNN query.
    Status read_knn_option(Args& args) {
        if (args.accept("K")) return syntax::assign(count_, syntax::read_count(args, 1, kMaxResults));
        if (args.accept("EF_RUNTIME"))
            return syntax::assign(clause_.ef_runtime, syntax::read_count(args, 1, syntax::kMaxEfRuntime));
        if (!args.accept("SHARD_K_RATIO")) return accept_alias(args, hybrid_->aliases[kVectorList]);
        KEEL_TRY(syntax::read_real(args, 0, 1));
        return {};
    }

    Status read_range_option(Args& args) {
        if (args.accept("RADIUS"))
            return syntax::assign(radius_, syntax::read_real(args, 0, std::numeric_limits<double>::infinity()));
        if (args.accept_with_value("EPSILON"))
            return syntax::assign(clause_.epsilon, syntax::to_epsilon(args.next<Bytes>()));
        return accept_alias(args, hybrid_->aliases[kVectorList]);
    }

    Status read_vsim_option(Args& args) {
        if (filter_) {
            KEEL_TRY(read_filter_option(args));
        } else if (args.accept_with_value("FILTER")) {
            return parse_unsigned(args.peek()) ? read_counted_options("FILTER", &HybridParser::read_filter_option)
                                               : read_filter_option(args);
        }
        return accept_alias(args, hybrid_->aliases[kVectorList]);
    }

    Status read_filter_option(Args& args) {
        if (!filter_) {
            filter_ = args.next<Bytes>();
        } else if (args.accept("POLICY")) {
            clause_.is_exact = args.accept("ADHOC") || args.accept("ADHOC_BF");
            if (!clause_.is_exact && !args.accept("BATCHES"))
                return bad_arguments("POLICY", "expected ADHOC or BATCHES");
        } else if (args.accept("BATCH_SIZE")) {
            KEEL_TRY(syntax::read_count(args, 1));
        }
        return {};
    }

    // The first clients sent the vector itself, which can also begin with `$`.
    Status bind_vector() {
        const VectorOptions& options = definition_.fields[clause_.field].vector;
        const auto& parameters = plan_.options.parameters;
        const auto found = vector_.starts_with('$') ? parameters.find(vector_.substr(1)) : parameters.end();
        clause_.blob = found != parameters.end() ? found->second : vector_;
        if (clause_.blob.size() != options.blob_bytes())
            return bad_arguments("VSIM",
                                 fmt::format("expected a parameter with a vector of {} bytes", options.blob_bytes()));
        clause_.alias = kHybridDistance;
        hybrid_->fuse.metric = options.metric;
        return {};
    }

    Status make_vector_list() {
        SearchRequest& request = hybrid_->lists[kVectorList];
        KEEL_TRY(request.query, parse_without_distances("FILTER", filter_.value_or("*")));
        request.options = plan_.options;
        request.sort_by = clause_.alias;
        request.limit = std::min(hybrid_->fuse.lists[kTextList].window, radius_ ? kAllRows : count_);
        hybrid_->fuse.lists[kVectorList].window = request.limit;
        if (!radius_) {
            clause_.count = request.limit;
            request.query.nearest = std::move(clause_);
            return {};
        }
        clause_.radius = *radius_;
        QueryNode both{.kind = QueryNode::Kind::intersection};
        both.children.push_back(
            {.kind = QueryNode::Kind::vector_range, .vector = std::make_shared<VectorClause>(std::move(clause_))});
        both.children.push_back(std::move(request.query.root));
        request.query.root = std::move(both);
        return {};
    }

    // ---- COMBINE

    Status read_combine() {
        if (!args_.accept("COMBINE")) return {};
        hybrid_->fuse.is_linear = args_.accept("LINEAR");
        if (!hybrid_->fuse.is_linear && !args_.accept("RRF")) return bad_arguments("COMBINE", "expected RRF or LINEAR");
        if (parse_unsigned(args_.peek())) {
            KEEL_TRY(read_counted_options("COMBINE", &HybridParser::read_combine_option));
        }
        return accept_alias(args_, hybrid_->combined_alias);
    }

    Status read_combine_option(Args& args) {
        Fuse& fuse = hybrid_->fuse;
        const auto read_factor = [&args](double& factor) {
            return syntax::assign(factor, syntax::read_real(args, 0, syntax::kMaxWeight));
        };
        if (args.accept("WINDOW"))
            return syntax::assign(fuse.lists[kTextList].window, syntax::read_count(args, 1, kMaxResults));
        if (!fuse.is_linear && args.accept("CONSTANT")) return read_factor(fuse.constant);
        if (fuse.is_linear && args.accept("ALPHA")) return read_factor(fuse.lists[kTextList].weight);
        if (fuse.is_linear && args.accept("BETA")) return read_factor(fuse.lists[kVectorList].weight);
        return accept_alias(args, hybrid_->combined_alias);
    }

    Args& args_;
    const Definition& definition_;
    Plan& plan_;
    const std::shared_ptr<Hybrid> hybrid_ = std::make_shared<Hybrid>();
    Bytes text_;
    Bytes vector_;
    std::optional<Bytes> filter_;
    std::optional<double> radius_;
    std::size_t count_ = kDefaultHybridRows;
    VectorClause clause_;
};

}  // namespace

Result<Plan> parse_hybrid(Args& args, const Definition& definition, int default_dialect) {
    return make_plan(std::max(default_dialect, 2), [&](Plan& plan) {
        return HybridParser{args, definition, plan}.parse();
    });
}

}  // namespace keel::search::aggregation
