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
    inputs_.emplace(column, std::move(input));
}

void Scope::define_loaded(Bytes name, Bytes source) {
    if (const auto found = computed_.find(source); found != computed_.end()) return bind(name, found->second);
    if (source == kKeyProperty) return define_input(name, {.kind = Input::Kind::key});
    const auto field = definition_->find_field(source);
    const Input::Kind kind = field ? Input::Kind::field : Input::Kind::path;
    define_input(name, {.kind = kind, .name = std::string{source}, .field = field.value_or(0)});
}

ColumnId Scope::load(Input input) {
    std::vector<Operation>& operations = plan_->operations;
    Load* target = nullptr;
    for (auto at = operations.rbegin(); at != operations.rend() && target == nullptr; ++at) {
        target = std::get_if<Load>(&*at);
        if (!plan_->cursor || std::holds_alternative<Sort>(*at)) break;  // invariant 2 of Plan
    }
    if (target == nullptr) target = &std::get<Load>(operations.emplace_back(Load{}));
    return target->inputs.emplace_back(std::move(input)).column;
}

// Each form of an input has a column of its own.
ColumnId Scope::load_if_input(ColumnId column, Input::Form form) {
    const auto found = inputs_.find(column);
    if (found == inputs_.end()) return column;
    Input input = found->second;
    if (definition_->is_json && (input.kind == Input::Kind::field || input.kind == Input::Kind::path))
        input.form = form;
    const auto [loaded, is_new] = loaded_.try_emplace({column, input.form}, column);
    if (!is_new) return loaded->second;
    if (input.form != Input::Form::first) input.column = loaded->second = plan_->column_count++;
    return load(std::move(input));
}

Result<ColumnId> Scope::use(Bytes name, Input::Form form) {
    if (!contains(name)) {
        if (!has_documents()) return Error{fmt::format("Property `{}` not loaded nor in pipeline", abridge(name))};
        if (name == expression::kMatchedTermsProperty) {
            plan_->has_matched_terms = true;
            return load({.kind = Input::Kind::matched_terms, .column = plan_->column_count++});
        }
        if (!loads_all_ && name != kKeyProperty && !computed_.contains(name) && !definition_->find_field(name)) {
            return Error{fmt::format("Property `{}` not loaded nor in schema", abridge(name))};
        }
        define_loaded(name, name);
    }
    return load_if_input(properties_[positions_.find(name)->second].column, form);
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

std::vector<Property> Scope::use_all(Input::Form form) {
    std::vector<Property> used = properties_;
    for (Property& property : used) property.column = load_if_input(property.column, form);
    return used;
}

void Scope::use_as_outputs() {
    plan_->outputs = use_all(Input::Form::text);
    if (loads_all_) plan_->document = load({.kind = Input::Kind::document, .column = plan_->column_count++});
}

}  // namespace keel::search::aggregation
