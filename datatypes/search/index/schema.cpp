// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/schema.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "datatypes/encodings/hash.h"
#include "datatypes/zset/geo.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"

namespace keel::search {

namespace {

std::optional<double> parse_field_number(Bytes text) {
    if (const std::optional<double> number = parse_short_decimal(text)) return number;
    return parse_double(text.substr(std::min(text.find_first_not_of(' '), text.size())));
}

std::optional<double> parse_geohash(Bytes text) {
    const std::size_t separator = text.find_first_of(", ");
    if (separator == Bytes::npos) return std::nullopt;
    const std::optional<double> longitude = parse_field_number(text.substr(0, separator));
    const std::optional<double> latitude = parse_field_number(text.substr(separator + 1));
    if (!longitude || !latitude || !zset::geo::is_position({*longitude, *latitude})) return std::nullopt;
    return zset::geo::encode({*longitude, *latitude});
}

// These return false for an invalid value.

bool add_text_value(const Field& field, Bytes text, FieldValues& values) {
    if (field.type != FieldType::numeric && field.type != FieldType::geo) {
        values.texts.push_back(text);
        return field.type != FieldType::vector || text.size() == field.vector.blob_bytes();
    }
    const std::optional<double> number = field.type == FieldType::geo ? parse_geohash(text) : parse_field_number(text);
    if (number) values.add(field.type == FieldType::geo ? ExactNumber{*number} : ExactNumber::of(text, *number));
    return number.has_value();
}

bool add_json_scalar(const Field& field, json::Node node, FieldValues& values) {
    if (node.kind() == json::Kind::null) return true;
    if (field.type == FieldType::numeric) {
        if (node.is_numeric()) values.add(ExactNumber::of(node));
        return node.is_numeric();
    }
    if (field.type == FieldType::tag && node.kind() == json::Kind::boolean)
        return add_text_value(field, node.boolean() ? "true" : "false", values);
    return node.kind() == json::Kind::string && add_text_value(field, node.string(), values);
}

bool add_json_vector(const VectorOptions& options, json::Node node, FieldValues& values) {
    if (node.kind() != json::Kind::array || node.size() != options.dimension) return false;
    values.numbers.reserve(values.numbers.size() + options.dimension);
    for (const json::Child& child : node) {
        if (!child.value.is_numeric()) return false;
        values.numbers.push_back(round_to(options.type, child.value.number()));
    }
    return true;
}

bool add_json_value(const Field& field, json::Node node, FieldValues& values) {
    if (field.type == FieldType::vector) return add_json_vector(field.vector, node, values);
    if (node.kind() != json::Kind::array) return add_json_scalar(field, node, values);
    bool is_valid = true;
    for (const json::Child& child : node) is_valid = is_valid && add_json_scalar(field, child.value, values);
    return is_valid;
}

Error invalid_value(const Field& field) {
    if (field.type == FieldType::vector)
        return Error{fmt::format("Invalid VECTOR value in field '{}': expected {} finite {} numbers", field.name,
                                 field.vector.dimension, name_of(field.vector.type))};
    return Error{fmt::format("Invalid {} value in field '{}'", name_of(field.type), field.name)};
}

}  // namespace

absl::InlinedVector<VectorView, 1> FieldValues::vectors(const VectorOptions& options) const {
    absl::InlinedVector<VectorView, 1> views;
    for (const Bytes blob : texts) views.push_back({blob.data(), options.type, options.dimension});
    for (std::size_t at = 0; at < numbers.size(); at += options.dimension)
        views.push_back({reinterpret_cast<const char*>(&numbers[at]), ElementType::float64, options.dimension});
    return views;
}

std::size_t FieldValues::bytes() const {
    std::size_t sum = sizeof(double) * numbers.size();
    for (const Bytes text : texts) sum += text.size() + 1;
    return sum;
}

std::uint64_t FieldValues::fingerprint() const {
    if (!numbers.empty()) return hash_bytes({reinterpret_cast<const char*>(numbers.data()), bytes()}) | 1;
    std::uint64_t chain = 0;
    for (const Bytes text : texts) chain = chain_fingerprints(chain, hash_bytes(text));
    return chain;
}

void FieldValues::add(ExactNumber number) {
    numbers.push_back(number.value);
    if (number.rest == 0) return;
    rests.resize(numbers.size());
    rests.back() = number.rest;
}

void FieldValues::clear() {
    rests.clear();
    texts.clear();
    numbers.clear();
    shape.reset();
    is_present = false;
}

void FieldValues::detach() {
    std::string copy;
    copy.reserve(texts.empty() ? 0 : bytes());
    for (const Bytes text : texts) copy += text;
    storage = std::move(copy);
    const char* at = storage.data();
    for (Bytes& text : texts) text = {std::exchange(at, at + text.size()), text.size()};
}

std::uint64_t chain_fingerprints(std::uint64_t a, std::uint64_t b) {
    const std::uint64_t both[] = {a, b};
    return hash_bytes({reinterpret_cast<const char*>(both), sizeof(both)}) | 1;
}

void Record::clear(std::size_t field_count) {
    fields.resize(field_count);
    for (FieldValues& values : fields) values.clear();
    is_live = false;
    valid_until = kNoDeadline;
}

Schema::Schema(Definition definition)
    : definition_(std::move(definition)),
      language_path_(definition_.language_field, definition_.is_json),
      score_path_(definition_.score_field, definition_.is_json),
      payload_path_(definition_.payload_field, definition_.is_json) {
    for (const Field& field : definition_.fields) {
        if (field.type == FieldType::text && field.is_indexed)
            text_fields_.push_back(static_cast<FieldId>(paths_.size()));
        paths_.emplace_back(field.identifier, definition_.is_json);
    }
    if (definition_.filter.empty()) return;
    auto filter = DocumentFilter::parse(definition_.filter);
    KEEL_CHECK(filter.has_value());  // invariant 2 of Definition
    filter_ = *std::move(filter);
    for (const std::string& name : filter_->property_names()) filter_paths_.push_back(path_of(name));
}

FieldPath Schema::path_of(Bytes name) const {
    const std::optional<FieldId> field = definition_.find_field(name);
    return field ? paths_[*field] : FieldPath{name, definition_.is_json && name.starts_with('$')};
}

// Redis lets FT.ALTER reach 32 TEXT fields, or 128 with MAXTEXTFIELDS.
unsigned Schema::text_field_bits() const {
    constexpr std::size_t kUsualFields = 32;
    constexpr std::size_t kManyFields = 128;
    const bool has_many = definition_.has_many_text_fields || text_fields_.size() > kUsualFields;
    const std::size_t room = std::max(text_fields_.size(), has_many ? kManyFields : kUsualFields);
    return static_cast<unsigned>(std::countr_zero(std::bit_ceil(room)));
}

Language Schema::language_of(const Document& document) const {
    if (definition_.language_field.empty()) return definition_.language;
    std::string scratch;
    return find_language(document.text(language_path_, scratch).value_or("")).value_or(definition_.language);
}

std::optional<Bytes> Schema::payload_of(const Document& document, std::string& scratch) const {
    return definition_.payload_field.empty() ? std::nullopt : document.text(payload_path_, scratch);
}

bool Schema::passes_filter(Bytes key, const Document& document) const {
    std::vector<DocumentFilter::Property> properties(filter_paths_.size());
    std::string scratch;
    std::size_t copied_bytes = 0;
    for (std::size_t i = 0; i < properties.size(); ++i) {
        const Bytes name = filter_->property_names()[i];
        const std::optional<Bytes> text = name == "__key" ? key : document.text(filter_paths_[i], scratch);
        if (!text) continue;
        if (!document.allows_filter_copy(copied_bytes += text->size())) return false;
        properties[i] = std::string{*text};
        const std::optional<FieldId> field = definition_.find_field(name);
        if (!field || definition_.fields[*field].type != FieldType::numeric) continue;
        if (const std::optional<double> number = parse_field_number(*text))
            properties[i] = ExactNumber::of(*text, *number);
    }
    return filter_->accepts(properties);
}

Status Schema::extract(FieldId id, const Document& document, FieldValues& values) const {
    const Field& field = definition_.fields[id];
    if (!document.is_json()) {
        const std::optional<Bytes> text = document.text(paths_[id], values.storage);
        values.is_present = text.has_value();
        return !text || add_text_value(field, *text, values) ? Status{} : invalid_value(field);
    }
    json::Matches matches{json::Matches::Locations::omitted};
    KEEL_TRY(document.select(paths_[id], matches));
    for (const json::Match& match : matches) {
        if (match.node.kind() == json::Kind::null) continue;
        values.is_present = true;
        if (!add_json_value(field, match.node, values)) return invalid_value(field);
    }
    return {};
}

Status Schema::check_limits(const Record& record) const {
    constexpr std::size_t kMaxSize = INT32_MAX;
    std::size_t max_positions = 0;
    for (FieldId id = 0; id < record.fields.size(); ++id) {
        const Field& field = definition_.fields[id];
        const FieldValues& values = record.fields[id];
        if (field.type == FieldType::vector &&
            !std::ranges::all_of(values.vectors(field.vector), &VectorView::is_finite))
            return invalid_value(field);
        if (field.type == FieldType::text)
            max_positions += values.bytes() / 2 + (kTextValueGap + 1) * values.texts.size();
        if (values.bytes() > kMaxSize / 2 || max_positions > kMaxSize >> text_field_bits())
            return Error{fmt::format("The value of field '{}' is too long", field.name)};
    }
    return {};
}

Status Schema::extract(Bytes key, const Document& document, Record& record) const {
    if (!selects(key, document)) return {};
    for (FieldId id = 0; id < paths_.size(); ++id) {
        const Field& field = definition_.fields[id];
        if (field.is_indexed || field.is_sortable) {
            KEEL_TRY(extract(id, document, record.fields[id]));
        }
    }
    KEEL_TRY(check_limits(record));
    record.language = language_of(document);
    record.score = static_cast<float>(definition_.score);
    if (!definition_.score_field.empty()) {
        std::string scratch;
        const std::optional<double> score = parse_field_number(document.text(score_path_, scratch).value_or(""));
        if (score && std::isfinite(static_cast<float>(*score))) record.score = static_cast<float>(*score);
    }
    record.is_live = true;
    return {};
}

}  // namespace keel::search
