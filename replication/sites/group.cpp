// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/group.h"

#include <fmt/core.h>

#include <utility>

#include "conf/site_name.h"

namespace keel::sites {

namespace {

// In the year 2225. The stamps that a site issues after it must still be valid.
constexpr Time kMaxAcceptedTime = kMaxTime - kMaxTime / 8;

bool is_valid_id(SiteId site) { return site != 0 && site != kAnySite; }

Member read_member(WireReader& in) {
    Member member{in.fixed<SiteId>(),
                  std::string{in.text()},
                  in.time(),
                  in.time(),
                  in.time(),
                  in.fixed<std::uint32_t>(),
                  static_cast<Member::State>(in.byte())};
    for (std::size_t left = in.count(); left > 0; --left) member.forgotten.push_back(in.fixed<SiteId>());
    in.require(is_valid_id(member.id) && is_valid_site_name(member.name) && member.state <= Member::State::removed &&
               member.frontier <= member.last && member.last <= kMaxAcceptedTime);
    return member;
}

Proposal read_proposal(WireReader& in) {
    Proposal proposal{in.stamp(), std::string{in.text()}};
    for (std::size_t left = in.count(); left > 0; --left) proposal.agreed.push_back(in.fixed<SiteId>());
    return proposal;
}

// Nothing if there are none, so that version 0.2.0 can read the group.
void write_proposals(WireWriter& writer, const std::vector<Proposal>& proposals) {
    if (proposals.empty()) return;
    writer.varint(proposals.size());
    for (const Proposal& proposal : proposals) {
        writer.stamp(proposal.stamp);
        writer.text(proposal.prefix);
        writer.varint(proposal.agreed.size());
        for (const SiteId site : proposal.agreed) writer.fixed(site);
    }
}

}  // namespace

Error lost_writes(const Member& member) {
    return Error{
        fmt::format("site '{0}' has lost writes that it had sent, as after a restore or a failover "
                    "without voters. Run SITE "
                    "FORGET {0} at another site, then SITE JOIN with DISCARD at '{0}'",
                    member.name)};
}

Group::Group(SiteId self, Bytes name, std::vector<std::string> prefixes, Time now)
    : prefixes_(std::move(prefixes)), members_{{self, std::string{name}, now, now, now}}, newest_(now), stable_(now) {}

Result<Group> Group::decode(Bytes bytes) {
    WireReader in{bytes};
    Group group;
    const auto self = in.fixed<SiteId>();
    for (std::size_t left = in.count(); left > 0; --left) group.prefixes_.emplace_back(in.text());
    for (std::size_t left = in.count(); left > 0; --left) {
        Member member = read_member(in);
        in.require(group.find(member.id) == nullptr);
        if (member.id == self) group.self_ = group.members_.size();
        group.newest_ = std::max(group.newest_, member.last);
        group.members_.push_back(std::move(member));
    }
    group.restarts_ = read_restarts(in);
    for (const Restart& restart : group.restarts_) in.require(group.has(restart.stamp));
    if (!in.rest().empty()) {
        for (std::size_t left = in.count(); left > 0; --left) group.proposals_.push_back(read_proposal(in));
        in.require(!group.proposals_.empty());
    }
    if (!in.is_complete() || group.prefixes_.empty() || group.find(self) == nullptr || !group.self().is_active() ||
        group.self().frontier > group.frontier())
        return Error{"the list of sites is corrupt"};
    group.stable_ = group.least(&Member::frontier);
    return group;
}

void Group::encode(std::string& out, SiteId self) const {
    WireWriter writer{out};
    writer.fixed(self);
    writer.varint(prefixes_.size());
    for (const std::string& prefix : prefixes_) writer.text(prefix);
    writer.varint(members_.size());
    for (const Member& member : members_) {
        writer.fixed(member.id);
        writer.text(member.name);
        for (const Time time : {member.last, member.joined, member.frontier}) writer.fixed(time);
        writer.fixed(member.hash);
        writer.byte(static_cast<std::uint8_t>(member.state));
        writer.varint(member.forgotten.size());
        for (const SiteId site : member.forgotten) writer.fixed(site);
    }
    write_restarts(writer, restarts_);
    write_proposals(writer, proposals_);
}

bool Group::shares(Bytes key) const {
    return std::ranges::any_of(prefixes_, [key](const std::string& prefix) { return key.starts_with(prefix); });
}

const Member* Group::awaited_by(const Proposal& proposal) const {
    const auto found = std::ranges::find_if(members_, [&proposal](const Member& one) {
        return one.state != Member::State::removed && !proposal.has_agreed(one.id);
    });
    return found == members_.end() ? nullptr : &*found;
}

const Member* Group::find(SiteId site) const {
    const auto found = std::ranges::find(members_, site, &Member::id);
    return found == members_.end() ? nullptr : &*found;
}

Member& Group::member(SiteId site) { return *std::ranges::find(members_, site, &Member::id); }

const Member* Group::find_active(Bytes name) const {
    const auto found =
        std::ranges::find_if(members_, [name](const Member& one) { return one.is_active() && one.name == name; });
    return found == members_.end() ? nullptr : &*found;
}

// The frontiers of all sites stop with a silent one, so they show only a site that sends but does not receive.
const Member& Group::slowest() const {
    constexpr Time kHeartbeatsTime = 3000 * kTimePerMs;
    Time Member::*const field = frontier() <= stable_ + kHeartbeatsTime ? &Member::last : &Member::frontier;
    const Member* slowest = &self();
    for (const Member& one : members_) {
        if (one.is_active() && &one != &self() && (slowest == &self() || one.*field < slowest->*field)) slowest = &one;
    }
    return *slowest;
}

VersionVector Group::vector() const {
    VersionVector vector;
    for (const Member& one : members_) {
        if (one.state != Member::State::removed || one.last > stable_) vector.raise(Stamp{one.last, one.id});
    }
    return vector;
}

Time Group::least(Time Member::*field) const {
    Time time = self().*field;
    for (const Member& one : members_) {
        if (one.state != Member::State::removed) time = std::min(time, one.*field);
    }
    return time;
}

bool Group::has(const Stamp& stamp) const {
    const Member* const author = find(stamp.site);
    return author != nullptr && stamp.time <= author->last;
}

Time Group::distance_to(const VersionVector& other) const {
    Time distance = 0;
    for (const Stamp& stamp : other.stamps()) {
        const Member* const author = find(stamp.site);
        if (author != nullptr && author->state == Member::State::removed) continue;
        const Time last = author != nullptr ? author->last : stable_;
        distance = std::max(distance, stamp.time - std::min(stamp.time, last));
    }
    return distance;
}

Status Group::check(const Record& record) const {
    const Member* const author = find(record.stamp.site);
    if (author == nullptr || author->state == Member::State::removed)
        return Error{"a record is from a site that is not in the group"};
    if (record.previous_hash != author->hash || record.stamp.time <= author->last) return lost_writes(*author);
    return record.stamp.time <= kMaxAcceptedTime && has_valid_body(record, *author) ? Status{} : Status{kInvalidRecord};
}

bool Group::has_valid_body(const Record& record, const Member& author) const {
    if (record.kind == RecordKind::changes) return record.has_valid_changes(author.frontier);
    if (record.kind == RecordKind::restart) return record.body.size() == sizeof(std::uint64_t);
    WireReader in{record.body};
    if (record.kind == RecordKind::heartbeat) {
        const Time announced = in.time();
        const Time limit = &author == &self() ? frontier() : record.stamp.time;
        return in.is_complete() && announced >= author.frontier && announced <= limit;
    }
    if (record.kind >= RecordKind::proposal) {
        if (record.kind != RecordKind::proposal) in.require(has(in.stamp()));
        if (record.kind != RecordKind::decision) in.text();
        return in.is_complete();
    }
    const auto site = in.fixed<SiteId>();
    if (record.kind == RecordKind::forget)
        return in.is_complete() && find(site) != nullptr && site != self().id && site != author.id &&
               !author.has_forgotten(site);
    return is_valid_site_name(in.text()) && in.is_complete() && is_valid_id(site) && find(site) == nullptr;
}

void Group::apply(const Record& record) {
    const Time time = record.stamp.time;
    Member& author = member(record.stamp.site);
    KEEL_CHECK(time > author.last && record.previous_hash == author.hash);  // invariant 1
    const Time previous = std::exchange(author.last, time);
    author.hash = record.hash();
    newest_ = std::max(newest_, time);
    WireReader in{record.body};
    switch (record.kind) {
        case RecordKind::changes: return;
        case RecordKind::restart: {
            const Restart restart{record.stamp, previous, author.hash};
            restarts_.insert(std::ranges::upper_bound(restarts_, restart), restart);
            return;
        }
        case RecordKind::heartbeat: author.frontier = in.time(); break;
        case RecordKind::join:  // the new site starts as a copy of the author
            members_.push_back({.id = in.fixed<SiteId>(),
                                .name = std::string{in.text()},
                                .last = time,
                                .joined = time,
                                .frontier = author.frontier,
                                .forgotten = author.forgotten});
            break;
        case RecordKind::proposal: proposals_.push_back({record.stamp, std::string{in.text()}}); break;
        case RecordKind::answer: apply_answer(author, in); break;
        case RecordKind::decision: apply_decision(in.stamp()); break;
        case RecordKind::forget: {
            Member& target = member(author.forgotten.emplace_back(in.fixed<SiteId>()));
            target.state = std::max(target.state, Member::State::leaving);
            remove_forgotten();
        }
    }
    const Time before = std::exchange(stable_, least(&Member::frontier));
    KEEL_CHECK(stable_ >= before);  // invariant 2
    restarts_.erase(restarts_.begin(),
                    std::ranges::upper_bound(restarts_, Stamp::end_of(stable_), {}, &Restart::stamp));
}

void Group::apply_answer(const Member& author, WireReader& in) {
    const auto proposal = std::ranges::find(proposals_, in.stamp(), &Proposal::stamp);
    if (proposal == proposals_.end()) return;  // another site has objected
    const Bytes objection = in.text();
    if (objection.empty()) {
        if (!proposal->has_agreed(author.id)) proposal->agreed.push_back(author.id);
        return;
    }
    if (proposal->stamp.site == self().id)
        objection_ = {proposal->stamp, fmt::format("at site '{}', {}", author.name, objection)};
    proposals_.erase(proposal);
}

void Group::apply_decision(const Stamp& stamp) {
    const auto proposal = std::ranges::find(proposals_, stamp, &Proposal::stamp);
    if (proposal == proposals_.end()) return;  // another site has decided too
    if (!shares(proposal->prefix)) prefixes_.push_back(std::move(proposal->prefix));
    proposals_.erase(proposal);
}

void Group::remove_forgotten() {
    for (const Member& leaving : members_) {
        const auto may_receive = [&](const Member& one) { return one.is_active() && !one.has_forgotten(leaving.id); };
        if (leaving.state == Member::State::leaving && std::ranges::any_of(members_, may_receive)) return;
    }
    for (Member& one : members_) {
        if (one.state == Member::State::leaving) one.state = Member::State::removed;  // invariant 3
    }
}

}  // namespace keel::sites
