// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/site.h"

#include <fmt/core.h>

#include <utility>

#include "conf/site_name.h"
#include "replication/sites/compression.h"

namespace keel::sites {

Site::Site(Group group, bool is_joining) : group_(std::move(group)), is_joining_(is_joining) {
    history_.set_stable(group_.stable());
}

bool Site::has_recent_changes() const { return last_change_ + 1000 * kTimePerMs > group_.stable(); }

// ---- Records of this site

void Site::note_restart(UnixMs now_ms, UnixMs wall_ms) {
    if (!std::exchange(needs_restart_record_, false)) return;
    std::string body;
    WireWriter{body}.fixed(static_cast<std::uint64_t>(wall_ms));
    open_stamp(now_ms);
    write_record(RecordKind::restart, body);
}

const Stamp& Site::open_stamp(UnixMs now_ms) {
    KEEL_CHECK(!is_joining_);
    note_restart(now_ms, now_ms);
    if (!open_.is_set()) open_ = {std::max(time_of(now_ms), group_.newest()) + 1, group_.self().id};  // invariant 1
    return open_;
}

void Site::record(Change change, UnixMs now_ms) {
    const History::Outcome outcome = history_.merge(open_stamp(now_ms), change, nullptr);
    KEEL_CHECK(!outcome.winner.is_set());
    change.replaced = outcome.replaced.time;
    changes_.add(change, open_.time);
}

bool Site::may_expire(Bytes key, UnixMs expiry_ms) const {
    return std::max(time_of(expiry_ms), history_.last_place(key).time) <= group_.frontier();
}

// At the earliest place that is allowed, so that it spares what other sites wrote after the key had expired there.
void Site::record_expiry(Bytes key, UnixMs expiry_ms, UnixMs now_ms) {
    const Stamp place =
        std::max(Stamp::end_of(std::max(time_of(expiry_ms), group_.frontier())), history_.last_place(key));
    const Change expiry{.op = Op::expire, .key = key, .place = std::min(place, open_stamp(now_ms))};
    note_missed_ttl(expiry);
    record(expiry, now_ms);
}

bool Site::may_withdraw(Bytes key, UnixMs expiry_ms, absl::FunctionRef<Time(const Member&)> reach) const {
    const Time created = history_.created(key);
    const Time place = std::max(time_of(expiry_ms), history_.last_place(key).time);
    return std::ranges::all_of(group_.members(), [&](const Member& one) {
        return one.state == Member::State::removed || one.last >= place || std::max(one.last, reach(one)) < created;
    });
}

void Site::record_withdrawal(Bytes key, UnixMs now_ms) {
    const Stamp place = std::max(Stamp::end_of(group_.frontier()), history_.last_place(key));
    record({.op = Op::expire, .key = key, .place = std::min(place, open_stamp(now_ms))}, now_ms);
}

void Site::commit() {
    if (!open_.is_set()) return;
    write_record(RecordKind::changes, changes_.body());
    changes_.clear();
}

void Site::write_record(RecordKind kind, Bytes body) {
    KEEL_CHECK(kind == RecordKind::changes || changes_.body().empty());  // invariant 3
    Record record{std::exchange(open_, {}), group_.self().hash, kind, body};
    record.append_to(log());
    append(record);
}

void Site::heartbeat(UnixMs now_ms) {
    for (const Member& member : group_.members()) {
        if (member.state == Member::State::leaving && !group_.self().has_forgotten(member.id))
            write_forget(member.id, now_ms);
    }
    std::string body;
    WireWriter{body}.fixed(group_.frontier());
    open_stamp(now_ms);
    write_record(RecordKind::heartbeat, body);
}

Status Site::admit(SiteId site, Bytes name, UnixMs now_ms) {
    if (const Member* const known = group_.find_active(name)) {
        if (known->id == site && known->last == known->joined && known != &group_.self()) return {};
        return Error{fmt::format(
            "the group already has a site '{0}'. Choose another site-name, or run SITE FORGET {0} first", name)};
    }
    if (!is_valid_site_name(name) || site == 0 || site == kAnySite || group_.find(site) != nullptr)
        return Error{"the name or the id of the new site cannot be used"};
    if (std::cmp_greater_equal(std::ranges::count_if(group_.members(), &Member::is_active), kMaxSites))
        return Error{fmt::format("a group has at most {} sites", kMaxSites)};
    // So each site that a decision concerns has joined before the answer of its sponsor.
    if (!group_.proposals().empty()) return Error{"the group is adding a prefix. Try again when SITE SHARE has ended"};
    constexpr std::size_t kMaxJoins = 2048;  // removed sites stay in the list, whose length the format limits
    if (group_.members().size() >= kMaxJoins)
        return Error{fmt::format("the group has had {} sites. Run SITE LEAVE, and create a new group", kMaxJoins)};
    std::string body;
    WireWriter writer{body};
    writer.fixed(site);
    writer.text(name);
    open_stamp(now_ms);
    write_record(RecordKind::join, body);
    return {};
}

// Concurrent joins can give two sites the same name.
Status Site::forget(Bytes name, UnixMs now_ms) {
    if (name == group_.self().name) return Error{"a site cannot forget itself. Run the command at another site"};
    if (group_.find_active(name) == nullptr) return Error{"the group has no such site"};
    while (const Member* const member = group_.find_active(name)) write_forget(member->id, now_ms);
    return {};
}

void Site::write_forget(SiteId site, UnixMs now_ms) {
    std::string body;
    WireWriter{body}.fixed(site);
    open_stamp(now_ms);
    write_record(RecordKind::forget, body);
}

Result<Stamp> Site::propose(Bytes prefix, UnixMs now_ms) {
    if (group_.prefixes().size() + group_.proposals().size() >= kMaxPrefixes)
        return Error{fmt::format("a group has at most {} prefixes", kMaxPrefixes)};
    std::string body;
    WireWriter{body}.text(prefix);
    const Stamp stamp = open_stamp(now_ms);
    write_record(RecordKind::proposal, body);
    return stamp;
}

const Proposal* Site::open_proposal() const {
    const auto is_open = [this](const Proposal& one) {
        return !one.has_agreed(group_.self().id) || group_.awaited_by(one) == nullptr;
    };
    const auto found = std::ranges::find_if(group_.proposals(), is_open);
    return found == group_.proposals().end() ? nullptr : &*found;
}

void Site::answer(Stamp proposal, Bytes objection, UnixMs now_ms) {
    std::string body;
    WireWriter writer{body};
    writer.stamp(proposal);
    writer.text(objection);
    open_stamp(now_ms);
    write_record(RecordKind::answer, body);
}

void Site::decide(const Proposal& proposal, UnixMs now_ms) {
    KEEL_CHECK(group_.awaited_by(proposal) == nullptr);
    std::string body;
    WireWriter{body}.stamp(proposal.stamp);
    open_stamp(now_ms);
    write_record(RecordKind::decision, body);
}

// ---- All records

Status Site::merge(const Record& record, Data& data, UnixMs now_ms) {
    KEEL_CHECK(!open_.is_set() && !is_joining_);  // invariant 3
    KEEL_TRY(group_.check(record));
    expire_recreated_keys(record, data, now_ms);
    for (ChangeReader reader{record}; const Change* const change = reader.next();) {
        const bool is_noted = change->op == Op::expire && note_missed_ttl(*change);
        const History::Outcome outcome = history_.merge(record.stamp, *change, &data);
        if (!is_noted) note_conflict(record.stamp, *change, outcome);
    }
    log().append(record.bytes);
    append(record);
    return {};
}

// Another site has created a key after it had expired here. As before a local write, the old key is removed first, or the
// new TTL would bring its cells back. They stay if a third site may have extended the TTL in time.
void Site::expire_recreated_keys(const Record& record, Data& data, UnixMs now_ms) {
    for (ChangeReader reader{record}; const Change* const change = reader.next();) {
        const bool replaces_key = change->op == Op::put && change->type == CellType::string;
        if (!change->has_cell() || !change->sets_expiry || replaces_key) continue;
        const UnixMs expiry_ms = data.expiry_of(change->key);
        if (expiry_ms == kNoExpiry || expiry_ms > now_ms) continue;
        const Time place = std::max(time_of(expiry_ms), history_.last_place(change->key).time);
        const auto may_have_extended = [&](const Member& one) {
            return one.last < place && one.state != Member::State::removed && one.id != record.stamp.site &&
                   &one != &group_.self();
        };
        if (place >= record.stamp.time || std::ranges::any_of(group_.members(), may_have_extended)) continue;
        record_expiry(change->key, expiry_ms, now_ms);
        data.erase(change->key, true);
    }
    commit();
}

// Before an expiry is applied. When the write or the TTL arrives, a later change can still extend the TTL.
bool Site::note_missed_ttl(const Change& change) {
    const std::optional<History::MissedTtl> missed = history_.missed_ttl(change.key);
    if (!missed || change.place < missed->write) return false;
    conflicts_.add(change, missed->write, missed->ttl);
    return true;
}

// Delivery is causal, so a change that arrives after a later one is concurrent with it. One that overwrites is concurrent
// with the old value if its writer had not seen that.
void Site::note_conflict(const Stamp& stamp, const Change& change, const History::Outcome& outcome) {
    if (outcome.winner.is_set()) {
        if (change.op != Op::expire) conflicts_.add(change, stamp, outcome.winner);
        return;
    }
    const Stamp& old = outcome.replaced;
    if (old.time <= change.replaced || old.site == stamp.site || old.site == kAnySite) return;
    if (old.time > group_.find(stamp.site)->frontier)
        conflicts_.add(change, old, change.op == Op::expire ? Stamp::end_of(change.place.time) : stamp);
}

void Site::append(const Record& record) {
    const Time stable = group_.stable();
    group_.apply(record);
    add_to_journal(record);
    if (group_.stable() == stable) return;
    history_.set_stable(group_.stable());
    journal_.close_chunk();
}

void Site::add_to_journal(const Record& record) {
    journal_.append(record);
    journaled_.raise(record.stamp);
    if (record.kind != RecordKind::changes) return;
    last_change_ = std::max(last_change_, record.stamp.time);
    if (record.stamp.site == group_.self().id) last_write_ = record.stamp.time;
}

void Site::collect_garbage() {
    constexpr std::size_t kKeysPerStep = 128;
    if (journal_.can_trim(group_.stable())) journal_.trim();
    history_.prune(kKeysPerStep);
}

// ---- Persistence

std::string& Site::log() {
    if (log_.empty()) log_.append(make_part(PartKind::records));
    return log_;
}

void Site::take_log(absl::FunctionRef<void(Bytes part)> write) {
    if (log_.empty()) return;
    write(log_);
    clear_buffer(log_);
}

SavedValues::Producer Site::save(std::optional<SiteId> joiner) const {
    std::string first = make_part(joiner || is_joining_ ? PartKind::joining : PartKind::group);
    group_.encode(first, joiner.value_or(group_.self().id));
    auto chunks = std::make_shared<std::vector<std::pair<ChunkBytes, std::shared_ptr<const SpilledChunk>>>>();
    chunks->reserve(journal_.chunks().size());
    for (const Chunk& chunk : journal_.chunks())
        chunks->emplace_back(journal_.is_open(chunk) ? std::make_shared<std::string>(*chunk.bytes) : chunk.bytes,
                             chunk.spilled);
    return [first = std::move(first), chunks](SavedValues::Sink sink) -> Status {
        KEEL_TRY(sink(first));
        for (const auto& [bytes, spilled] : *chunks) {
            KEEL_TRY(const std::string read, bytes != nullptr ? Result{std::string{}} : spilled->read_compressed());
            KEEL_TRY(
                sink(bytes != nullptr ? make_part(PartKind::journal, *bytes) : make_part(PartKind::compressed, read)));
        }
        return {};
    };
}

Result<std::unique_ptr<Site>> Site::load(std::unique_ptr<Site>& site, Bytes bytes) {
    KEEL_TRY(const Part part, parse_part(bytes));
    if (part.kind == PartKind::leave) return std::exchange(site, nullptr);
    if (part.kind == PartKind::group || part.kind == PartKind::joining) {
        KEEL_TRY(Group group, Group::decode(part.content));
        return std::exchange(site, std::make_unique<Site>(std::move(group), part.kind == PartKind::joining));
    }
    if (site == nullptr) return Error{"a record of a site precedes the list of sites"};
    site->needs_restart_record_ = true;
    if (part.kind == PartKind::joined) site->is_joining_ = false;
    KEEL_TRY(part.kind == PartKind::records      ? site->load_new_records(part.content)
             : part.kind == PartKind::compressed ? site->load_compressed_records(part.content)
                                                 : site->load_saved_records(part.content));
    return std::unique_ptr<Site>{};
}

Status Site::load_new_records(Bytes records) {
    while (!records.empty()) {
        KEEL_TRY(const Record record, Record::take(records));
        KEEL_TRY(group_.check(record));
        for (ChangeReader reader{record}; const Change* const change = reader.next();)
            history_.merge(record.stamp, *change, nullptr);
        append(record);
    }
    return {};
}

Status Site::load_saved_records(Bytes records) {
    History::Batch batch{history_};
    while (!records.empty()) {
        KEEL_TRY(const Record record, Record::take(records));
        if (!group_.has(record.stamp) || journaled_.covers(record.stamp) || !record.has_valid_changes())
            return kInvalidRecord;
        // A later change of the same key may have been dropped already, so the history must not have it either.
        if (record.stamp.time <= group_.stable()) continue;
        for (ChangeReader reader{record}; const Change* const change = reader.next();) batch.add(record.stamp, *change);
        add_to_journal(record);
    }
    return {};
}

// The chunk is about to be spilled again, and compressing it would take longer than loading it.
Status Site::load_compressed_records(Bytes frame) {
    KEEL_TRY(const std::string records, decompress(frame));
    journal_.close_chunk();
    const std::uint64_t begin = journal_.end();
    KEEL_TRY(load_saved_records(records));
    if (journal_.end() - begin == records.size()) journal_.keep_frame(begin, frame);
    return {};
}

}  // namespace keel::sites
