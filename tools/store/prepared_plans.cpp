// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/prepared_plans.h"

#include <algorithm>

#include "tools/store/statement.h"

namespace keel::connector {

Status PreparedPlans::open(const StoreConfig& store, bool is_hash) {
    KEEL_TRY(const SqlCommand* const load, store.load.place.locate(command(layout_.sql)));
    load_ = *load;
    std::string remove = store.remove.sql;
    if (layout_.table) {
        remove = fmt::format("DELETE FROM {} WHERE {}", layout_.table->name, layout_.table_condition);
    } else {
        KEEL_TRY(store.save.place.locate(open_statements(store, is_hash)));
        if (Statement{remove}.parameters() != SaveForm::Names{"$key"})
            return store.remove.place.error("$key is the only parameter of a delete statement");
    }
    KEEL_TRY(removal_.update.command, store.remove.place.locate(command(remove)));
    removal_.create = removal_.update;
    return {};
}

Status PreparedPlans::open_statements(const StoreConfig& store, bool is_hash) {
    const SaveForm::Names names = Statement{store.save.sql}.parameters();
    if (!is_hash && (names.size() != 2 || std::ranges::count(names, "$value") == 0))
        return Error{"a string is saved with the parameters $key and $value; for fields, set 'type hash' in keel.conf"};
    KEEL_TRY(command(store.save.sql));
    const LoadForm load{store.load.sql};
    may_lock_ = !load.table.empty();
    const auto columns_of = [this](const std::string& table, std::size_t count) {
        return session_.inserted_columns(table, count);
    };
    save_.sql = store.save.sql;
    save_.form = SaveForm{save_.sql, load, columns_of};
    if (const std::string& safer = save_.form.without_replace(); !safer.empty() && session_.prepare(safer)) {
        save_.sql = safer;
        save_.form = SaveForm{save_.sql, load, columns_of};
    }
    const Statement remove{store.remove.sql};
    save_.deletes_softly = !equal_nocase(remove.tokens().front(), "delete");
    save_.filters_rows = load.has_filter;
    return {};
}

Status PreparedPlans::check() {
    const SaveForm::Names saved = Statement{save_.sql}.parameters();
    std::string refusal;  // a table may have read-only columns, but not only such
    bool has_writable = false;
    for (std::size_t i = 0; i < layout_.fields.size(); ++i) {
        const Field& field = layout_.fields[i];
        if (field.key_part || (!layout_.table && std::ranges::count(saved, field.parameter) == 0)) continue;
        FieldSet changed(layout_.fields.size());
        changed[i] = true;
        KEEL_TRY(const PreparedPlan* const plan, find(Change::Kind::update, changed));
        if (plan->update.refusal.empty())
            has_writable = true;
        else
            refusal = fmt::format("a write to the field '{}' would be rejected: {}", field.name, plan->update.refusal);
    }
    return refusal.empty() || (layout_.table && has_writable) ? Status{} : Error{refusal};
}

Result<const PreparedPlan*> PreparedPlans::find(Change::Kind kind, const FieldSet& changed) {
    if (last_ != plans_.end() && last_->first.first == kind && last_->first.second == changed) return &last_->second;
    last_ = plans_.find({kind, changed});
    if (last_ != plans_.end()) return &last_->second;

    auto plan = prepare(layout_.table ? plan_table_save(layout_, kind, changed) : save_.plan(layout_, kind, changed),
                        kind, changed);
    // For example, PostgreSQL may need an assignment that was left out to infer the type of a parameter.
    // Preparing the original again rules out a failure of the database.
    if (!plan && !layout_.table && session_.prepare(save_.sql))
        plan = prepare(save_.plan_verbatim(kind), kind, changed);
    if (!plan) return plan.error();
    if (plan->reads_first) prepare_locking_load();
    last_ = plans_.emplace(std::pair{kind, changed}, std::move(*plan)).first;
    return &last_->second;
}

Result<PreparedPlan> PreparedPlans::prepare(const SavePlan& plan, Change::Kind kind, const FieldSet& changed) {
    PreparedPlan prepared{.update = {.refusal = plan.update.refusal},
                          .create = {.refusal = plan.create.refusal},
                          .reads_first = plan.reads_first,
                          .must_apply = plan.must_apply};
    if (kind != Change::Kind::replace) {
        KEEL_TRY(
            find_kept_fields(plan.assigning_sql.empty() ? plan.update.sql : plan.assigning_sql, changed, prepared));
    }
    for (std::size_t i = 0; i < changed.size(); ++i)
        prepared.reads_first |= changed[i] && session_.needs_present_value(i);
    const bool is_update = kind == Change::Kind::update;
    if ((is_update || prepared.reads_first) && prepared.update.refusal.empty()) {
        KEEL_TRY(prepared.update.command, command(plan.update.sql));
    }
    if (!is_update && prepared.create.refusal.empty()) {
        KEEL_TRY(prepared.create.command, command(plan.create.sql));
    }
    return prepared;
}

Status PreparedPlans::find_kept_fields(const std::string& sql, const FieldSet& changed, PreparedPlan& plan) const {
    KEEL_TRY(const std::vector<Argument> parameters, parameters_of(sql));
    for (const Argument& parameter : parameters) {
        if (parameter.role == Argument::Role::key || changed[parameter.index]) continue;
        plan.kept.push_back(parameter.index);
        plan.reads_first = true;
        if (const Field& field = layout_.fields[parameter.index]; field.is_computed)
            plan.update.refusal = fmt::format(
                "the save statement would also write '{}', which is loaded by an expression; load the column itself, "
                "or assign each field separately",
                field.name);
    }
    return {};
}

void PreparedPlans::prepare_locking_load() {
    if (!std::exchange(may_lock_, false)) return;
    if (const auto handle = session_.prepare_locking(layout_.sql))
        locking_load_ = SqlCommand{.handle = *handle, .parameters = load_.parameters};
}

Result<const SqlCommand*> PreparedPlans::command(const std::string& sql) {
    if (sql.empty()) return static_cast<const SqlCommand*>(nullptr);
    auto found = commands_.find(sql);
    if (found == commands_.end()) {
        const Statement statement{sql};
        SqlCommand added{.is_counted = statement.may_miss_row() || statement.has_several_rows()};
        KEEL_TRY(added.parameters, parameters_of(sql));
        KEEL_TRY(added.handle, session_.prepare(sql));
        found = commands_.emplace(sql, std::move(added)).first;
    }
    return &std::as_const(found->second);
}

Result<std::vector<Argument>> PreparedPlans::parameters_of(const std::string& sql) const {
    std::vector<Argument> parameters;
    const std::vector<std::string>& parts = layout_.key_parameters;
    const std::vector<Field>& fields = layout_.fields;
    for (const std::string& name : Statement{sql}.parameters()) {
        if (const auto part = std::ranges::find(parts, name); part != parts.end()) {
            parameters.push_back({Argument::Role::key, static_cast<std::size_t>(part - parts.begin())});
        } else if (const auto field = std::ranges::find(fields, name, &Field::parameter); field != fields.end()) {
            parameters.push_back({Argument::Role::written, static_cast<std::size_t>(field - fields.begin())});
        } else {
            return Error{fmt::format("the parameter {} is not $key, or $ and a column of the load statement", name)};
        }
    }
    return parameters;
}

}  // namespace keel::connector
