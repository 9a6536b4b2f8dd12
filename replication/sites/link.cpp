// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/link.h"

#include <fmt/core.h>

#include <utility>

#include "replication/sites/compression.h"

namespace keel::sites {

namespace {

Error own_loss(const Group& group) {
    return Error{
        fmt::format("site '{0}' has older data than it has reported, as after a restore or a failover "
                    "without voters. Run SITE "
                    "FORGET {0} at another site, then SITE JOIN with DISCARD at '{0}'",
                    group.self().name)};
}

// `follower` has the new records of the restored site, and `other` the lost ones.
Error fork_error(const Group& group, const Member& restored, Bytes follower, Bytes other) {
    if (&restored == &group.self()) return own_loss(group);
    if (restored.name == follower || restored.name == other) return lost_writes(restored);
    return Error{
        fmt::format("sites '{1}' and '{2}' have different writes of site '{0}', as after its restore from a backup. "
                    "Run SITE FORGET for '{0}' and '{1}' at '{2}', then SITE JOIN with DISCARD at both",
                    restored.name, follower, other)};
}

// A new site delivers its own join if its sponsor cannot. But a site that is leaving must not get its records in that way:
// the others remove it without waiting for a site that they do not know.
Status check_sender(const Group& group, const Greeting& sender) {
    const bool is_new = sender.group == group.id() && group.find(sender.site) == nullptr;
    if (is_new && std::ranges::count(group.members(), Member::State::leaving, &Member::state) == 0) return {};
    return check_peer(group, sender);
}

Status check_branches(const Group& group, const Greeting& peer, Bytes peer_name) {
    if (group.restarts() == peer.restarts) return {};
    for (const Restart& restart : group.restarts()) {
        if (has_bypassed(restart, peer.restarts, peer.vector.of(restart.stamp.site), peer.stable))
            return fork_error(group, *group.find(restart.stamp.site), group.self().name, peer_name);
    }
    for (const Restart& restart : peer.restarts) {
        const Member* const author = group.find(restart.stamp.site);
        if (author != nullptr && has_bypassed(restart, group.restarts(), author->last, group.stable()))
            return fork_error(group, *author, peer_name, group.self().name);
    }
    return {};
}

Status check_skew(const Group& group, const Stamp& stamp, const Receiver::Limits& limits) {
    const std::int64_t ahead_ms = ms_of(stamp.time) - limits.now_ms;
    if (ahead_ms <= limits.max_skew_ms) return {};
    const Member* const author = group.find(stamp.site);
    if (author == nullptr) return kInvalidRecord;
    return Error{fmt::format("the clock of site '{}' is ahead of that of '{}' by more than site-max-clock-skew ({} ms)",
                             author->name, group.self().name, limits.max_skew_ms)};
}

// The join of an unknown author was taken for a duplicate, because a restored site with a slow clock wrote it.
Status check_author(const Group& group, const Stamp& stamp, Bytes sender_name) {
    const Member* const author = group.find(stamp.site);
    if (author != nullptr && author->state != Member::State::removed) return {};
    return Error{
        fmt::format("site '{0}' has writes from outside the group, as after a restore or a join during a removal. Run "
                    "SITE FORGET {0} wherever INFO sites lists it, then SITE JOIN with DISCARD at '{0}'",
                    sender_name)};
}

}  // namespace

Greeting Greeting::of(const Site& site, VersionVector vector) {
    Greeting greeting{site.group().id(), site.group().self().id, site.group().stable(), std::move(vector)};
    for (const Restart& restart : site.group().restarts()) {
        if (greeting.vector.covers(restart.stamp)) greeting.restarts.push_back(restart);
    }
    return greeting;
}

Result<Greeting> Greeting::take(Bytes& input) {
    constexpr std::size_t kMaxComplaintBytes = 512;
    WireReader in{input};
    if (const std::uint8_t version = in.byte(); version != kFormatVersion)
        return Error{fmt::format("the sites use the protocol versions {} and {}", kFormatVersion, version)};
    Greeting greeting{in.fixed<SiteId>(),
                      in.fixed<SiteId>(),
                      in.time(),
                      in.vector(),
                      std::string{in.text().substr(0, kMaxComplaintBytes)},
                      read_restarts(in)};
    if (!in.is_valid()) return Error{"a message is corrupt"};
    input = in.rest();
    return greeting;
}

std::string Greeting::encode() const {
    std::string out;
    WireWriter writer{out};
    writer.byte(kFormatVersion);
    writer.fixed(group);
    writer.fixed(site);
    writer.fixed(stable);
    writer.vector(vector);
    writer.text(complaint);
    write_restarts(writer, restarts);
    return out;
}

bool Greeting::continues(const Greeting& other) const {
    const auto has = [this](const Restart& restart) {
        return restart.stamp.time <= stable || std::ranges::binary_search(restarts, restart);
    };
    return site == other.site && stable >= other.stable && std::ranges::all_of(other.restarts, has);
}

Status check_peer(const Group& group, const Greeting& peer) {
    const Bytes own_name = group.self().name;
    if (peer.group != group.id())
        return Error{
            "the sites are in different groups. Run SITE CREATE at one site only, and SITE JOIN at the others"};
    const Member* const member = group.find(peer.site);
    if (member == nullptr) return Error{fmt::format("site '{}' has not received the other site's join yet", own_name)};
    if (member == &group.self()) return Error{fmt::format("both servers are site '{}'. Check site-peer", own_name)};
    if (!member->is_active()) {
        return Error{
            fmt::format("site '{0}' was removed with SITE FORGET. Run SITE JOIN with DISCARD or SITE LEAVE at '{0}'",
                        member->name)};
    }
    const auto is_namesake = [member](const Member& one) { return one.is_active() && one.name == member->name; };
    if (std::ranges::count_if(group.members(), is_namesake) == 1) return {};
    return Error{fmt::format("two sites have the name '{0}'. Run SITE FORGET {0}, and join them again", member->name)};
}

// The causes also come from version 0.2.0, so their texts are a part of the protocol. Of two sites with different writes
// of a third, each can blame itself, and only one has to rejoin. Writes from outside the group prove nothing either.
bool demands_rejoin(Bytes cause, Bytes name) {
    return cause.ends_with(fmt::format("SITE JOIN with DISCARD or SITE LEAVE at '{}'", name)) ||
           cause.ends_with(fmt::format("at another site, then SITE JOIN with DISCARD at '{}'", name));
}

std::string Frame::compressed() const {
    std::string out = compress(bytes);
    if (spilled != nullptr) out += *spilled;
    return out;
}

Sender::Sender(const Greeting& receiver) : known_(receiver.vector) { known_.raise(Stamp{kMaxTime, receiver.site}); }

const Chunk* Sender::next_chunk(const Journal& journal, const JournalMark& durable) {
    constexpr int kMaxSkippedChunks = 256;
    position_ = std::max(position_, journal.begin());
    for (int skipped = 0; has_more(durable) && skipped < kMaxSkippedChunks; ++skipped) {
        const Chunk& chunk = *journal.chunk_at(position_);
        if (!known_.covers(chunk.last)) return &chunk;
        position_ = std::min(chunk.end, durable.position);
    }
    return nullptr;
}

bool Sender::append_records(Frame& frame, const Journal& journal, const JournalMark& durable, Fetch fetch) {
    const Chunk* const chunk = next_chunk(journal, durable);
    if (chunk == nullptr) return true;
    const std::uint64_t end = std::min(chunk->end, durable.position);  // invariant 1
    const ChunkBytes bytes = chunk->bytes != nullptr ? chunk->bytes : fetch(*chunk);
    if (bytes == nullptr) return false;
    const auto unsent = [&](Bytes records) { return records.substr(position_ - chunk->begin, end - position_); };
    const auto is_known = [this](const Stamp& stamp) { return known_.covers(stamp); };
    if (chunk->bytes != nullptr) {
        append_unknown(frame.bytes, unsent(*bytes));
    } else if (position_ == chunk->begin && end == chunk->end && std::ranges::none_of(chunk->last.stamps(), is_known)) {
        frame.spilled = bytes;
    } else {
        const Result<std::string> records = decompress(*bytes);
        KEEL_CHECK(records.has_value());  // its checksum was verified
        append_unknown(frame.bytes, unsent(*records));
    }
    position_ = end;
    return true;
}

void Sender::append_unknown(std::string& out, Bytes records) const {
    while (!records.empty()) {
        const Result<Record> record = Record::take(records);
        KEEL_CHECK(record.has_value());
        if (!known_.covers(record->stamp)) out.append(record->bytes);
    }
}

Status Receiver::take_frame(const Site& site, std::string frame) {
    KEEL_CHECK(!has_records());
    const Group& group = site.group();
    Bytes records = frame;
    KEEL_TRY(Greeting sender, Greeting::take(records));
    KEEL_TRY(check_sender(group, sender));
    if (const Member* const member = group.find(sender.site); member != nullptr && member->name != sender_name_)
        return Error{
            fmt::format("the address of site '{}' leads to site '{}'. Check site-peer", sender_name_, member->name)};
    if (sender.vector.of(group.self().id) > group.self().last || sender.stable > group.frontier())
        return own_loss(group);
    KEEL_TRY(check_branches(group, sender, sender_name_));
    sender_ = std::move(sender);
    offset_ = frame.size() - records.size();
    frame_ = std::move(frame);
    return {};
}

std::span<const Bytes> Receiver::peek_keys(std::span<Bytes> keys) const {
    std::size_t count = 0;
    Bytes rest = Bytes{frame_}.substr(offset_);
    for (std::size_t i = 0; i < keys.size() && !rest.empty(); ++i) {
        const Result<Record> record = Record::take(rest);
        if (!record) break;
        if (ChangeReader reader{*record}; const Change* const change = reader.next()) keys[count++] = change->key;
    }
    return keys.first(count);
}

Result<Receiver::Step> Receiver::step(Site& site, Data& data, const Limits& limits, Prepare prepare) {
    const Group& group = site.group();
    // A site can have been forgotten since the frame arrived.
    if (const Member* const member = group.find(sender_.site); member == nullptr || !member->is_active()) {
        KEEL_TRY(check_sender(group, sender_));
    }
    Bytes rest = Bytes{frame_}.substr(offset_);
    KEEL_TRY(const Record record, Record::take(rest));
    const bool is_new = !group.has(record.stamp);
    if (is_new) {
        if (record.stamp.site == group.self().id) return own_loss(group);
        // Another link can have delivered the other branch meanwhile.
        KEEL_TRY(check_branches(group, sender_, sender_name_));
        KEEL_TRY(check_author(group, record.stamp, sender_name_));
        KEEL_TRY(check_skew(group, record.stamp, limits));
        bool is_prepared = true;
        for (ChangeReader reader{record}; const Change* const change = reader.next();) {
            if (!group.shares(change->key)) return kInvalidRecord;
            is_prepared = prepare(record, *change) && is_prepared;
        }
        if (!is_prepared) return Step::waits;
        KEEL_TRY(site.merge(record, data, limits.now_ms));
    }
    offset_ += record.bytes.size();
    if (!has_records()) {
        clear_buffer(frame_);
        offset_ = 0;
    }
    return is_new ? Step::merged : Step::duplicate;
}

}  // namespace keel::sites
