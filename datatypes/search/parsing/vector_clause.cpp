// SPDX-License-Identifier: BSD-3-Clause
//
// A query vector has the size of its field's vectors, and finite elements.
#include "datatypes/search/parsing/vector_clause.h"

#include <fmt/core.h>

#include <limits>

#include "datatypes/search/parsing/option_values.h"

namespace keel::search::syntax {
namespace {

// Infinities and NaNs have all bits of the exponent set.
template <typename Bits>
bool has_full_exponent(Bytes blob, Bits exponent) {
    Bits found = 0;
    for (std::size_t i = 0; i < blob.size() / sizeof(Bits); ++i) {
        found |= static_cast<Bits>((load_le<Bits>(blob.data() + i * sizeof(Bits)) & exponent) == exponent);
    }
    return found != 0;
}

bool is_finite_vector(Bytes blob, ElementType type) {
    switch (type) {
        case ElementType::float64: return !has_full_exponent<std::uint64_t>(blob, 0x7FF0'0000'0000'0000);
        case ElementType::float32: return !has_full_exponent<std::uint32_t>(blob, 0x7F80'0000);
        case ElementType::bfloat16: return !has_full_exponent<std::uint16_t>(blob, 0x7F80);
        case ElementType::float16: return !has_full_exponent<std::uint16_t>(blob, 0x7C00);
        default: return true;
    }
}

Result<Bytes> read_query_vector(QueryScanner& in, const VectorOptions& options) {
    in.skip_blanks();
    KEEL_TRY(const Bytes blob, in.read_parameter());
    if (blob.size() != options.blob_bytes()) {
        return Error{
            fmt::format("Error parsing vector similarity query: query vector blob size ({}) does not match index's "
                        "expected size ({}).",
                        blob.size(), options.blob_bytes())};
    }
    if (!is_finite_vector(blob, options.type))
        return Error{"Error parsing vector similarity query: query vector is not finite"};
    return blob;
}

Result<FieldId> read_vector_field(QueryScanner& in, const Definition& definition) {
    KEEL_TRY(in.expect("@"));
    const std::size_t start = in.offset() - 1;
    const auto field = definition.find_field(unescaped(in.read_word()));
    if (!field) return in.error_at(start, "Unknown field");
    if (definition.fields[*field].type != FieldType::vector) return in.error_at(start, "Expected a VECTOR field");
    return *field;
}

// Hints for Redis' algorithms, here and below, are only validated.
Status set_shared_option(VectorClause& clause, Bytes name, Bytes value) {
    if (is_one_of(name, {"AS", "YIELD_DISTANCE_AS"})) {
        if (value.empty() || !clause.alias.empty()) return bad_value(name, "A distance needs exactly one name");
        clause.alias = value;
    } else if (is_one_of(name, {"EF_RUNTIME", "SEARCH_WINDOW_SIZE"})) {
        KEEL_TRY(clause.ef_runtime, to_count(name, value, 1, kMaxEfRuntime));
    } else if (equal_nocase(name, "SEARCH_BUFFER_CAPACITY")) {
        KEEL_TRY(to_count(name, value, 1));
    } else if (equal_nocase(name, "USE_SEARCH_HISTORY")) {
        if (!is_one_of(value, {"ON", "OFF", "AUTO"})) return bad_value(name, "Use ON, OFF or AUTO");
    } else {
        return Error{fmt::format("Error parsing vector similarity parameters: Invalid option `{}`", excerpt(name))};
    }
    return {};
}

Status set_nearest_option(VectorClause& clause, Bytes name, Bytes value) {
    if (equal_nocase(name, "HYBRID_POLICY")) {
        if (!is_one_of(value, {"ADHOC_BF", "BATCHES"})) return bad_value(name, "Use ADHOC_BF or BATCHES");
        clause.is_exact = equal_nocase(value, "ADHOC_BF");
    } else if (equal_nocase(name, "BATCH_SIZE")) {
        KEEL_TRY(to_count(name, value, 1));
    } else if (equal_nocase(name, "SHARD_K_RATIO")) {
        KEEL_TRY(to_real(name, value, 0, 1));
    } else {
        return set_shared_option(clause, name, value);
    }
    return {};
}

void collect_aliases(const QueryNode& node, std::vector<Bytes>& aliases) {
    if (node.vector && !node.vector->alias.empty()) aliases.emplace_back(node.vector->alias);
    for (const QueryNode& child : node.children) collect_aliases(child, aliases);
}

}  // namespace

Result<VectorClause> read_nearest(QueryScanner& in, const Definition& definition) {
    in.skip_blanks();
    KEEL_TRY(in.require_dialect_2("a vector query"));
    if (!in.accept_keyword("KNN")) return in.syntax_error();
    VectorClause clause;
    KEEL_TRY(const Bytes count, in.read_value());
    KEEL_TRY(clause.count, to_count("KNN", count, 0, kMaxResults));
    KEEL_TRY(clause.field, read_vector_field(in, definition));
    const Field& field = definition.fields[clause.field];
    KEEL_TRY(clause.blob, read_query_vector(in, field.vector));
    const auto set_option = [&clause](Bytes name, Bytes value) { return set_nearest_option(clause, name, value); };
    while (!in.accept("]")) {
        const Bytes name = in.read_word();
        if (name.empty()) return in.syntax_error();
        KEEL_TRY(const Bytes value, in.read_value());
        KEEL_TRY(set_option(name, value));
    }
    KEEL_TRY(in.read_attributes(set_option));
    if (clause.alias.empty()) clause.alias = "__" + field.name + "_score";
    return clause;
}

Result<VectorClause> read_vector_range(QueryScanner& in, const Definition& definition, FieldId field) {
    VectorClause clause;
    clause.field = field;
    KEEL_TRY(const Bytes radius, in.read_value());
    KEEL_TRY(clause.radius, to_real("VECTOR_RANGE", radius, 0, std::numeric_limits<double>::infinity()));
    KEEL_TRY(clause.blob, read_query_vector(in, definition.fields[field].vector));
    KEEL_TRY(in.expect("]"));
    return clause;
}

Status set_range_option(VectorClause& clause, Bytes name, Bytes value) {
    if (equal_nocase(name, "EPSILON")) return assign(clause.epsilon, to_epsilon(value));
    return set_shared_option(clause, name, value);
}

std::vector<Bytes> distance_aliases(const Query& query) {
    std::vector<Bytes> aliases;
    if (query.nearest) aliases.emplace_back(query.nearest->alias);
    collect_aliases(query.root, aliases);
    return aliases;
}

Status check_distance_aliases(const Query& query, const Definition& definition) {
    std::vector<Bytes> aliases = distance_aliases(query);
    for (const Bytes alias : aliases) {
        if (definition.find_field(alias))
            return Error{fmt::format("Property `{}` already exists in schema", excerpt(alias))};
    }
    std::ranges::sort(aliases);
    const auto repeated = std::ranges::adjacent_find(aliases);
    if (repeated == aliases.end()) return {};
    return Error{fmt::format("Property `{}` specified more than once", excerpt(*repeated))};
}

}  // namespace keel::search::syntax
