// SPDX-License-Identifier: BSD-3-Clause
//
// SITE WAIT, CONFLICTS, UNSENT and APPLY, and SITELINK FOLLOW.
#include <set>

#include "protocol/base/number.h"
#include "replication/sites/compression.h"
#include "server/core/waiters.h"
#include "server/replication/replicator.h"
#include "server/sites/handlers.h"
#include "server/sites/site_service.h"

namespace keel::sites {

namespace {

std::int64_t count_confirmations(SiteService& service, Time time) {
    const Site* const site = service.site().get();
    const SiteLinks* const links = service.links();
    if (links == nullptr) return 0;
    return std::ranges::count_if(site->group().members(), [&](const Member& member) {
        return member.is_active() && &member != &site->group().self() && links->confirmed_by(member) >= time;
    });
}

void write_conflict(Reply& reply, const Group& group, const Conflict& conflict) {
    const auto write_stamp = [&](Bytes site_field, Bytes time_field, const Stamp& stamp) {
        const Member* const member = group.find(stamp.site);
        reply.bulk(site_field);
        reply.bulk(member != nullptr ? Bytes{member->name} : Bytes{"(expiry)"});
        reply.bulk(time_field);
        reply.integer(ms_of(stamp.time));
    };
    reply.map(7);
    reply.bulk("key");
    reply.bulk(conflict.key);
    reply.bulk("member");
    reply.bulk(conflict.cell);
    reply.bulk("subject");
    reply.bulk(conflict.op == Op::ttl ? Bytes{"ttl"} : Bytes{"value"});
    write_stamp("loser", "loser-time", conflict.loser);
    write_stamp("winner", "winner-time", conflict.winner);
}

Result<std::string> read_records(const Chunk& chunk) {
    if (chunk.bytes != nullptr) return *chunk.bytes;
    KEEL_TRY(const std::string compressed, chunk.spilled->read_compressed());
    return decompress(compressed);
}

Result<std::set<Bytes>> unsent_keys(const Site& site, Bytes records, const KeyAccess& access) {
    std::set<Bytes> keys;
    while (!records.empty()) {
        KEEL_TRY(const Record record, Record::take(records));
        if (!site.may_be_unsent(record)) continue;
        for (ChangeReader reader{record}; const Change* const change = reader.next();) {
            if (change->op != Op::expire && access.allows(change->key, Use::read)) keys.insert(change->key);
        }
    }
    return keys;
}

void write_unsent(Reply& out, std::uint64_t cursor, const auto& keys) {
    out.array(2);
    out.bulk(std::to_string(cursor));
    out.array(keys.size());
    for (const Bytes key : keys) out.bulk(key);
}

// Of a server that has lost its data. Clients have written them before it learned of its group.
void write_keys_of_lost_group(Context& cx, std::uint64_t cursor) {
    constexpr std::size_t kKeysPerCall = 1000;
    const KeyAccess access = cx.key_access(0);
    std::vector<Bytes> keys;
    std::size_t visited = 0;
    do {
        cursor = cx.keyspace.db(0).scan(KeyScope::stored, cursor, [&](const Entry& entry) {
            ++visited;
            if (cx.keyspace.shared.has_prefix(entry.key()) && access.allows(entry.key(), Use::read))
                keys.push_back(entry.key());
        });
    } while (cursor != 0 && visited < kKeysPerCall);
    write_unsent(cx.reply(), cursor, keys);
}

}  // namespace

// SITE WAIT count timeout
Status site_wait(SiteService& service, Context& cx) {
    const auto wanted = cx.args.next<std::int64_t>();
    const auto timeout = cx.args.next<Bytes>();
    KEEL_TRY(cx.args.done());
    KEEL_TRY(const std::int64_t timeout_ms, parse_timeout_ms(timeout));
    const Dependencies& deps = service.deps();
    if (service.site().get() == nullptr) return kNotInGroup;
    if (deps.role.is_replica) return Error{"ERR SITE WAIT cannot be used on a replica"};
    Session& session = session_of(cx);
    KEEL_TRY(deps.replicator.last_write_offset(session));  // fails if a failover has lost the client's last write
    if (session.written_to != 0 && session.written_to <= service.discarded_until)
        return Error{"ERR SITE JOIN has replaced the shared keys since this client's last write"};

    // All writes of the site so far, which travel together with the client's.
    const Time time = std::max(service.site()->last_write(), service.site()->group().stable());
    const auto count = [&service, time] { return count_confirmations(service, time); };
    const auto write = [count](Reply& out) { out.integer(count()); };
    if (count() >= wanted) return write(cx.reply()), Status{};
    const auto check = [&deps, count, write, wanted](Session& waiting) {
        if (count() >= wanted) deps.waiters.reply(waiting.id, write);
    };
    deps.waiters.suspend(session, {.reason = WaitReason::sites,
                                   .timeout_ms = timeout_ms,
                                   .no_majority_error = timeout_ms == 0 ? &kUnblockedWithoutMajority : nullptr,
                                   .timeout_reply = write,
                                   .check = check});
    return {};
}

// SITE CONFLICTS [count]
Status site_conflicts(SiteService& service, Context& cx) {
    constexpr std::int64_t kDefaultCount = 10;
    const std::int64_t count = cx.args.more() ? cx.args.next<std::int64_t>() : kDefaultCount;
    KEEL_TRY(cx.args.done());
    if (count < 0) return errors::kMustBePositive;
    const Site* const site = service.site().get();
    if (site == nullptr) return kNotInGroup;
    const KeyAccess access = cx.key_access(0);
    std::vector<const Conflict*> shown;
    for (std::size_t i = 0; i < site->conflicts().size() && std::cmp_less(shown.size(), count); ++i) {
        const Conflict& conflict = site->conflicts().at(i);
        const bool may_be_truncated = conflict.key.size() == ConflictLog::kMaxNameBytes;
        if (may_be_truncated ? !access.is_restricted() : access.allows(conflict.key, Use::read))
            shown.push_back(&conflict);
    }
    cx.reply().array(shown.size());
    for (const Conflict* const conflict : shown) write_conflict(cx.reply(), site->group(), *conflict);
    return {};
}

// SITE UNSENT cursor
// The cursor is a position in the journal. A call reads one chunk.
Status site_unsent(SiteService& service, Context& cx) {
    const std::optional<std::uint64_t> cursor = parse_unsigned(cx.args.next<Bytes>());
    if (!cursor) return Error{"ERR invalid cursor"};
    const Site* const site = service.site().get();
    if (site == nullptr) return kNotInGroup;
    if (site->has_lost_group()) return write_keys_of_lost_group(cx, *cursor), Status{};
    const Chunk* const chunk = site->journal().chunk_at(*cursor);
    KEEL_TRY(const std::string records, with_code("ERR ", chunk != nullptr ? read_records(*chunk) : std::string{}));
    KEEL_TRY(const std::set<Bytes> keys, with_code("ERR ", unsent_keys(*site, records, cx.key_access(0))));
    const bool is_last = chunk == nullptr || chunk->end == site->journal().end();
    write_unsent(cx.reply(), is_last ? 0 : chunk->end, keys);
    return {};
}

// SITE APPLY piece [piece ...]
Status site_apply(SiteService& service, Context& cx) {
    if (!cx.caller->is_obeyed) return Error{"ERR SITE APPLY is accepted only from the AOF and from the primary"};
    const std::span<const Bytes> pieces = cx.args.rest();
    std::string joined;
    for (const Bytes piece : pieces.first(pieces.size() > 1 ? pieces.size() : 0)) joined += piece;
    KEEL_TRY(with_code("ERR ", service.site().load(kSiteField, pieces.size() > 1 ? joined : pieces[0])));
    cx.reply().ok();
    return {};
}

// SITELINK FOLLOW greeting
Status sitelink_follow(SiteService& service, Context& cx) {
    auto bytes = cx.args.next<Bytes>();
    KEEL_TRY(SiteLinks* const links, with_code(kUnavailableCode, service.working_links()));
    KEEL_TRY(const Greeting receiver, with_code(kRefusedCode, Greeting::take(bytes)));
    const Group& group = service.site()->group();
    const bool is_unknown = receiver.group == group.id() && group.find(receiver.site) == nullptr;
    KEEL_TRY(with_code(is_unknown ? kUnavailableCode : kRefusedCode, check_peer(group, receiver)));
    links->add_outbound(session_of(cx), receiver);
    return {};
}

}  // namespace keel::sites
