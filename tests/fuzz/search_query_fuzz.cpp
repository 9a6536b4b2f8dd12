// SPDX-License-Identifier: BSD-3-Clause
//
// The arguments of FT.SEARCH from the query on, one per line. An accepted query must keep the invariants of query.h.
// The input also serves as a document's text, and as the arguments of FT.HYBRID.
#include <cstdint>

#include "datatypes/search/aggregation/hybrid.h"
#include "datatypes/search/geometry/shape.h"
#include "datatypes/search/parsing/explain.h"
#include "datatypes/search/parsing/request.h"
#include "datatypes/search/text/tokenizer.h"
#include "tests/datatypes/search/parsing/sample_schema.h"

namespace keel::search {
namespace {

void check_field(FieldId id, FieldType type) {
    const Field& field = sample_schema().fields.at(id);
    KEEL_CHECK(field.type == type && field.is_indexed);
}

void check_vector(const VectorClause& clause) {
    check_field(clause.field, FieldType::vector);
    KEEL_CHECK(clause.blob.size() == sample_schema().fields[clause.field].vector.blob_bytes());
}

void check_shape(const QueryNode& node, Bytes wkt) {
    check_field(node.field, FieldType::geoshape);
    if (const Result<Shape> stored = parse_shape(wkt, node.shape->shape.is_spherical))
        static_cast<void>(has_relation(*stored, node.shape->relation, node.shape->shape));
}

void check_node(const QueryNode& node, Bytes term) {
    using Kind = QueryNode::Kind;
    switch (node.kind) {
        case Kind::intersection:
        case Kind::alternatives: KEEL_CHECK(!node.children.empty()); break;
        case Kind::negation:
        case Kind::optional: KEEL_CHECK(node.children.size() == 1); break;
        case Kind::word: KEEL_CHECK(node.patterns.size() == 1); break;
        case Kind::tags: check_field(node.field, FieldType::tag); break;
        case Kind::range: check_field(node.field, FieldType::numeric); break;
        case Kind::circle: check_field(node.field, FieldType::geo); break;
        case Kind::missing: KEEL_CHECK(sample_schema().fields.at(node.field).indexes_missing); break;
        case Kind::vector_range: check_vector(*node.vector); break;
        case Kind::shape: check_shape(node, term); break;
        default: break;
    }
    KEEL_CHECK(node.range.min <= node.range.max);
    if (node.text_fields) {
        for (const FieldId id : *node.text_fields) check_field(id, FieldType::text);
    }
    for (const Pattern& pattern : node.patterns) {
        KEEL_CHECK(!pattern.matches(term) || term.starts_with(pattern.fixed_prefix()));
    }
    for (const QueryNode& child : node.children) check_node(child, term);
}

void check_request(Bytes input, int dialect) {
    const auto arguments = split_arguments(input, '\n');
    Args hybrid{arguments, 0};
    if (const auto plan = aggregation::parse_hybrid(hybrid, sample_schema(), dialect)) {
        for (const SearchRequest& list : plan->hybrid->lists) check_node(list.query.root, arguments.back());
    }
    Args args{arguments, 0};
    const auto request = parse_search(args, sample_schema(), dialect);
    if (!request) return;
    check_node(request->query.root, arguments.back());
    if (request->query.nearest) check_vector(*request->query.nearest);
    std::string explanation;
    explain_query(request->query, sample_schema(), Language::english, explanation).finish();
    for (Tokenizer tokenizer{input}; tokenizer.next();) {
        KEEL_CHECK(!stem_of(tokenizer.word(), request->options.language.value_or(Language::english)).empty());
    }
}

}  // namespace
}  // namespace keel::search

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    for (const int dialect : {1, 2}) keel::search::check_request({reinterpret_cast<const char*>(data), size}, dialect);
    return 0;
}
