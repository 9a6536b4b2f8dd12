// SPDX-License-Identifier: BSD-3-Clause
//
// The FT.SUG* commands. They replicate verbatim.
#include <cmath>

#include "datatypes/command/slicer.h"
#include "datatypes/extension/extension.h"
#include "datatypes/search/suggestions/completion.h"
#include "datatypes/search/suggestions/type.h"
#include "protocol/base/number.h"

namespace keel::suggestions {
namespace {

constexpr ErrorText kInvalidScore{"ERR invalid score"};
constexpr ErrorText kInvalidMax{"ERR MAX must be positive"};
constexpr ErrorText kTextTooLong{"ERR a suggestion or prefix is limited to 4096 bytes"};

// FT.SUGADD key string score [INCR] [PAYLOAD payload]
Status ft_sugadd(Context& cx) {
    const Key key = cx.next_key();
    const auto text = cx.args.next<Bytes>();
    const std::optional<double> given = parse_double(cx.args.next<Bytes>());
    bool increments = cx.args.accept("INCR");
    const bool has_payload = cx.args.accept("PAYLOAD");
    Bytes payload = has_payload ? cx.args.next<Bytes>() : Bytes{};
    increments = cx.args.accept("INCR") || increments;
    KEEL_TRY(cx.args.done());
    if (!given) return kInvalidScore;
    const bool is_too_long = text.size() > SuggestionSet::kMaxTextBytes;
    if (is_too_long && !cx.args.logged()) return kTextTooLong;

    KEEL_TRY(SuggestionSet * set, extension::write<SuggestionSet>(cx, key));
    auto score = static_cast<float>(*given);
    if (const Node* const old = set == nullptr ? nullptr : set->find(text)) {
        if (increments) score += old->score;
        if (!has_payload) payload = old->payload();
    }
    if (std::isnan(score) && !cx.args.logged()) return kInvalidScore;

    if (!text.empty() && !is_too_long) {  // Redis ignores such strings
        if (set == nullptr) set = extension::create(cx, key, std::make_unique<SuggestionSet>());
        set->put(text, score, payload);
        cx.changed(key.text, Event{kNotifyModule, "ft.sugadd"});
    }
    cx.reply().integer(set == nullptr ? 0 : static_cast<std::int64_t>(set->count()));
    return {};
}

// FT.SUGDEL key string
Status ft_sugdel(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(SuggestionSet* const set, extension::write<SuggestionSet>(cx, key));
    const bool is_removed = set != nullptr && set->remove(cx.args.next<Bytes>());
    if (is_removed) cx.changed(key.text, Event{kNotifyModule, "ft.sugdel"});
    if (is_removed && set->count() == 0) {
        cx.db().erase(key, cx.write(key));
        cx.changed(key.text, events::kDel);
    }
    cx.reply().integer(is_removed ? 1 : 0);
    return {};
}

// FT.SUGLEN key
Status ft_suglen(Context& cx) {
    KEEL_TRY(const SuggestionSet* const set, extension::read<SuggestionSet>(cx, cx.next_key()));
    cx.reply().integer(set == nullptr ? 0 : static_cast<std::int64_t>(set->count()));
    return {};
}

struct GetOptions {
    std::int64_t max = 5;
    bool is_fuzzy = false;
    bool with_scores = false;
    bool with_payloads = false;
};

Result<GetOptions> parse_get_options(Args& args) {
    GetOptions options;
    while (args.more()) {
        if (args.accept("FUZZY"))
            options.is_fuzzy = true;
        else if (args.accept("WITHSCORES"))
            options.with_scores = true;
        else if (args.accept("WITHPAYLOADS"))
            options.with_payloads = true;
        else if (args.accept("MAX"))
            options.max = args.next<std::int64_t>();
        else
            break;
    }
    KEEL_TRY(args.done());
    if (options.max <= 0) return kInvalidMax;
    return options;
}

using Matches = std::vector<Completion::Match>;

Steps find_matches(Completion completion, GetOptions options, Matches& matches) {
    if (options.is_fuzzy) KEEL_AWAIT(completion.add_fuzzy_matches());
    StepMeter meter;
    while (!completion.has_ended() && std::ssize(matches) < options.max) {
        const std::optional<Completion::Match> match = completion.advance();
        if (match) matches.push_back(*match);
        if (meter.add(match ? match->node->bytes() : 0)) co_await kEndOfStep;
    }
}

Steps write_matches(const Matches& matches, GetOptions options, Reply& reply) {
    reply.array(matches.size() * (1U + (options.with_scores ? 1U : 0U) + (options.with_payloads ? 1U : 0U)));
    StepMeter meter;
    for (const Completion::Match& match : matches) {
        reply.bulk(match.node->text());
        if (options.with_scores) reply.number(match.rank);
        if (options.with_payloads && match.node->payload().empty())
            reply.null();
        else if (options.with_payloads)
            reply.bulk(match.node->payload());
        if (meter.add(match.node->bytes())) co_await kEndOfStep;
    }
}

Steps complete_in_slices(Completion completion, GetOptions options, Reply& reply) {
    Matches matches;
    KEEL_AWAIT(find_matches(std::move(completion), options, matches));
    KEEL_AWAIT(write_matches(matches, options, reply));
}

// FT.SUGGET key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max]
Status ft_sugget(Context& cx) {
    constexpr std::size_t kInlineSteps = 16;
    static const SuggestionSet kEmpty;
    const Key key = cx.next_key();
    const auto prefix = cx.args.next<Bytes>();
    KEEL_TRY(const GetOptions options, parse_get_options(cx.args));
    if (prefix.size() > SuggestionSet::kMaxTextBytes) return kTextTooLong;
    const Entry* const entry = cx.read(key);
    KEEL_TRY(expect_type(entry, SuggestionSet::kType));
    const SuggestionSet& set = entry == nullptr ? kEmpty : *static_cast<const SuggestionSet*>(entry->payload());

    // The cost is not known in advance. A request that turns out to be long starts again in slices.
    Matches matches;
    Steps steps = find_matches({set, prefix}, options, matches);
    for (std::size_t done = 1; steps.step(); ++done) {
        if (done != kInlineSteps || !may_slice(cx)) continue;
        return cx.slicer->reply(cx, ReplyKind::whole, entry, [&](SlicedOutput& out) {
            return complete_in_slices({set, prefix}, options, out.reply);
        });
    }
    write_matches(matches, options, cx.reply()).finish();
    return {};
}

constexpr CommandSpec kSuggestionSpecs[] = {
    {.name = "ft.sugadd",
     .run = ft_sugadd,
     .arity = at_least(4),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::search,
     .keys = one_key(Use::rw | Use::update),
     .needs_release = Release::v0_2,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(log N)",
     .summary = "Adds an autocomplete suggestion, or changes its score.",
     .syntax = "key string score:double [INCR] [PAYLOAD payload]"},
    {.name = "ft.sugget",
     .run = ft_sugget,
     .arity = at_least(3),
     .flags = Flag::readonly,
     .categories = Category::search,
     .keys = one_key(Use::read),
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "Usually O(M log N) for M results",
     .summary = "Returns the best autocomplete suggestions for a prefix.",
     .syntax = "key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max:integer]"},
    {.name = "ft.sugdel",
     .run = ft_sugdel,
     .arity = exactly(3),
     .flags = Flag::write,
     .categories = Category::search,
     .keys = one_key(Use::rw | Use::erase),
     .needs_release = Release::v0_2,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(log N)",
     .summary = "Removes an autocomplete suggestion. Deletes the key with the last one.",
     .syntax = "key string"},
    {.name = "ft.suglen",
     .run = ft_suglen,
     .arity = exactly(2),
     .flags = Flag::readonly | Flag::fast,
     .categories = Category::search,
     .keys = one_key(Use::read),
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of autocomplete suggestions.",
     .syntax = "key"},
};

}  // namespace

void add_commands(Registry& registry) { registry.add(kSuggestionSpecs); }

}  // namespace keel::suggestions
