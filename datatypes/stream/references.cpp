// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/references.h"

#include <algorithm>

#include "datatypes/stream/lookup.h"

namespace keel::stream {

namespace {

constexpr ErrorText kBadCount{"ERR Number of IDs must be a positive integer"};
constexpr ErrorText kOtherCount{"ERR The `numids` parameter must match the number of arguments"};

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

Trimmed trim_with(Stream& stream, const Trim& trim, References references) {
    if (references == References::keep) return {.entries = stream.trim(trim)};
    Trimmed out;
    if (references == References::erase) {
        out.entries = stream.trim_if(trim, kMaxId, [&](StreamId id) {
            if (is_pending(stream, id)) out.chosen.push_back(id);
            return true;
        });
        for (const StreamId id : out.chosen) forget_everywhere(stream, id);
        return out;
    }
    StreamId read_by_all = kMaxId;
    for (const auto& [name, group] : stream.groups()) read_by_all = std::min(read_by_all, group->last_id);
    out.entries = stream.trim_if(trim, read_by_all, [&](StreamId id) {
        if (is_pending(stream, id)) return false;
        out.chosen.push_back(id);
        return true;
    });
    if (out.entries != 0 && (stream.length() == 0 || stream.first_id() > out.chosen.back())) out.chosen.clear();
    return out;
}

}  // namespace keel::stream
