// SPDX-License-Identifier: BSD-3-Clause
//
// The prepared statements of an SQL store, for one version of its schema. A SavePlan is prepared when its set of fields
// is first written. Plans and commands keep their addresses.
#pragma once

#include <map>

#include "tools/store/save_plan.h"
#include "tools/store/sql_session.h"

namespace keel::connector {

struct SqlCommand {
    SqlSession::Handle handle = 0;
    std::vector<Argument> parameters{};  // without values
    bool is_counted = true;              // it may change no row, or several
};

struct PreparedPlan {
    struct Step {
        const SqlCommand* command = nullptr;  // null if there is nothing to write
        std::string refusal{};
    };

    Step update{};
    Step create{};
    bool reads_first = false;
    bool must_apply = false;
    std::vector<std::size_t> kept{};  // unchanged fields that `update` has as parameters
};

class PreparedPlans {
  public:
    PreparedPlans(const RowLayout& layout, SqlSession& session) : layout_(layout), session_(session) {}

    // An error names the line of the configuration.
    [[nodiscard]] Status open(const StoreConfig& store, bool is_hash);
    // For --check: prepares the usual writes, and fails if one would always be rejected.
    [[nodiscard]] Status check();

    // An Error means that the database refused a statement.
    [[nodiscard]] Result<const PreparedPlan*> find(Change::Kind kind, const FieldSet& changed);
    [[nodiscard]] const PreparedPlan& removal() const { return removal_; }
    [[nodiscard]] const SqlCommand& load() const { return load_; }
    // For a plan that reads first. Without `locks_rows()`, it is the plain query.
    [[nodiscard]] const SqlCommand& locking_load() const { return locking_load_ ? *locking_load_ : load_; }
    [[nodiscard]] bool locks_rows() const { return locking_load_.has_value(); }
    // The owner then starts again.
    [[nodiscard]] bool is_full() const { return plans_.size() > kMaxPlans; }

  private:
    static constexpr std::size_t kMaxPlans = 1000;

    Status open_statements(const StoreConfig& store, bool is_hash);
    Result<const SqlCommand*> command(const std::string& sql);
    [[nodiscard]] Result<std::vector<Argument>> parameters_of(const std::string& sql) const;
    Result<PreparedPlan> prepare(const SavePlan& plan, Change::Kind kind, const FieldSet& changed);
    Status find_kept_fields(const std::string& sql, const FieldSet& changed, PreparedPlan& plan) const;
    void prepare_locking_load();

    const RowLayout& layout_;
    SqlSession& session_;
    SaveStatement save_;
    bool may_lock_ = true;  // the locking query is worth an attempt
    SqlCommand load_;
    std::optional<SqlCommand> locking_load_;
    PreparedPlan removal_;
    std::map<std::string, SqlCommand> commands_;
    std::map<std::pair<Change::Kind, FieldSet>, PreparedPlan> plans_;
    decltype(plans_)::const_iterator last_ = plans_.end();  // most rows are like their predecessor
};

}  // namespace keel::connector
