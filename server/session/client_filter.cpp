// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/client_filter.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/command/args.h"
#include "protocol/base/host.h"
#include "protocol/base/number.h"
#include "protocol/resp/errors.h"
#include "server/session/client_info.h"

namespace keel {

namespace {

constexpr ErrorText kBadKillId{"ERR client-id should be greater than 0"};
constexpr ErrorText kBadListId{"ERR Invalid client ID"};
constexpr Bytes kNot = "NOT-";

bool has_all(const std::string& letters, const std::string& some) {
    return std::all_of(some.begin(), some.end(), [&](char c) { return letters.find(c) != std::string::npos; });
}

// A number of seconds, 1 or more.
Status parse_seconds(Bytes word, Bytes name, std::optional<std::int64_t>& out) {
    out = parse_integer(word);
    if (!out) return Error{fmt::format("ERR {} is not an integer or out of range", name)};
    if (*out <= 0) return Error{fmt::format("ERR {} should be greater than 0", name)};
    return {};
}

// An empty word would mean everybody, and is more often a script's mistake.
Status parse_letters(Bytes word, Bytes known, Bytes what, std::string& out) {
    const bool is_known =
        std::all_of(word.begin(), word.end(), [known](char c) { return known.find(c) != Bytes::npos; });
    if (word.empty() || !is_known)
        return Error{fmt::format("ERR Unknown {} found in the provided filter: {}", what, word)};
    out = word;
    return {};
}

}  // namespace

const ClientFilter::TextOption ClientFilter::kTextOptions[] = {
    {"USER", &Traits::user}, {"ADDR", &Traits::address},      {"LADDR", &Traits::local_address}, {"IP", &Traits::ip},
    {"NAME", &Traits::name}, {"LIB-NAME", &Traits::lib_name}, {"LIB-VER", &Traits::lib_ver},
};

bool ClientFilter::is_option(Bytes word) {
    const auto is = [&word](Bytes option) { return equal_nocase(word, option); };
    if (is("MAXAGE") || is("IDLE") || is("SKIPME")) return true;
    if (equal_nocase(word.substr(0, kNot.size()), kNot)) word.remove_prefix(kNot.size());
    return is("ID") || is("TYPE") || is("DB") || is("FLAGS") || is("CAPA") ||
           std::any_of(std::begin(kTextOptions), std::end(kTextOptions),
                       [&](const TextOption& option) { return is(option.word); });
}

Result<ClientFilter> ClientFilter::parse(Args& args, Verb verb, KnownUser known_user, int databases) {
    ClientFilter filter;
    filter.skip_caller_ = verb == Verb::kill;
    while (args.more()) KEEL_TRY(filter.parse_one(args, verb, known_user, databases));
    return filter;
}

ClientFilter ClientFilter::from_address(Bytes address) {
    ClientFilter filter;
    filter.wanted_.address = address;
    return filter;
}

Status ClientFilter::parse_one(Args& args, Verb verb, KnownUser known_user, int databases) {
    Bytes option = args.next<Bytes>();
    if (!is_option(option) || !args.more()) return errors::kSyntax;
    if (equal_nocase(option, "MAXAGE")) return parse_seconds(args.next<Bytes>(), "maxage", min_age_s_);
    if (equal_nocase(option, "IDLE")) return parse_seconds(args.next<Bytes>(), "idle", min_idle_s_);
    if (equal_nocase(option, "SKIPME")) {
        const Bytes word = args.next<Bytes>();
        skip_caller_ = equal_nocase(word, "yes");
        return skip_caller_ || equal_nocase(word, "no") ? Status{} : Status{errors::kSyntax};
    }
    const bool is_negated = equal_nocase(option.substr(0, kNot.size()), kNot);
    if (is_negated) option.remove_prefix(kNot.size());
    Traits& traits = is_negated ? unwanted_ : wanted_;
    return parse_trait(args, option, traits, is_negated || verb == Verb::kill, known_user, databases);
}

Status ClientFilter::parse_trait(Args& args, Bytes option, Traits& out, bool kills, KnownUser known_user,
                                 int databases) {
    if (equal_nocase(option, "ID")) return parse_ids(args, kills, out.ids);
    const Bytes word = args.next<Bytes>();
    if (equal_nocase(option, "FLAGS")) return parse_letters(word, "bcdeirtuxABEIMNOPRSTU", "flags", out.flags);
    if (equal_nocase(option, "CAPA")) return parse_letters(word, "r", "capa", out.capabilities);
    if (equal_nocase(option, "TYPE")) {
        out.type = client_class_of(word);
        return out.type ? Status{} : Status{Error{fmt::format("ERR Unknown client type '{}'", word)}};
    }
    if (equal_nocase(option, "DB")) {
        out.db = parse_integer(word);
        if (!out.db) return Error{"ERR DB is not an integer or out of range"};
        if (*out.db >= 0 && *out.db < databases) return {};
        return Error{fmt::format("ERR DB number should be between 0 and {}", databases - 1)};
    }
    for (const TextOption& text : kTextOptions) {
        if (equal_nocase(option, text.word)) out.*text.field = word;
    }
    if (equal_nocase(option, "USER") && !known_user(word)) return Error{fmt::format("ERR No such user '{}'", word)};
    return {};
}

Status ClientFilter::parse_ids(Args& args, bool kills, std::vector<std::uint64_t>& out) {
    do {
        const auto id = parse_integer(args.next<Bytes>());
        if (!id || (kills && *id < 1)) return kills ? Status{kBadKillId} : Status{kBadListId};
        out.push_back(static_cast<std::uint64_t>(*id));
    } while (args.more() && (kills ? parse_integer(args.peek()).has_value() : !is_option(args.peek())));
    return {};
}

bool ClientFilter::agree(const Traits& traits, const Session& session, bool expected) {
    const auto is = [expected](const std::optional<std::string>& wish, Bytes text) {
        return !wish || (!wish->empty() && *wish == text) == expected;
    };
    const auto has = [expected](const std::string& letters, const std::string& some) {
        return some.empty() || has_all(letters, some) == expected;
    };
    const std::vector<std::uint64_t>& ids = traits.ids;
    const bool has_id = ids.empty() || (std::find(ids.begin(), ids.end(), session.id) != ids.end()) == expected;
    // The links of a slot migration have no type, so that CLIENT KILL TYPE NORMAL does not end it.
    const bool is_migration = session.import_slots != nullptr || session.is_slot_export;
    const bool has_type = !traits.type || (session.client_class == *traits.type && !is_migration) == expected;
    const bool has_db = !traits.db || (session.db_index == *traits.db) == expected;
    return has_id && has_type && has_db && is(traits.user, session.user_name()) &&
           is(traits.address, session.peer_address) && is(traits.local_address, session.local_address) &&
           is(traits.ip, host_part(session.peer_address)) && is(traits.name, session.name) &&
           is(traits.lib_name, session.lib_name) && is(traits.lib_ver, session.lib_ver) &&
           (traits.flags.empty() || has(client_flags(session), traits.flags)) &&
           has(session.understands_redirect ? "r" : "", traits.capabilities);
}

bool ClientFilter::matches(const Session& session, const Session& caller, std::int64_t now_ms) const {
    if (skip_caller_ && &session == &caller) return false;
    const auto lasts = [now_ms](const std::optional<std::int64_t>& seconds, std::int64_t since_ms) {
        return !seconds || (now_ms - since_ms) / 1000 >= *seconds;
    };
    return agree(wanted_, session, true) && agree(unwanted_, session, false) && lasts(min_age_s_, session.created_ms) &&
           lasts(min_idle_s_, session.last_used_ms);
}

}  // namespace keel
