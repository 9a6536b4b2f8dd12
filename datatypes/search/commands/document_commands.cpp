// SPDX-License-Identifier: BSD-3-Clause
//
// The deprecated FT.GET, FT.MGET and FT.DEL, which client libraries still offer. They are HGETALL and DEL for the keys that
// have the type and a prefix of an index.
#include "datatypes/command/request_budget.h"
#include "datatypes/search/commands/common.h"
#include "datatypes/search/indexed_keys.h"

namespace keel::search {

namespace {

void write_next_hash(Context& cx, const Index& index, Reply& reply) {
    const Entry* const entry = cx.read(cx.next_key());
    if (entry == nullptr || entry->type() != Type::hash || !index.covers(*entry)) return reply.null();
    const Document document{entry->value(), cx.now()};
    if (!document.exists()) return reply.null();
    DeferredLength length = reply.deferred_array();
    std::size_t count = 0;
    document.each_field([&](Bytes name, Bytes value) {
        reply.bulk(name);
        reply.bulk(value);
        count += 2;
    });
    length.end(count);
}

Status ft_get(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    write_next_hash(cx, *index, cx.reply());
    return {};
}

Status ft_mget(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    BoundedReply bounded{cx, RequestBudget::at_ceiling(cx)};
    bounded.reply().array(cx.args.left());
    while (cx.args.more() && bounded.fits()) write_next_hash(cx, *index, bounded.reply());
    return bounded.send();
}

Status ft_del(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    const Key key = cx.next_key();
    cx.args.accept("DD");  // implied since RediSearch 2.0
    KEEL_TRY(cx.args.done());
    KEEL_TRY(check_deletable(cx.keyspace, *index, cx.settings));
    const Entry* const entry = cx.write(key);
    const bool is_covered = entry != nullptr && index->covers(*entry);
    if (is_covered) {
        cx.db().erase(key, entry, /*lazily=*/true);
        cx.changed(key.text, events::kDel);
        cx.effects.replicate_as(cx.db().index(), {"UNLINK", key.text});
    }
    cx.reply().integer(is_covered ? 1 : 0);
    return {};
}

constexpr CommandSpec kDocumentSpecs[] = {
    {.name = "ft.get",
     .run = ft_get,
     .arity = exactly(3),
     .flags = Flag::readonly,
     .categories = Category::search,
     .keys = one_key(Use::read, 2),
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of fields",
     .summary = "Returns a hash that an index covers.",
     .syntax = "index key",
     .deprecated_since = "8.0.0",
     .replaced_by = "`HGETALL`"},
    {.name = "ft.mget",
     .run = ft_mget,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::search,
     .keys = key_range(Use::read, 2, -1),
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of fields",
     .summary = "Returns hashes that an index covers.",
     .syntax = "index key [key ...]",
     .deprecated_since = "8.0.0",
     .replaced_by = "`HGETALL`"},
    {.name = "ft.del",
     .run = ft_del,
     .arity = at_least(3),
     .flags = Flag::write,
     .categories = Category::search,
     .keys = one_key(Use::rm | Use::erase, 2),
     .needs_release = Release::v0_2,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Deletes a key that an index covers, with or without DD.",
     .syntax = "index key [DD]",
     .deprecated_since = "8.0.0",
     .replaced_by = "`DEL`"},
};

}  // namespace

const std::span<const CommandSpec> kDocumentCommands = kDocumentSpecs;

}  // namespace keel::search
