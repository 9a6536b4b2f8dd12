// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that modify arrays: JSON.ARRAPPEND, JSON.ARRINSERT, JSON.ARRPOP and JSON.ARRTRIM.
#include <charconv>

#include "datatypes/command/result_meter.h"
#include "datatypes/json/commands/replication.h"
#include "datatypes/json/commands/update.h"
#include "datatypes/json/printer.h"

namespace keel::json {

namespace {

bool is_array_node(Node node) { return node.kind() == Kind::array; }

struct NewElements {
    std::vector<Value> values;
    std::size_t depth = 0;
    std::size_t memory = 0;
};

Result<NewElements> parse_new_elements(Context& cx) {
    NewElements elements;
    while (cx.args.more()) {
        KEEL_TRY(Value value, next_value(cx));
        elements.depth = std::max(elements.depth, depth_of(value.node()));
        elements.memory += memory_of(value.node());
        elements.values.push_back(std::move(value));
    }
    return elements;
}

Status check_insert_index(const Context& cx, Update& update, std::int64_t index) {
    for (const Target& target : update.targets) {
        const std::int64_t size = target.node.size();
        if (index >= -size && index <= size) continue;
        // Valkey accepts any negative index for an empty array.
        if (index > 0 || size > 0 || !follows_valkey(cx)) return kIndexOutOfBounds;
        update.is_ambiguous = true;
    }
    return {};
}

// Inserts the remaining arguments. Without an index, it appends them.
Status insert_into_arrays(Context& cx, const Key& key, const Path& path, std::optional<std::int64_t> index) {
    KEEL_TRY(const NewElements elements, parse_new_elements(cx));
    KEEL_TRY(Entry* const entry, existing_entry(cx, key));
    Update update{cx, key, *entry};
    KEEL_TRY(update.select(path, is_array_node, &kNotAnArray));
    KEEL_TRY(check_insert_index(cx, update, index.value_or(0)));
    KEEL_TRY(update.targets.check_depth(cx, 1 + elements.depth));
    KEEL_TRY(check_growth(cx, update.document.root(), update.targets.size() * elements.memory));

    Results lengths(update.match_count());
    for (const Target& target : update.targets) {
        const std::uint32_t size = update.document.at(target.location).size();
        const std::int64_t wanted = index.value_or(size);
        const std::uint32_t position = wanted == size ? size : clamp_index(wanted, size);
        update.document.insert_elements(target.location, position, elements.values);
        lengths[target.match] = Value::integer(size + std::ssize(elements.values));
    }
    if (!update.targets.empty()) update.commit(index ? "json.arrinsert" : "json.arrappend");
    update.reply(lengths);
    return {};
}

// JSON.ARRAPPEND key path value [value ...]
Status json_arrappend(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    return insert_into_arrays(cx, key, path, std::nullopt);
}

// JSON.ARRINSERT key path index value [value ...]
Status json_arrinsert(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    const auto index = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    return insert_into_arrays(cx, key, path, index);
}

// Redis accepts a plus sign and leading zeros, and takes any other text for the default.
std::int64_t next_pop_index(Context& cx) {
    constexpr std::int64_t kLast = -1;
    if (!cx.args.more()) return kLast;
    if (!cx.caller->is_obeyed) return cx.args.next<std::int64_t>();
    auto text = cx.args.next<Bytes>();
    if (text.starts_with('+')) text.remove_prefix(1);
    std::int64_t index = kLast;
    return std::from_chars(text.begin(), text.end(), index).ptr == text.end() ? index : kLast;
}

// JSON.ARRPOP key [path [index]]
Status json_arrpop(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    const std::int64_t index = next_pop_index(cx);
    KEEL_TRY(finish_arguments(cx));
    KEEL_TRY(Entry* const entry, existing_entry(cx, key));
    Update update{cx, key, *entry};
    KEEL_TRY(update.select(path, is_array_node, &kNotAnArray));

    std::size_t popped_bytes = 0;
    for (const Target& target : update.targets) {
        if (target.node.size() != 0) popped_bytes += memory_of(target.node.at(clamp_index(index, target.node.size())));
    }
    KEEL_TRY(ResultMeter{cx}.require(Printer::kCopies * popped_bytes));

    Results popped(update.match_count());
    bool changed = false;
    for (const Target& target : update.targets) {
        const Node array = update.document.at(target.location);
        if (array.size() == 0) continue;
        const std::uint32_t position = clamp_index(index, array.size());
        popped[target.match] = Value::string(to_text(array.at(position)));
        update.document.erase_children(target.location, position, 1);
        changed = true;
    }
    if (changed) update.commit("json.arrpop");
    update.reply(popped);
    return {};
}

// The elements that JSON.ARRTRIM keeps; `end` is exclusive.
struct KeptRange {
    std::uint32_t first = 0;
    std::uint32_t end = 0;

    bool operator==(const KeptRange&) const = default;
};

// Valkey does not count negative indexes from the end.
KeptRange kept_range(std::int64_t start, std::int64_t stop, std::uint32_t size, bool as_valkey) {
    if (size == 0 || start >= size || (as_valkey && stop < 0)) return {};
    const KeptRange range{as_valkey && start < 0 ? 0 : clamp_index(start, size), clamp_index(stop, size) + 1};
    return range.first < range.end ? range : KeptRange{};
}

void commit_with_absolute_indexes(Update& update, KeptRange kept) {
    if (kept.end == 0) kept = {1, 1};  // start 1 and stop 0
    const std::string start = std::to_string(kept.first);
    const std::string stop = std::to_string(kept.end - 1);
    update.commit("json.arrtrim", std::array<Bytes, 2>{start, stop});
}

// JSON.ARRTRIM key path start stop
Status json_arrtrim(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    const auto start = cx.args.next<std::int64_t>();
    const auto stop = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.done());
    KEEL_TRY(Entry* const entry, existing_entry(cx, key));
    Update update{cx, key, *entry};
    KEEL_TRY(update.select(path, is_array_node, &kNotAnArray));

    const bool has_negative_index = start < 0 || stop < 0;
    Results lengths(update.match_count());
    bool changed = false;
    KeptRange kept;
    for (const Target& target : update.targets) {
        const std::uint32_t size = update.document.at(target.location).size();
        const KeptRange previous = std::exchange(kept, kept_range(start, stop, size, follows_valkey(cx)));
        update.is_ambiguous |= has_negative_index && &target != update.targets.begin() && kept != previous;
        update.document.erase_children(target.location, kept.end, size - kept.end);
        update.document.erase_children(target.location, 0, kept.first);
        lengths[target.match] = Value::integer(kept.end - kept.first);
        changed |= kept.end - kept.first != size;
    }
    if (changed && has_negative_index) {
        commit_with_absolute_indexes(update, kept);
    } else if (changed) {
        update.commit("json.arrtrim");
    }
    update.reply(lengths);
    return {};
}

constexpr CommandSpec kArraySpecs[] = {
    define("json.arrappend", json_arrappend, at_least(4), kGrows, "key path value [value ...]",
           "Appends values to the arrays at a path."),
    define("json.arrinsert", json_arrinsert, at_least(5), kGrows, "key path index:integer value [value ...]",
           "Inserts values before an index of the arrays at a path."),
    define("json.arrpop", json_arrpop, at_least(2), Flag::write, "key [path [index:integer]]",
           "Removes and returns an element of the arrays at a path."),
    define("json.arrtrim", json_arrtrim, exactly(5), Flag::write, "key path start:integer stop:integer",
           "Trims the arrays at a path to an inclusive range."),
};

}  // namespace

const std::span<const CommandSpec> kArrayCommands{kArraySpecs};

}  // namespace keel::json
