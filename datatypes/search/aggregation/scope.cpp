// SPDX-License-Identifier: BSD-3-Clause
//
// Resolves the names of properties to columns.
#include "datatypes/search/aggregation/scope.h"

#include <fmt/core.h>

#include "datatypes/search/aggregation/clauses.h"

namespace keel::search::aggregation {
namespace {

constexpr Bytes kKeyProperty = "__key";

}  // namespace

void Scope::bind(Bytes name, ColumnId column) {
    const auto [found, is_new] = positions_.emplace(name, properties_.size());
    if (is_new) properties_.push_back({.name = std::string{name}});
    properties_[found->second].column = column;
}

ColumnId Scope::define(Bytes name) {
    bind(name, plan_->column_count);
    return plan_->column_count++;
}

void Scope::define_input(Bytes name, Input input) {
    const ColumnId column = define(name);
    if (input.kind == Input::Kind::score || input.kind == Input::Kind::distance) computed_.emplace(name, column);
    input.column = column;
    pending_.emplace(column, std::move(input));
}

void Scope::define_loaded(Bytes name, Bytes source) {
    if (const auto found = computed_.find(source); found != computed_.end()) return bind(name, found->second);
    if (source == kKeyProperty) return define_input(name, {.kind = Input::Kind::key});
    const auto field = definition_->find_field(source);
    const Input::Kind kind = field ? Input::Kind::field : Input::Kind::path;
    define_input(name, {.kind = kind, .name = std::string{source}, .field = field.value_or(0)});
}

void Scope::load_if_pending(ColumnId column) {
    const auto node = pending_.extract(column);
    if (!node) return;
    std::vector<Operation>& operations = plan_->operations;
    if (operations.empty() || !std::holds_alternative<Load>(operations.back())) operations.emplace_back(Load{});
    std::get<Load>(operations.back()).inputs.push_back(std::move(node.mapped()));
}

ColumnId Scope::load_unnamed(Input::Kind kind) {
    const ColumnId column = plan_->column_count++;
    pending_.emplace(column, Input{.kind = kind, .column = column});
    load_if_pending(column);
    return column;
}

Result<ColumnId> Scope::use(Bytes name) {
    if (!contains(name)) {
        if (!has_documents()) return Error{fmt::format("Property `{}` not loaded nor in pipeline", abridge(name))};
        if (name == expression::kMatchedTermsProperty) return load_unnamed(Input::Kind::matched_terms);
        if (!loads_all_ && name != kKeyProperty && !definition_->find_field(name)) {
            return Error{fmt::format("Property `{}` not loaded nor in schema", abridge(name))};
        }
        define_loaded(name, name);
    }
    const ColumnId column = properties_[positions_.find(name)->second].column;
    load_if_pending(column);
    return column;
}

Result<std::vector<SortKey>> Scope::use_sort_keys(std::span<const Bytes> arguments) {
    std::vector<SortKey> keys;
    for (Args args{arguments, 0}; args.more();) {
        KEEL_TRY(const ColumnId column, use(without_at_sign(args.next<Bytes>())));
        keys.push_back({.column = column, .is_descending = !args.accept("ASC") && args.accept("DESC")});
    }
    if (keys.empty() || keys.size() > kMaxSortKeys) {
        return bad_arguments("SORTBY", fmt::format("expected 1 to {} properties", kMaxSortKeys));
    }
    return keys;
}

std::vector<Property> Scope::use_all() {
    for (const Property& property : properties_) load_if_pending(property.column);
    return properties_;
}

void Scope::use_as_outputs() {
    plan_->outputs = use_all();
    if (loads_all_) plan_->document = load_unnamed(Input::Kind::document);
}

}  // namespace keel::search::aggregation
