// SPDX-License-Identifier: BSD-3-Clause
//
// FT.DROPINDEX. As in Redis, the documents of a TEMPORARY index are deleted even without DD.
#include "datatypes/search/commands/common.h"
#include "datatypes/search/commands/definition_change.h"
#include "datatypes/search/indexed_keys.h"

namespace keel::search {

namespace {

// Its prefixes are unknown, so the user needs all keys.
Status drop_unsupported(Context& cx, Bytes name) {
    KEEL_TRY(cx.key_access().require_prefix("", Use::read));
    cx.keyspace.search->unsupported().remove(cx.db(), name);
    return reply_changed(cx);
}

Status ft_dropindex(Context& cx) {
    KEEL_TRY(const Catalog* const catalog, catalog_of(cx));
    const Bytes name = cx.args.peek();
    const Result<std::shared_ptr<Index>> found = next_index(cx);
    const bool has_dd = cx.args.accept("DD");
    const bool keeps_documents = !has_dd && cx.args.accept("_FORCEKEEPDOCS");
    cx.args.accept("");  // older versions of redis-py send it in place of DD
    KEEL_TRY(cx.args.done());
    if (!has_dd && catalog->unsupported().find(cx.db(), name) != nullptr) return drop_unsupported(cx, name);
    if (!found) return found.error();

    Index& index = **found;
    Status deletable = check_deletable(index, cx.settings);
    std::vector<std::string> documents;
    if (has_dd || (index.definition().idle_seconds != 0 && !keeps_documents && !cx.args.logged() && deletable)) {
        KEEL_TRY(require_access(cx, index.definition(), Use::rm | Use::erase));
        KEEL_TRY(std::move(deletable));
        KEEL_TRY(documents, list_documents(cx.keyspace, index));
    }
    drop_with_documents(cx.keyspace, cx.effects, index, documents);
    cx.reply().ok();
    return {};
}

constexpr CommandSpec kDropSpecs[] = {
    {.name = "ft.dropindex",
     .run = change_definition<ft_dropindex>,
     .arity = at_least(2),
     .flags = Flag::write | Flag::touches_arbitrary_keys | Flag::uses_index,
     .categories = Category::search | Category::dangerous,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1), or O(N) with DD, where N is the number of documents",
     .summary = "Removes an index, and its documents with DD or if it is temporary.",
     .syntax = "index [DD]"},
};

}  // namespace

const std::span<const CommandSpec> kDropCommands = kDropSpecs;

}  // namespace keel::search
