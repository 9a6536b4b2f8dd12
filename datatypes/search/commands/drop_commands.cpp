// SPDX-License-Identifier: BSD-3-Clause
//
// FT.DROPINDEX. The deletion of documents is propagated as DELs, because the index of a replica may still be building.
#include "datatypes/search/commands/common.h"

namespace keel::search {

namespace {

Steps list_document_keys(const Contents& contents, std::vector<std::string>& keys) {
    for (DocId doc = 0; doc < contents.keys().end(); ++doc) {
        if (contents.live().has(doc)) keys.emplace_back(contents.keys().name(doc));
    }
    return {};
}

Status ft_dropindex(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    const bool deletes_documents = cx.args.accept("DD");
    KEEL_TRY(cx.args.done());
    std::vector<std::string> keys;
    if (deletes_documents) {
        KEEL_TRY(require_access(cx, index->definition(), Use::rm | Use::erase));
        Execution execution{*cx.keyspace.search, index, cx.clock, {.blocks = true}};
        execution.run([&](Execution&) { return list_document_keys(index->contents(), keys); }).finish();
        KEEL_TRY(execution.status());
    }
    cx.keyspace.search->drop(*index);
    cx.effects.replicate_as(cx.db().index(), {"FT.DROPINDEX", index->definition().name});
    for (const std::string& name : keys) {
        const Key key{cx.effects.keep(name)};
        const Entry* const entry = cx.write(key);
        if (entry == nullptr) continue;
        cx.db().erase(key, entry, true);
        cx.changed(key.text, events::kDel);
        cx.effects.replicate_as(cx.db().index(), {"DEL", name});
    }
    return reply_changed(cx);
}

constexpr CommandSpec kDropSpecs[] = {
    {.name = "ft.dropindex",
     .run = ft_dropindex,
     .arity = at_least(2),
     .flags = Flag::write | Flag::touches_arbitrary_keys | Flag::uses_index,
     .categories = Category::search | Category::dangerous,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1), or O(N) with DD, where N is the number of documents",
     .summary = "Removes an index, and with DD its documents.",
     .syntax = "index [DD]"},
};

}  // namespace

const std::span<const CommandSpec> kDropCommands = kDropSpecs;

}  // namespace keel::search
