// SPDX-License-Identifier: BSD-3-Clause
//
// KeyWriter: applies the assignments of JSON.SET, JSON.MSET and JSON.MERGE to one key.
//
// A new root is kept aside until commit(). Other assignments modify the document in place; for JSON.MSET they record
// the old values, because a later assignment may depend on them and then fail.
#pragma once

#include "datatypes/json/commands/replication.h"

namespace keel::json {

inline constexpr ErrorText kWrongStaticPath{"ERR wrong static path"};

enum class Condition : std::uint8_t { always, if_missing, if_present };

class KeyWriter {
  public:
    enum class Undo : bool { no, yes };

    // `entry` is null if the key does not exist. The writers of JSON.MSET share `steps`.
    KeyWriter(Context& cx, const Key& key, Entry* entry, Undo undo, jsonpath::Budget* steps = nullptr);

    // Both return false if the condition is not met or the parent is missing. An error changes nothing.
    // `text_bytes` is the size of the value in the request.
    Result<bool> set(const Path& path, Value value, std::size_t text_bytes, Condition condition);
    Result<bool> merge(const Path& path, Value patch, std::size_t text_bytes);

    // If it is not empty, replicas must get these paths instead of that of the last assignment.
    [[nodiscard]] StaticPaths take_static_paths() { return std::exchange(static_paths_, {}); }
    // The sum over the calls of set() that added memory.
    [[nodiscard]] std::size_t growth_bytes() const { return growth_bytes_; }

    // Reverts all calls of set(). Requires Undo::yes.
    void roll_back();
    // Stores a new root and reports the change, if there was one.
    void commit(Bytes event);

    // Whether the request alone gives different data in Redis and Valkey. If so, call replicate_correction().
    [[nodiscard]] bool needs_correction() const { return changed_ && (is_ambiguous_ || replaced_root_with_ttl_); }
    void replicate_correction();
    // Whether the correction is the whole document.
    [[nodiscard]] bool is_ambiguous() const { return is_ambiguous_; }

  private:
    struct UndoRecord {
        std::vector<std::uint32_t> location;
        std::optional<Value> old_value;  // empty if a member was appended to the object at `location`
    };

    // Null if the key has no document yet.
    [[nodiscard]] Document* document();
    Result<bool> set_root(Value value, Condition condition);
    Status select_new_parents(const Path& path, bool has_matches, Matches& parents);
    void resolve_ambiguous_path(const Targets& targets, std::size_t text_bytes);
    Status assign(const Targets& replaced, const Targets& extended, Bytes name, Value value);

    Context& cx_;
    Key key_;
    Entry* entry_;
    Undo undo_;
    jsonpath::Budget* steps_;
    std::optional<Document> stored_;
    std::optional<Document> replacement_;
    std::vector<UndoRecord> undo_log_;  // for stored_
    std::size_t undo_bytes_ = 0;
    std::size_t growth_bytes_ = 0;
    StaticPaths static_paths_;
    bool changed_ = false;
    bool is_ambiguous_ = false;
    bool replaced_root_with_ttl_ = false;
};

}  // namespace keel::json
