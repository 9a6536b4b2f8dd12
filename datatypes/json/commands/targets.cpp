// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/targets.h"

#include <algorithm>

#include "conf/settings/memory.h"
#include "datatypes/command/growth.h"

namespace keel::json {

namespace {

constexpr ErrorText kDocumentTooDeep{"ERR recursion limit exceeded"};
constexpr ErrorText kDocumentTooLarge{"ERR JSON document would exceed the maximum size"};

bool is_same_value(const Target& a, const Target& b) { return a.node.address() == b.node.address(); }

bool is_modified_first(const Target& a, const Target& b) {
    if (is_same_value(a, b)) return a.match < b.match;
    return std::lexicographical_compare(b.location.begin(), b.location.end(), a.location.begin(), a.location.end());
}

bool is_within(Location inner, Location outer) {
    return inner.size() >= outer.size() && std::equal(outer.begin(), outer.end(), inner.begin());
}

}  // namespace

void Targets::assign(const Matches& matches, Filter filter) {
    for (std::size_t i = matches.size(); i-- > 0;) {
        if (filter(matches[i].node)) targets_.push_back({matches.location(matches[i]), matches[i].node, i});
    }
    if (!std::is_sorted(begin(), end(), is_modified_first)) {
        std::sort(targets_.begin(), targets_.end(), is_modified_first);
    }
}

bool Targets::has_repeats() const { return std::adjacent_find(begin(), end(), is_same_value) != end(); }

void Targets::drop_repeats() { targets_.erase(std::unique(targets_.begin(), targets_.end(), is_same_value), end()); }

bool Targets::has_nested() const {
    const auto is_nested = [](const Target& inner, const Target& outer) {
        return is_within(inner.location, outer.location);
    };
    return std::adjacent_find(begin(), end(), is_nested) != end();
}

Location Targets::common_location() const {
    const Location first = targets_.front().location;
    const auto differing = std::ranges::mismatch(first, targets_.back().location).in1;
    return {first.begin(), differing};
}

void Targets::keep_outermost() {
    std::size_t kept = 0;
    for (const Target& target : targets_) {
        while (kept > 0 && is_within(targets_[kept - 1].location, target.location)) --kept;
        targets_[kept++] = target;
    }
    targets_.erase(begin() + kept, end());
}

Status Targets::check_depth(const Context& cx, std::size_t depth) const {
    for (const Target& target : targets_) {
        if (depth > 0 && target.location.size() + depth > document_limits(cx).depth) return kDocumentTooDeep;
    }
    return {};
}

Status check_growth(const Context& cx, Node root, std::size_t added_bytes, std::size_t removed_bytes) {
    if (added_bytes <= removed_bytes) return {};
    const std::size_t growth = added_bytes - removed_bytes;
    if (memory_of(root) + growth > document_limits(cx).memory_bytes) return kDocumentTooLarge;
    return check_maxmemory(cx, growth);
}

Status check_maxmemory(const Context& cx, std::size_t added_bytes) {
    const std::uint64_t maxmemory = cx.settings.memory.max_bytes;
    if (maxmemory != 0 && added_bytes > maxmemory && !cx.caller->is_obeyed) return errors::kOom;
    if (added_bytes <= kMinDeclaredGrowthBytes) return {};
    // What it replaces is not known here, and neither is the key if the command has several.
    const Bytes key = cx.command->last_key() == 1 ? cx.args.words()[1] : Bytes{};
    return check_large_growth(cx,
                              {.db = cx.db().index(), .key = key, .bytes = added_bytes, .freed_bytes = added_bytes});
}

}  // namespace keel::json
