// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/merge_patch.h"

#include <algorithm>

namespace keel::json {

namespace {

void add_without_null_members(Builder& builder, Node patch) {
    if (patch.kind() != Kind::object) return builder.add(patch);
    builder.open(Kind::object);
    for (const Child& member : patch) {
        if (member.value.kind() == Kind::null) continue;
        builder.string(member.name);
        add_without_null_members(builder, member.value);
    }
    builder.close();
}

}  // namespace

Value without_null_members(Node patch) {
    Builder builder;
    add_without_null_members(builder, patch);
    return builder.finish();
}

bool merge_patch(Document& document, Location location, Node patch) {
    const Node target = document.at(location);
    if (patch.kind() != Kind::object || target.kind() != Kind::object) {
        document.replace(location, target, without_null_members(patch));
        return true;
    }
    std::vector<Child> existing;  // with their indexes in the target
    std::vector<Child> added;
    for (const Child& member : patch) {
        if (const auto found = target.find(member.name)) {
            existing.push_back({found->index, member.name, member.value});
        } else if (member.value.kind() != Kind::null) {
            added.push_back(member);
        }
    }
    // In descending order, a deletion does not shift the remaining indexes.
    std::sort(existing.begin(), existing.end(), [](const Child& a, const Child& b) { return a.index > b.index; });

    bool changed = !added.empty();
    std::vector<std::uint32_t> member_location{location.begin(), location.end()};
    member_location.emplace_back();
    for (const Child& member : existing) {
        member_location.back() = member.index;
        const bool deletes = member.value.kind() == Kind::null;
        if (deletes) document.erase_children(location, member.index, 1);
        changed |= deletes || merge_patch(document, member_location, member.value);
    }
    for (const Child& member : added) document.append_member(location, member.name, without_null_members(member.value));
    return changed;
}

}  // namespace keel::json
