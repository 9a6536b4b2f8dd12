// SPDX-License-Identifier: BSD-3-Clause
//
// A value under another key or in another database: RENAME, MOVE take it there, COPY makes a second one. Deadline
// and value go along.
#include <algorithm>

#include "datatypes/command/context.h"
#include "datatypes/command/database_index.h"
#include "datatypes/command/growth.h"
#include "datatypes/command/precomputation.h"
#include "datatypes/command/value_replication.h"
#include "datatypes/core/owned_value.h"
#include "datatypes/generic/families.h"
#include "protocol/base/number.h"

namespace keel::generic {

namespace {

Result<Database*> database_at(Context& cx, Bytes word) {
    KEEL_TRY(const int index, parse_database_index(word));
    if (!has_database(cx.keyspace, index)) return errors::kDbIndexOutOfRange;
    return &cx.keyspace.db(index);
}

Status reply_flag(Context& cx, bool value) {
    cx.reply().integer(value ? 1 : 0);
    return {};
}

// For the value of `entry` under another key. `replaced` may be null.
Growth growth_of_key(const Entry& entry, const Database& target, const Key& to, const Entry* replaced) {
    return {.db = target.index(),
            .key = to.text,
            .bytes = estimated_bytes(entry.value()),
            .freed_bytes = replaced != nullptr ? estimated_bytes(replaced->value()) : 0};
}

Status check_namespace_change(const Context& cx, const Entry& entry, const Database& target, const Key& to,
                              const Entry* replaced) {
    if (cx.keyspace.namespaces() == nullptr) [[likely]]
        return {};
    if (cx.keyspace.named_namespace(cx.db().index(), entry.key()) == cx.keyspace.named_namespace(target.index(), to.text))
        return {};
    Growth growth = growth_of_key(entry, target, to, replaced);
    growth.is_moved = true;
    return check_growth(cx, growth);
}

// ---- RENAME, RENAMENX ----

// Each destination of a time series keeps the name of its source.
Status check_name_copies(const Context& cx, const Entry& entry, const Key& to) {
    constexpr std::size_t kMaxCopies = 320;  // for 256 rules, rounded up to size classes
    if (type_ops(entry.type()).after_rename == nullptr || cx.caller->is_obeyed || cx.args.logged()) return {};
    return kMaxCopies * to.text.size() <= PoolRoom::free_bytes() ? Status{} : Status{kNoMemoryForWrite};
}

void apply_rename(Context& cx, const Key& from, Entry* entry, const Key& to, Entry* in_the_way) {
    const Type type = entry->type();
    const bool replaces = in_the_way != nullptr;
    const Type old_type = replaces ? in_the_way->logical_type() : type;
    if (replaces) cx.db().erase(to, in_the_way, cx.keyspace.lazy_overwrite);
    entry = cx.db().move_to(from, entry, cx.db(), to);
    cx.appeared(to.text);
    cx.changed(from.text, events::kRenameFrom);
    cx.effects.also_changed(cx.db().index(), to.text, events::kRenameTo);
    if (replaces) cx.overwrote(cx.db(), to.text, old_type, type);
    if (const auto after_rename = type_ops(type).after_rename) after_rename(cx, *entry, from.text);
}

// RENAME key newkey
Status rename(Context& cx) {
    const Key from = cx.next_key();
    const Key to = cx.next_key();
    Entry* entry = cx.write(from);
    if (entry == nullptr) return errors::kNoSuchKey;
    if (from.text != to.text) {
        Entry* const in_the_way = cx.write(to);
        KEEL_TRY(check_namespace_change(cx, *entry, cx.db(), to, in_the_way));
        KEEL_TRY(check_name_copies(cx, *entry, to));
        apply_rename(cx, from, entry, to, in_the_way);
    }
    cx.reply().ok();
    return {};
}

// RENAMENX key newkey
Status renamenx(Context& cx) {
    const Key from = cx.next_key();
    const Key to = cx.next_key();
    Entry* entry = cx.write(from);
    if (entry == nullptr) return errors::kNoSuchKey;
    if (from.text == to.text || cx.write(to) != nullptr) return reply_flag(cx, false);
    KEEL_TRY(check_namespace_change(cx, *entry, cx.db(), to, nullptr));
    KEEL_TRY(check_name_copies(cx, *entry, to));
    apply_rename(cx, from, entry, to, nullptr);
    return reply_flag(cx, true);
}

// ---- MOVE ----

std::int64_t target_of_move(std::span<const Bytes> words, int /*selected*/) {
    return parse_integer(words[2]).value_or(-1);
}

// MOVE key db
Status move(Context& cx) {
    if (cx.settings.cluster_enabled && cx.keyspace.count() == 1) return errors::kMoveInCluster;
    const Key key = cx.next_key();
    KEEL_TRY(Database* const target, database_at(cx, cx.args.next<Bytes>()));
    if (target == &cx.db()) return errors::kSameObject;
    Entry* entry = cx.write(key);
    if (entry == nullptr || target->write(key) != nullptr) return reply_flag(cx, false);
    KEEL_TRY(check_namespace_change(cx, *entry, *target, key, nullptr));

    cx.db().move_to(key, entry, *target, key);
    cx.appeared(*target, key.text);
    cx.changed(key.text, events::kMoveFrom);
    cx.effects.also_changed(target->index(), key.text, events::kMoveTo);
    return reply_flag(cx, true);
}

// ---- COPY ----

struct CopyOptions {
    Database* target;
    bool replace = false;
};

Result<CopyOptions> read_copy_options(Context& cx) {
    CopyOptions out{.target = &cx.db()};
    while (cx.args.more()) {
        if (cx.args.accept("REPLACE")) {
            out.replace = true;
        } else if (cx.args.accept_with_value("DB")) {
            KEEL_TRY(out.target, database_at(cx, cx.args.next<Bytes>()));
        } else {
            return errors::kSyntax;
        }
    }
    return out;
}

std::int64_t target_of_copy(std::span<const Bytes> words, int selected) {
    std::int64_t target = selected;
    for (std::size_t i = 4; i < words.size(); ++i) {
        if (equal_nocase(words[i - 1], "db")) target = parse_integer(words[i]).value_or(-1);
    }
    return target;
}

// Redis refuses COPY of filters and sketches.
bool can_peers_copy(Type type) {
    return !is_extension(type) || type == Type::json || type == Type::timeseries || type == Type::array;
}

class Cloning final : public Precomputation {
  public:
    explicit Cloning(const ValueRef& original) : original_(original) {}
    [[nodiscard]] std::uint64_t estimated_ns() const override {
        constexpr std::uint64_t kAllocationNs = 100;
        const TypeOps& ops = type_ops(original_.type);
        return std::max<std::uint64_t>(kAllocationNs * ops.free_effort(original_), ops.memory(original_));
    }
    Steps compute() override { return type_ops(original_.type).clone_in_steps(original_, clone_); }
    [[nodiscard]] ValueRef release() { return clone_.release(); }

  private:
    const ValueRef original_;
    OwnedValue clone_;
};

std::unique_ptr<Precomputation> plan_copy(Context& cx, PrecomputationInputs& inputs) {
    const Key from = cx.next_key();
    const Key to = cx.next_key();
    const Entry* const entry = inputs.read(from);
    const Result<CopyOptions> options = read_copy_options(cx);
    if (entry == nullptr || !options) return nullptr;
    if (options->target == &cx.db() && from.text == to.text) return nullptr;
    if (!options->replace && options->target->peek(to) != nullptr) return nullptr;
    if (type_ops(entry->type()).clone_in_steps == nullptr) return nullptr;
    if (!has_room_for(cx, growth_of_key(*entry, *options->target, to, options->target->peek(to)))) return nullptr;
    return std::make_unique<Cloning>(entry->value());
}

// COPY source destination [DB db] [REPLACE]
Status copy(Context& cx) {
    const Key from = cx.next_key();
    const Key to = cx.next_key();
    KEEL_TRY(const CopyOptions options, read_copy_options(cx));
    Database& target = *options.target;
    if (cx.settings.cluster_enabled && cx.keyspace.count() == 1 && target.index() != 0) return errors::kCopyInCluster;
    if (&target == &cx.db() && from.text == to.text) return errors::kSameObject;

    const Entry* entry = cx.read(from);
    if (entry == nullptr) return reply_flag(cx, false);
    const auto cloning = take_precomputed<Cloning>(cx);
    Entry* in_the_way = target.write(to);
    if (in_the_way != nullptr && !options.replace) return reply_flag(cx, false);
    if (!cloning) {  // otherwise its plan has checked that
        KEEL_TRY(check_growth(cx, growth_of_key(*entry, target, to, in_the_way)));
    }

    const ValueRef value = entry->value();
    const ValueRef second = cloning ? cloning->release() : type_ops(value.type).clone(value);
    const bool replaces = in_the_way != nullptr;
    const Type old_type = replaces ? in_the_way->logical_type() : value.type;
    if (replaces) target.erase(to, in_the_way, cx.keyspace.lazy_overwrite);
    const Entry* const copied = target.put(to, nullptr, second, entry->deadline());
    if (!can_peers_copy(second.type)) replicate_copy(cx, from.text, target, *copied);
    cx.appeared(target, to.text);
    cx.effects.changed(target.index(), to.text, events::kCopyTo);
    if (replaces) cx.overwrote(target, to.text, old_type, value.type);
    return reply_flag(cx, true);
}

constexpr KeySpecs from_to(Use from, Use to) { return one_key(from, 1) + one_key(to, 2); }

constexpr CommandSpec kMoveRows[] = {
    {.name = "rename",
     .run = rename,
     .arity = exactly(3),
     .flags = Flag::write,
     .categories = Category::keyspace,
     .keys = from_to(Use::rw | Use::access | Use::erase, Use::ow | Use::update),
     .since = "1.0.0",
     .complexity = "O(1); a large value that was at newkey is freed in the background",
     .summary = "Renames a key, overwriting any key with the new name.",
     .syntax = "key newkey:key"},
    {.name = "renamenx",
     .run = renamenx,
     .arity = exactly(3),
     .flags = Flag::write | Flag::fast,
     .categories = Category::keyspace,
     .keys = from_to(Use::rw | Use::access | Use::erase, Use::ow | Use::insert),
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Renames a key unless the new name exists.",
     .syntax = "key newkey:key"},
    {.name = "move",
     .run = move,
     .arity = exactly(3),
     .flags = Flag::write | Flag::fast,
     .categories = Category::keyspace,
     .keys = one_key(Use::change),
     .find_database = target_of_move,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Moves a key to another database unless it exists there.",
     .syntax = "key db:integer"},
    {.name = "copy",
     .run = copy,
     .arity = at_least(3),
     .flags = Flag::write | Flag::denyoom,
     .categories = Category::keyspace,
     .keys = from_to(Use::ro | Use::access, Use::ow | Use::update),
     .find_database = target_of_copy,
     .precompute = plan_copy,
     .since = "6.2.0",
     .complexity = "O(N) where N is the number of elements in the value",
     .summary = "Copies the value of a key to another key.",
     .syntax = "source:key destination:key [DB destination-db:integer] [REPLACE]"},
};

}  // namespace

const std::span<const CommandSpec> kMoveCommands{kMoveRows};

}  // namespace keel::generic
