// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/parsing/explain.h"

#include <fmt/core.h>

#include <cmath>

#include "datatypes/search/geometry/shape.h"
#include "protocol/base/number.h"

namespace keel::search {
namespace {

std::string describe_pattern(const Pattern& pattern) {
    switch (pattern.kind) {
        case Pattern::Kind::exact: break;
        case Pattern::Kind::prefix: return "PREFIX{" + pattern.text + "*}";
        case Pattern::Kind::suffix: return "SUFFIX{*" + pattern.text + "}";
        case Pattern::Kind::infix: return "INFIX{*" + pattern.text + "*}";
        case Pattern::Kind::wildcard: return "WILDCARD{" + pattern.text + "}";
        case Pattern::Kind::fuzzy: return "FUZZY{" + pattern.text + "}";
    }
    return pattern.text.empty() ? "\"\"" : pattern.text;
}

// The parser has replaced an exclusive bound with the next double, which has more digits than its neighbor.
std::pair<double, Bytes> describe_bound(double bound, double outwards) {
    const double neighbor = std::nextafter(bound, outwards);
    if (double_text(neighbor).size() + 3 < double_text(bound).size()) return {neighbor, "<"};
    return {bound, "<="};
}

std::string describe_range(NumericRange range, Bytes field) {
    const auto [min, above] = describe_bound(range.min, -HUGE_VAL);
    const auto [max, below] = describe_bound(range.max, HUGE_VAL);
    return fmt::format("NUMERIC {{{:f} {} @{} {} {:f}}}", min, above, field, below, max);
}

std::string describe_attributes(const QueryNode& node) {
    std::string text;
    if (node.weight != 1) text += fmt::format(" $weight: {};", node.weight);
    if (!node.is_phrase && node.slop) text += fmt::format(" $slop: {};", *node.slop);
    if (!node.is_phrase && node.is_in_order) text += " $inorder: true;";
    return text.empty() ? text : " => {" + text + " }";
}

std::string describe_vector(const VectorClause& clause, const Definition& definition) {
    std::string text = "@" + definition.fields[clause.field].name;
    if (clause.ef_runtime != 0) text += fmt::format(", EF_RUNTIME = {}", clause.ef_runtime);
    if (!clause.alias.empty()) text += fmt::format(", yields distance as `{}`", clause.alias);
    return text;
}

class QueryPrinter {
  public:
    QueryPrinter(const Definition& definition, Language language, std::string& out)
        : definition_(definition), language_(language), out_(out) {}

    Steps print(const QueryNode& node, std::size_t depth) {
        if (out_.size() > kMaxQueryTextBytes) co_return;
        const std::string scope = describe_scope(node);
        const bool is_block = !node.children.empty() || node.kind == Kind::tags || is_expanded(node);
        if (add_line(depth, scope + describe(node) + (is_block ? " {" : describe_attributes(node))))
            co_await kEndOfStep;
        if (!is_block) co_return;
        for (const QueryNode& child : node.children) KEEL_AWAIT(print(child, depth + 1));
        for (const Pattern& pattern : node.patterns) {
            if (add_line(depth + 1, scope + describe_pattern(pattern))) co_await kEndOfStep;
        }
        if (is_expanded(node)) add_stem(node.patterns.front().text, scope, depth + 1);
        if (add_line(depth, "}" + describe_attributes(node))) co_await kEndOfStep;
    }

  private:
    using Kind = QueryNode::Kind;

    static bool is_expanded(const QueryNode& node) { return node.kind == Kind::word && !node.is_verbatim; }

    // Returns true if the step should end.
    bool add_line(std::size_t depth, Bytes text) {
        out_.append(2 * depth, ' ').append(text) += '\n';
        return meter_.add(text.size());
    }

    void add_stem(Bytes word, Bytes scope, std::size_t depth) {
        const Bytes stem = stem_of(word, language_);
        add_line(depth, fmt::format("{}+{}(expanded)", scope, stem));
        if (stem != word) add_line(depth, fmt::format("{}{}(expanded)", scope, stem));
    }

    [[nodiscard]] std::string describe_scope(const QueryNode& node) const {
        if (node.text_fields == nullptr) return {};
        std::string text;
        for (const FieldId id : *node.text_fields) text.append(text.empty() ? "@" : "|") += definition_.fields[id].name;
        return text + ':';
    }

    [[nodiscard]] std::string describe(const QueryNode& node) const {
        const std::string& field = definition_.fields[node.field].name;
        switch (node.kind) {
            case Kind::nothing: break;
            case Kind::all: return "<WILDCARD>";
            case Kind::intersection: return node.is_phrase ? "EXACT" : "INTERSECT";
            case Kind::alternatives: return "UNION";
            case Kind::negation: return "NOT";
            case Kind::optional: return "OPTIONAL";
            case Kind::word: return is_expanded(node) ? "UNION" : describe_pattern(node.patterns.front());
            case Kind::tags: return "TAG:@" + field;
            case Kind::range: return describe_range(node.range, field);
            case Kind::circle:
                return fmt::format("GEO {}:{{{:f},{:f} --> {:f} m}}", field, node.circle.longitude,
                                   node.circle.latitude, node.circle.radius_m);
            case Kind::missing: return "ISMISSING{" + field + "}";
            case Kind::vector_range:
                return fmt::format("VECTOR {{within {} in {}}}", node.vector->radius,
                                   describe_vector(*node.vector, definition_));
            case Kind::shape:
                return fmt::format("GEOSHAPE {{@{} {} {}}}", field,
                                   kRelationNames[static_cast<int>(node.shape->relation)],
                                   node.shape->shape.is_point() ? "POINT" : "POLYGON");
        }
        return "<empty>";
    }

    const Definition& definition_;
    const Language language_;
    std::string& out_;
    StepMeter meter_;
};

}  // namespace

Steps explain_query(const Query& query, const Definition& definition, Language language, std::string& out) {
    QueryPrinter printer{definition, language, out};
    if (query.nearest) out += "VECTOR {\n";
    KEEL_AWAIT(printer.print(query.root, query.nearest ? 1 : 0));
    if (!query.nearest) co_return;
    out += fmt::format("}} => {{K={} nearest vectors in {}}}\n", query.nearest->count,
                       describe_vector(*query.nearest, definition));
}

}  // namespace keel::search
