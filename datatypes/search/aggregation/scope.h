// SPDX-License-Identifier: BSD-3-Clause
//
// Scope: the properties that clauses can name, while a plan is built. Each GROUPBY begins a new scope.
//
// In the first scope, rows are documents: naming a field of the schema loads it, and adds it to the reply.
#pragma once

#include "datatypes/search/aggregation/plan.h"

namespace keel::search::aggregation {

[[nodiscard]] inline Bytes without_at_sign(Bytes name) { return name.substr(name.starts_with('@') ? 1 : 0); }

class Scope {
  public:
    // `definition` is null if the rows are groups.
    Scope(Plan& plan, const Definition* definition) : plan_(&plan), definition_(definition) {}

    [[nodiscard]] bool has_documents() const { return definition_ != nullptr; }
    [[nodiscard]] bool contains(Bytes name) const { return positions_.contains(name); }

    // These add a property, or replace the one of that name.
    ColumnId define(Bytes name);
    void define_input(Bytes name, Input input);
    void define_loaded(Bytes name, Bytes source);
    // Like a field, it becomes a property when a clause names it.
    void offer(Bytes name, ColumnId column) { computed_.insert_or_assign(std::string{name}, column); }
    void load_whole_documents() { loads_all_ = true; }

    // These append a Load to the plan if the values are not there yet.
    Result<ColumnId> use(Bytes name, Input::Form form = Input::Form::first);
    // Names, each optionally followed by ASC or DESC.
    Result<std::vector<SortKey>> use_sort_keys(std::span<const Bytes> arguments);
    std::vector<Property> use_all(Input::Form form);
    void use_as_outputs();

  private:
    void bind(Bytes name, ColumnId column);
    ColumnId load_if_input(ColumnId column, Input::Form form);
    ColumnId load(Input input);

    Plan* plan_;
    const Definition* definition_;
    std::vector<Property> properties_;
    std::map<std::string, std::size_t, std::less<>> positions_;  // in properties_
    std::map<ColumnId, Input> inputs_;
    std::map<std::pair<ColumnId, Input::Form>, ColumnId> loaded_;
    std::map<std::string, ColumnId, std::less<>> computed_;  // the score and the distances
    bool loads_all_ = false;
};

}  // namespace keel::search::aggregation
