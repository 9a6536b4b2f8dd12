// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/references.h"

#include <algorithm>

#include "datatypes/command/result_meter.h"
#include "datatypes/stream/lookup.h"

namespace keel::stream {

namespace {

constexpr ErrorText kBadCount{"ERR Number of IDs must be a positive integer"};
constexpr ErrorText kOtherCount{"ERR The `numids` parameter must match the number of arguments"};
constexpr ErrorText kTrimTooLarge{
    "OOM The trim needs more memory than is free within 'memory-limit'. Remove fewer entries at a time"};

// How many entries the threshold of a trim covers. Counting ends at `most`.
std::uint64_t covered_entries(const Stream& stream, const Trim& trim, std::uint64_t most) {
    if (trim.most != 0) most = std::min(most, static_cast<std::uint64_t>(trim.most));
    if (trim.by == Trim::By::length) return std::min(most, stream.length() - std::min(stream.length(), trim.length));
    std::uint64_t count = 0;
    for (Stream::Walk walk{stream, kMinId, trim.id}; count < most && walk.next();) ++count;
    return count;
}

}  // namespace

std::optional<References> accept_references(Args& args) {
    if (args.accept("KEEPREF")) return References::keep;
    if (args.accept("DELREF")) return References::erase;
    if (args.accept("ACKED")) return References::acked;
    return std::nullopt;
}

Result<IdsOption> read_ids_option(Args& args) {
    IdsOption out;
    while (args.more()) {
        if (const auto references = accept_references(args)) {
            out.references = *references;
            continue;
        }
        if (!args.accept_with_value("IDS")) return errors::kSyntax;
        const auto count = args.next<std::int64_t>();
        if (!args.checked() || count < 1) return kBadCount;
        if (static_cast<std::uint64_t>(count) > args.left()) return kOtherCount;
        out.ids = args.words().subspan(args.position(), static_cast<std::size_t>(count));
        args.skip(out.ids.size());
    }
    if (out.ids.empty()) return errors::kSyntax;
    return out;
}

bool is_referred_to(const Stream& stream, StreamId id) {
    for (const auto& [name, group] : stream.groups()) {
        if (group->last_id < id || group->pending_at(id) != nullptr) return true;
    }
    return false;
}

bool is_pending(const Stream& stream, StreamId id) {
    const auto& groups = stream.groups();
    return std::any_of(groups.begin(), groups.end(),
                       [id](const auto& group) { return group.second->pending_at(id) != nullptr; });
}

void forget_everywhere(Stream& stream, StreamId id) {
    for (const auto& [name, group] : stream.groups()) group->acknowledge(id);
}

Status reply_not_found(Reply& reply, std::size_t count) {
    reply.array(count);
    for (std::size_t i = 0; i < count; ++i) reply.integer(static_cast<std::int64_t>(Fate::none));
    return {};
}

Fate delete_entry(Stream& stream, StreamId id, References references) {
    if (references == References::acked && is_referred_to(stream, id)) return Fate::still_referred_to;
    if (references == References::erase) forget_everywhere(stream, id);
    return stream.erase(id) ? Fate::deleted : Fate::none;
}

Status check_trim(const Context& cx, const Stream& stream, const Trim& trim, References references) {
    constexpr std::uint64_t kCollectedIdBytes = 2 * sizeof(StreamId);
    constexpr std::uint64_t kPropagatedIdBytes = 160;  // as an argument, and in the buffers of the AOF and the replicas
    if (references == References::keep || trim.by == Trim::By::none) return {};
    const std::uint64_t pending = stream.pending_count();
    if (pending == 0) return {};
    const bool erases = references == References::erase;
    const std::uint64_t commands = !cx.effects.heard() ? 0 : erases ? stream.groups().size() : 1;
    const std::uint64_t id_bytes = kCollectedIdBytes + commands * kPropagatedIdBytes;
    const std::uint64_t key_bytes = commands * (1 + kPropagatedCopies) * cx.args.words()[1].size();
    const std::uint64_t most = erases ? std::min(pending, stream.length()) : stream.length();
    if (most * id_bytes + key_bytes <= PoolRoom::free_bytes()) return {};
    const std::uint64_t covered = covered_entries(stream, trim, most);
    const Status fits = ResultMeter{cx}.require(covered == 0 ? 0 : covered * id_bytes + key_bytes);
    return fits || !fits.error().is(kNoMemoryForRead) ? fits : Status{kTrimTooLarge};
}

Trimmed trim_with(Stream& stream, const Trim& trim, References references) {
    if (references == References::keep) return {.entries = stream.trim(trim)};
    Trimmed out;
    if (references == References::erase) {
        const auto note_pending = [&](StreamId id) {
            if (is_pending(stream, id)) out.chosen.push_back(id);
            return true;
        };
        out.entries = stream.trim_if(trim, kMaxId, note_pending, stream.pending_count() == 0);
        for (const StreamId id : out.chosen) forget_everywhere(stream, id);
        return out;
    }
    StreamId read_by_all = kMaxId;
    for (const auto& [name, group] : stream.groups()) read_by_all = std::min(read_by_all, group->last_id);
    const bool may_leave_gaps = stream.pending_count() != 0;
    const auto is_acknowledged = [&](StreamId id) {
        if (is_pending(stream, id)) return false;
        if (may_leave_gaps) out.chosen.push_back(id);
        return true;
    };
    out.entries = stream.trim_if(trim, read_by_all, is_acknowledged, !may_leave_gaps);
    if (!out.chosen.empty() && (stream.length() == 0 || stream.first_id() > out.chosen.back())) out.chosen.clear();
    return out;
}

}  // namespace keel::stream
