// SPDX-License-Identifier: BSD-3-Clause
//
// KeyWriter: applies the assignments of JSON.SET, JSON.MSET and JSON.MERGE to one key.
//
// A new root is kept aside until commit(). Other assignments modify the document in place; for JSON.MSET they record
// the old values, because a later assignment may depend on them and then fail.
#pragma once

#include "datatypes/json/commands/effect_commands.h"
#include "datatypes/json/commands/replication.h"

namespace keel::json {

inline constexpr ErrorText kWrongStaticPath{"ERR wrong static path"};
inline constexpr ErrorText kIndexOutOfRange{"ERR array index out of range"};

enum class Condition : std::uint8_t { always, if_missing, if_present };

class KeyWriter {
  public:
    enum class Undo : bool { no, yes };

    // `entry` is null if the key does not exist. The writers of JSON.MSET share `steps`.
    KeyWriter(Context& cx, const Key& key, Entry* entry, Undo undo, jsonpath::Budget* steps = nullptr);

    // Both return false if the condition is not met or the parent is missing. An error changes nothing.
    Result<bool> set(const Path& path, Value value, Condition condition);
    Result<bool> merge(const Path& path, Value patch);

    // Replicas get the effects of the following assignments instead of the request, whatever their paths are.
    void replace_request() { records_effects_ = cx_.effects.heard(); }
    // The sum over the calls of set() that added memory.
    [[nodiscard]] std::size_t growth_bytes() const { return growth_bytes_; }

    // Reverts all calls of set(). Requires Undo::yes.
    void roll_back();
    // Stores a new root and reports the change, if there was one.
    void commit(Bytes event);

    // Whether replicate() adds to the request instead of replacing it. If so, call replicate_request() first.
    [[nodiscard]] bool supplements_request() const { return replaced_root_with_ttl_ && effects_.empty(); }
    // Call it after commit().
    void replicate();

  private:
    struct UndoRecord {
        std::vector<std::uint32_t> location;
        std::optional<Value> old_value;  // empty if a member was appended to the object at `location`
    };

    // Null if the key has no document yet.
    [[nodiscard]] Document* document();
    Result<bool> set_root(Value value, Condition condition);
    Status select_new_parents(const Path& path, bool has_matches, Matches& parents);
    void record_assignment(const Targets& replaced, const Targets& extended);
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
    EffectCommands effects_;
    bool changed_ = false;
    bool records_effects_ = false;
    bool replaced_root_with_ttl_ = false;
};

}  // namespace keel::json
