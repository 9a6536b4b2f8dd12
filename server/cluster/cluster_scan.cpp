// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/cluster_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <vector>

#include "datatypes/command/scan_args.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/slot_tags.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "server/cluster/cluster_node.h"
#include "server/cluster/dependencies.h"

namespace keel {

namespace {

constexpr ErrorText kBadClusterCursor{"ERR Invalid cursor"};
constexpr ErrorText kCursorSlotMismatch{"ERR Cursor slot mismatch with SLOT argument"};
constexpr ErrorText kScanOfMigratingSlot{"TRYAGAIN The slot cannot be scanned while its keys are being migrated"};

struct ClusterCursor {
    unsigned slot = 0;  // kSlotCount: the end
    std::uint64_t position = 0;
};

std::string cursor_text(ClusterCursor cursor, Bytes fingerprint) {
    if (cursor.slot == kSlotCount) return "0";
    return fmt::format("{}-{{{}}}-{}", cursor.position == 0 ? "0" : fingerprint, tag_of_slot(cursor.slot),
                       cursor.position);
}

Result<ClusterCursor> parse_cluster_cursor(Bytes text, Bytes fingerprint) {
    if (std::count(text.begin(), text.end(), '-') != 2) return kBadClusterCursor;
    const std::size_t tag_at = text.find('-') + 1;
    const std::size_t position_at = text.rfind('-') + 1;
    ClusterCursor cursor{.slot = slot_of(text.substr(tag_at, position_at - 1 - tag_at))};
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data() + position_at, end, cursor.position);
    // The request was routed by the whole cursor.
    if (parsed.ec != std::errc{} || parsed.ptr != end || cursor.slot != slot_of(text)) return kBadClusterCursor;
    if (text.substr(0, tag_at - 1) != fingerprint) cursor.position = 0;
    return cursor;
}

Status check_type_name(const std::optional<Bytes>& name) {
    const auto has_name = [&name](const TypeOps* ops) { return equal_nocase(ops->name, *name); };
    if (!name || std::ranges::any_of(all_types(), has_name)) return {};
    return Error{fmt::format("ERR unknown type name '{}'", name->substr(0, 128))};
}

bool has_whole_slot(const cluster::Nodes& nodes, unsigned slot) {
    return nodes.owner(slot) == &nodes.leader() && nodes.leaves_to(slot) == nullptr &&
           nodes.arrives_from(slot) == nullptr;
}

// Looks at about COUNT keys, in the slots from the cursor's up to `last` that this node has. Advances the cursor.
std::vector<Bytes> scan_slots(const Database& db, const cluster::Nodes& nodes, const ScanOptions& options,
                              unsigned last, ClusterCursor& cursor) {
    constexpr std::int64_t kStepsPerKey = 10;  // for tables that are nearly empty
    std::vector<Bytes> keys;
    std::int64_t seen = 0;
    const auto visit = [&](const Entry& entry) {
        ++seen;
        const bool has_type = !options.type || equal_nocase(type_ops(entry.logical_type()).name, *options.type);
        if (has_type && options.matches(entry.key()) && !db.due(entry)) keys.push_back(entry.key());
    };
    for (std::int64_t steps = 0; seen < options.count && steps / kStepsPerKey < options.count;) {
        const auto slot = static_cast<std::uint16_t>(cursor.slot);
        KEEL_DCHECK(has_whole_slot(nodes, slot));
        cursor.position = db.scan_slot(KeyScope::stored, slot, cursor.position << kSlotBits | slot, visit) >> kSlotBits;
        if (cursor.position != 0) {
            ++steps;
            continue;
        }
        cursor.slot = cursor.slot == last ? kSlotCount : cursor.slot + 1;
        if (cursor.slot == kSlotCount || !has_whole_slot(nodes, cursor.slot)) break;
    }
    return keys;
}

}  // namespace

// CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]
Status ClusterScan::scan(Context& cx) {
    if (!deps_.cluster) return errors::kClusterDisabled;
    if (fingerprint_.empty()) fingerprint_ = fmt::format("{:016x}", deps_.random.next());
    const Bytes text = cx.args.next<Bytes>();
    KEEL_TRY(const ScanOptions options, read_scan_options(cx.args, {.type = true, .slot = true}));
    KEEL_TRY(check_type_name(options.type));
    const bool is_first_call = text == "0";
    ClusterCursor cursor{.slot = options.slot.value_or(0)};
    if (!is_first_call) {
        KEEL_TRY(cursor, parse_cluster_cursor(text, fingerprint_));
        if (options.slot && *options.slot != cursor.slot) return kCursorSlotMismatch;
    }
    const std::optional<std::uint16_t> matching = options.pattern ? slot_of_pattern(*options.pattern) : std::nullopt;
    std::vector<Bytes> keys;
    if (matching && *matching != cursor.slot) {
        cursor = {.slot = options.slot || *matching < cursor.slot ? kSlotCount : *matching};
    } else if (!is_first_call) {  // the first call was not routed to the owner of the first slot
        const cluster::Nodes& nodes = deps_.cluster->rules().nodes();
        if (!has_whole_slot(nodes, cursor.slot)) return kScanOfMigratingSlot;
        keys = scan_slots(cx.db(), nodes, options, matching || options.slot ? cursor.slot : kSlotCount - 1, cursor);
    }
    cx.reply().array(2);
    cx.reply().bulk(cursor_text(cursor, fingerprint_));
    cx.reply().array(keys.size());
    for (const Bytes key : keys) cx.reply().bulk(key);
    return {};
}

std::span<const CommandSpec> ClusterScan::rows() {
    static constexpr Bytes kTips[] = {"nondeterministic_output", "request_policy:special", "response_policy:special"};
    static constexpr CommandSpec kRows[] = {
        {.name = "clusterscan",
         .run = method<&ClusterScan::scan>,
         .arity = at_least(2),
         .flags = Flag::readonly | Flag::touches_arbitrary_keys,
         .categories = Category::keyspace,
         .keys = one_key(Use::not_key),
         .group = Group::cluster,
         .since = "9.1.0",
         .complexity = "O(COUNT) for one call; O(N) for a full iteration over N keys",
         .summary = "Iterates over the keys of the whole cluster with a cursor.",
         .syntax = "cursor [MATCH pattern:pattern] [COUNT count:integer] [TYPE type] [SLOT slot:integer]",
         .tips = kTips},
    };
    return kRows;
}

}  // namespace keel
