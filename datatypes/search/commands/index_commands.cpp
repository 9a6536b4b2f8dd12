// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that define and describe indexes, aliases and synonyms.
//
// A writable replica can have definitions of its own. Those of its primary replace them.
#include "conf/key_prefix.h"
#include "datatypes/search/commands/common.h"
#include "datatypes/search/commands/definition_change.h"
#include "datatypes/search/commands/definition_limit.h"
#include "datatypes/search/migration/kept_definitions.h"
#include "datatypes/search/parsing/option_values.h"
#include "datatypes/search/replies/info_reply.h"
#include "datatypes/search/saved_indexes.h"
#include "protocol/base/log.h"
#include "protocol/base/words.h"

namespace keel::search {

namespace {

constexpr ErrorText kIndexExists{"Index already exists"};
constexpr ErrorText kTemporarySkipsScan{
    "ERR TEMPORARY cannot be used with SKIPINITIALSCAN: after a restart, the index would delete the skipped keys"};
constexpr ErrorText kTemporaryInCluster{"ERR TEMPORARY is not supported in cluster mode"};
constexpr ErrorText kMayNotDrop{"NOPERM TEMPORARY needs the permissions of FT.DROPINDEX DD"};
constexpr ErrorText kAliasExists{"Alias already exists"};
constexpr ErrorText kAliasIsIndex{"Alias conflicts with an existing index name"};
constexpr ErrorText kUnknownAlias{"Alias does not exist"};
constexpr ErrorText kUnknownAliasTarget{"Unknown index name (or name is an alias itself)"};

// So that FT.INFO is exact for a small index, also right after a change.
void catch_up_briefly(Context& cx, Index& index) {
    constexpr std::int64_t kMaxUs = 500;
    Catalog& catalog = *cx.keyspace.search;
    for (const std::int64_t end_us = cx.clock.steady_us() + kMaxUs;
         !index.is_current() && cx.clock.steady_us() < end_us;) {
        const bool may_scan = catalog.memory_state() == MemoryState::available;
        if (index.catch_up(may_scan, false).value_or(Progress::waiting) == Progress::waiting) break;
    }
    catalog.schedule(index);
}

// The end of a TEMPORARY index is an FT.DROPINDEX DD on behalf of its creator.
Status require_drop_access(const Context& cx, const Definition& definition) {
    const std::array<Bytes, 3> words{"ft.dropindex", definition.name, "DD"};
    Context drop = cx;
    drop.args = Args{words, 1};
    for (const std::unique_ptr<Command>& command : cx.registry.all()) {  // find() would miss a renamed one
        if (command->name() == words.front()) drop.command = command.get();
    }
    return require_access(drop, definition, Use::change) ? Status{} : kMayNotDrop;
}

// The prefixes of an unsupported index are unknown, so the user needs all keys.
Status require_access_if_kept(const Context& cx, Catalog& catalog, Bytes name) {
    const bool is_kept =
        catalog.unsupported().find(cx.db(), KeptDefinitions{catalog, cx.db()}.resolve(name)) != nullptr;
    return is_kept ? cx.key_access().require_prefix("", Use::read) : Status{};
}

Status create_locally(Context& cx, DefinitionRequest request) {
    KEEL_TRY(Catalog* const catalog, catalog_of(cx));
    KEEL_TRY(require_access_if_kept(cx, *catalog, request.definition.name));
    if (request.definition.idle_seconds != 0) {
        if (request.skips_scan) return kTemporarySkipsScan;
        KEEL_TRY(require_drop_access(cx, request.definition));
    }
    if (const std::shared_ptr<Index> existing = catalog->find(cx.db(), request.definition.name)) {
        existing->last_used_ms = cx.now();
        if (!cx.args.logged()) return kIndexExists;
        if (existing->definition().name == request.definition.name) catalog->drop(*existing);
    }
    KEEL_TRY(check_definition_limit(cx, request.definition.prefixes));
    // Redis accepts such a prefix.
    if (const auto warning =
            kept_prefix_warning(request.definition.prefixes, "search index " + quoted(Bytes{request.definition.name}),
                                "Drop the index, and create it without the *."))
        log_warning("{}", *warning);
    catalog->create(cx.db(), std::move(request.definition), !request.skips_scan);
    return reply_changed(cx);
}

Status ft_create(Context& cx) {
    KEEL_TRY(const DefinitionRequest request, parse_create(cx.args.words().subspan(1)));
    KEEL_TRY(require_access(cx, request.definition));
    if (request.definition.idle_seconds != 0 && cx.shards != nullptr && !cx.args.logged()) return kTemporaryInCluster;
    return run_definition_change(cx, {.apply = [&request](Context& local) { return create_locally(local, request); },
                                      .skips_scan = request.skips_scan});
}

Status ft_alter(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    KEEL_TRY(DefinitionRequest request, parse_alter(index->definition(), cx.args.rest()));
    KEEL_TRY(check_definition_limit(cx, index->definition().prefixes));
    index->extend(std::move(request.definition), !request.skips_scan);
    cx.keyspace.search->schedule(*index);
    // In one transaction, so that a restart cannot take the fields for built. A cluster propagates records instead.
    if (cx.shards == nullptr && !cx.args.logged() && index->refresh().unbuilt() != UnbuiltFields{}) {
        cx.effects.replicate_words(cx.db().index(), cx.args.words(), nullptr);
        for (const std::shared_ptr<Index>& changed : cx.keyspace.search->take_unannounced())
            cx.effects.replicate_as(cx.db().index(), {"PING", unbuilt_fields_record(*changed)});
    }
    return reply_changed(cx);
}

Status ft_info(Context& cx) {
    if (must_confirm_absence(cx)) return confirm_absence(cx, kUnknownIndex);
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    catch_up_briefly(cx, *index);
    if (must_fan_out(cx) || query_payload(cx)) return run_cluster_info(cx, index);
    write_info_reply(*index, cx.keyspace.search->cursors, cx.keyspace.search->memory_state() == MemoryState::exhausted,
                     /*is_part=*/false, cx.reply());
    return {};
}

Status ft_list(Context& cx) {
    KEEL_TRY(const Catalog* const catalog, catalog_of(cx));
    KEEL_TRY(cx.key_access().require_database());
    cx.reply().set(catalog->indexes(cx.db()).size());
    for (const auto& [name, index] : catalog->indexes(cx.db())) cx.reply().bulk(name);
    return {};
}

Status point_alias(Context& cx, bool replaces) {
    KEEL_TRY(Catalog* const catalog, catalog_of(cx));
    const auto alias = cx.args.next<Bytes>();
    if (!catalog->indexes(cx.db()).contains(cx.args.peek())) return kUnknownAliasTarget;
    KEEL_TRY(std::shared_ptr<Index> index, next_index(cx));
    if (const std::shared_ptr<Index> old = catalog->find(cx.db(), alias); old != nullptr && !cx.args.logged()) {
        if (old->definition().name == alias) return kAliasIsIndex;
        if (!replaces) return kAliasExists;
        KEEL_TRY(require_command_access(cx, old->definition()));
    }
    KEEL_TRY(require_access_if_kept(cx, *catalog, alias));
    KEEL_TRY(check_definition_limit(cx, index->definition().prefixes));
    KeptDefinitions{*catalog, cx.db()}.remove_alias(alias);
    catalog->set_alias(cx.db(), alias, std::move(index));
    return reply_changed(cx);
}

Status ft_aliasadd(Context& cx) { return point_alias(cx, false); }
Status ft_aliasupdate(Context& cx) { return point_alias(cx, true); }

Status ft_aliasdel(Context& cx) {
    KEEL_TRY(Catalog* const catalog, catalog_of(cx));
    const Bytes alias = cx.args.peek();
    if (!catalog->aliases(cx.db()).contains(alias)) {
        KEEL_TRY(require_access_if_kept(cx, *catalog, alias));
        return KeptDefinitions{*catalog, cx.db()}.remove_alias(alias) ? reply_changed(cx) : Status{kUnknownAlias};
    }
    KEEL_TRY(next_index(cx));
    catalog->set_alias(cx.db(), alias, nullptr);
    return reply_changed(cx);
}

Status ft_synupdate(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    const auto group = cx.args.next<Bytes>();
    const bool skips_scan = cx.args.accept("SKIPINITIALSCAN");
    KEEL_TRY(check_definition_limit(cx, index->definition().prefixes, cx.args.left() * group.size()));
    index->add_synonyms(group, cx.args.rest(), !skips_scan);
    cx.keyspace.search->schedule(*index);
    return reply_changed(cx);
}

Status ft_syndump(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_index(cx));
    cx.reply().map(index->synonyms().size());
    for (const auto& [word, groups] : index->synonyms()) {
        cx.reply().bulk(word);
        cx.reply().array(groups.size());
        for (const std::string& group : groups) cx.reply().bulk(group);
    }
    return {};
}

// For a command whose argument at this position may be SKIPINITIALSCAN.
template <Handler::Plain kHandler, std::size_t kPosition>
Status change_and_scan(Context& cx) {
    const bool skips_scan = equal_nocase(cx.args.words()[kPosition], "skipinitialscan");
    return run_definition_change(cx, {.apply = kHandler, .skips_scan = skips_scan});
}

// A field or prefix with one of these names is refused too, but only until all voters are upgraded.
Release release_for_definition(std::span<const Bytes> arguments) {
    const auto is_new = [](Bytes argument) {
        return syntax::is_one_of(argument, {"phonetic", "foldaccents", "chinese"});
    };
    return std::ranges::any_of(arguments.subspan(2), is_new) ? Release::v0_3 : Release::v0_2;
}

constexpr Bytes kScanComplexity = "O(1), then O(N) in the background, where N is the number of keys";

constexpr CommandSpec kIndexSpecs[] = {
    {.name = "ft.create",
     .run = ft_create,
     .arity = at_least(5),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::search,
     .find_release = release_for_definition,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = kScanComplexity,
     .summary = "Creates an index on hashes or JSON documents.",
     .syntax = "index [ON (HASH|JSON)] [PREFIX count:integer prefix [prefix ...]] [FILTER filter] [LANGUAGE language] "
               "[LANGUAGE_FIELD language-field] [SCORE score:double] [SCORE_FIELD score-field] [PAYLOAD_FIELD "
               "payload-field] [MAXTEXTFIELDS] [TEMPORARY seconds:integer] [NOOFFSETS] [NOHL] [NOFIELDS] [NOFREQS] "
               "[FOLDACCENTS] [STOPWORDS count:integer [word [word ...]]] [SKIPINITIALSCAN] SCHEMA field type [option "
               "[option ...]]"},
    {.name = "ft.alter",
     .run = change_and_scan<ft_alter, 2>,
     .arity = at_least(6),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::search,
     .find_release = release_for_definition,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = kScanComplexity,
     .summary = "Adds fields to an index.",
     .syntax = "index [SKIPINITIALSCAN] SCHEMA ADD field type [option [option ...]]"},
    {.name = "ft.info",
     .run = ft_info,
     .arity = exactly(2),
     .flags = Flag::readonly,
     .categories = Category::search,
     .fan_out = ft_info,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the definition, size and state of an index.",
     .syntax = "index"},
    {.name = "ft._list",
     .run = ft_list,
     .arity = exactly(1),
     .flags = Flag::readonly,
     .categories = Category::search | Category::admin,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of indexes",
     .summary = "Returns the names of the indexes of the database."},
    {.name = "ft.aliasadd",
     .run = change_definition<ft_aliasadd, 2>,
     .arity = exactly(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::search,
     .needs_release = Release::v0_2,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Adds an alias for an index.",
     .syntax = "alias index"},
    {.name = "ft.aliasupdate",
     .run = change_definition<ft_aliasupdate, 2>,
     .arity = exactly(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::search,
     .needs_release = Release::v0_2,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Adds an alias, or moves it to another index.",
     .syntax = "alias index"},
    {.name = "ft.aliasdel",
     .run = change_definition<ft_aliasdel>,
     .arity = exactly(2),
     .flags = Flag::write,
     .categories = Category::search,
     .needs_release = Release::v0_2,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Removes an alias.",
     .syntax = "alias"},
    {.name = "ft.synupdate",
     .run = change_and_scan<ft_synupdate, 3>,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::search,
     .needs_release = Release::v0_2,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = kScanComplexity,
     .summary = "Adds words to a synonym group.",
     .syntax = "index group [SKIPINITIALSCAN] word [word ...]"},
    {.name = "ft.syndump",
     .run = ft_syndump,
     .arity = exactly(2),
     .flags = Flag::readonly,
     .categories = Category::search,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of words",
     .summary = "Returns the synonym groups of each word.",
     .syntax = "index"},
};

}  // namespace

const std::span<const CommandSpec> kIndexCommands = kIndexSpecs;

}  // namespace keel::search
