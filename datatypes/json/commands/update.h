// SPDX-License-Identifier: BSD-3-Clause
//
// Update: the steps of a command that modifies the matches of one path in an existing document.
//
//     KEEL_TRY(Entry* const entry, existing_entry(cx, key));
//     Update update{cx, key, *entry};
//     KEEL_TRY(update.select(path, is_array, &kNotAnArray));
//     Results results(update.match_count());
//     for (const Target& target : update.targets) results[target.match] = ...;       // modify update.document
//     update.commit("json.arrpop");
//     update.reply(results);
#pragma once

#include "datatypes/json/commands/replication.h"

namespace keel::json {

// One scalar for each match; null for those that are not targets.
using Results = absl::InlinedVector<Value, 1>;

Result<Entry*> existing_entry(Context& cx, const Key& key);
void reply_array(Reply& reply, const Results& results);

class Update {
  public:
    Update(Context& cx, const Key& key, Entry& entry) : document(entry), cx_(cx), key_(key.text), entry_(entry) {}

    // For a write that applies once for each match. `legacy_error` is for a legacy path without targets; it may be null.
    Status select(const Path& path, Targets::Filter filter, const ErrorText* legacy_error);
    // For a write that discards the old values.
    Status select_outermost(const Path& path, Targets::Filter filter);
    [[nodiscard]] std::size_t match_count() const { return matches_.size(); }

    // Redis and Valkey would select other values. Call it during or before the selection.
    void mark_path_ambiguous() { has_ambiguous_path_ = true; }

    // Reports that the document has changed. If there are `new_arguments`, replicas get them after the path.
    void commit(Bytes event, std::span<const Bytes> new_arguments = {});
    // The same for a write that has replaced the targets. Replicas get the new values.
    void commit_values(Bytes event);

    // An array for JSONPath, or else legacy_result().
    void reply(const Results& results) const;
    // That of the last match that is a target.
    [[nodiscard]] Node legacy_result(const Results& results) const;

    Document document;
    Targets targets;
    bool is_ambiguous = false;  // Redis and Valkey would apply the request differently: commit() replicates the result
    bool removes_targets = false;

  private:
    Status prepare_replication(const Path& path);
    void replicate_result();

    Context& cx_;
    Bytes key_;
    const Entry& entry_;
    Matches matches_;
    bool is_legacy_ = false;
    bool has_ambiguous_path_ = false;
    StaticPaths static_paths_;  // replace an ambiguous path
};

}  // namespace keel::json
