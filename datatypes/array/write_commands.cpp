// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that change an array. All are deterministic, and are propagated as they were received.
#include "datatypes/array/commands.h"
#include "datatypes/array/compatibility.h"
#include "datatypes/array/ring.h"
#include "datatypes/array/type.h"

namespace keel::array {

namespace {

constexpr ErrorText kIndexOverflow{"ERR array index overflow"};
constexpr ErrorText kCursorOverflow{"ERR insert index overflow"};
constexpr ErrorText kInvalidRingSize{"ERR invalid size"};
constexpr ErrorText kRingSizeNotPositive{"ERR size must be positive"};

Result<Array*> write_or_create(Context& cx, const Key& key) {
    KEEL_TRY(Array* const array, extension::write<Array>(cx, key));
    if (array != nullptr) return array;
    KEEL_TRY(check_creation(cx));
    return extension::create(cx, key, std::make_unique<Array>());
}

// The old array is freed like any overwritten value: in the background, if it is large.
Array* replace_array(Context& cx, const Key& key, Array replacement) {
    Entry* const entry = cx.write(key);
    auto* const array = new Array{std::move(replacement)};
    cx.db().put(key, entry, extension::value_of(Type::array, array), entry->deadline());
    return array;
}

void report_changes(Context& cx, const Key& key, std::uint64_t changes) {
    cx.changed(key.text, Event{kNotifyArray, cx.command->spec().name});
    cx.effects.count(changes - 1);
    ++g_changes;
}

Element next_element(Context& cx) {
    const auto text = cx.args.next<Bytes>();
    return Element::of(text, text.size() > kMaxPackedText ? cx.block_of(text) : nullptr);
}

// Stores the remaining arguments, each at the index that `next_index` returns. Returns the number of new elements.
template <typename NextIndex>
std::uint64_t store_values(Context& cx, const Key& key, Array& array, NextIndex next_index) {
    const std::uint64_t count_before = array.count();
    Writer writer{array};
    std::size_t stored = 0;
    for (; cx.args.more(); ++stored) {
        const Index index = next_index(stored);
        writer.set(index, next_element(cx));
    }
    writer.flush();
    report_changes(cx, key, stored);
    return array.count() - count_before;
}

bool fits_from(Index start, std::size_t values) { return values <= kMaxIndex + 1 - start; }

// ARSET key index value [value ...]
Status arset(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Index start, parse_index(cx.args.next<Bytes>()));
    if (!fits_from(start, cx.args.left())) return kIndexOverflow;
    KEEL_TRY(Array* const array, write_or_create(cx, key));
    reply_unsigned(cx.reply(), store_values(cx, key, *array, [start](std::size_t i) { return start + i; }));
    return {};
}

// ARMSET key index value [index value ...]
Status armset(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() % 2 != 0) return errors::wrong_arity(cx.command->name());
    Indexes indexes;
    KEEL_TRY(parse_indexes(cx.args.words().subspan(cx.args.position()), 2, indexes));
    KEEL_TRY(Array* const array, write_or_create(cx, key));
    const auto next_index = [&](std::size_t i) {
        cx.args.skip(1);
        return indexes[i];
    };
    reply_unsigned(cx.reply(), store_values(cx, key, *array, next_index));
    return {};
}

// ARINSERT key value [value ...]
Status arinsert(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(Array* const array, write_or_create(cx, key));
    if (!fits_from(array->cursor, cx.args.left())) return kCursorOverflow;  // never for a new array
    store_values(cx, key, *array, [array](std::size_t) { return array->cursor++; });
    reply_unsigned(cx.reply(), array->cursor - 1);
    return {};
}

class RingResize final : public Precomputation {
  public:
    RingResize(const Array& ring, std::uint64_t size) : ring_(ring), size_(size) {}
    [[nodiscard]] std::uint64_t estimated_ns() const override { return kItemNs * std::min(size_, ring_.count()); }
    Steps compute() override { return resize_ring(ring_, size_, resized); }

    Array resized;

  private:
    static constexpr std::uint64_t kItemNs = 30;

    const Array& ring_;
    const std::uint64_t size_;
};

Result<std::uint64_t> next_ring_size(Args& args) {
    const std::optional<std::int64_t> size = parse_integer(args.next<Bytes>());
    if (!size) return kInvalidRingSize;
    if (*size <= 0) return kRingSizeNotPositive;
    return static_cast<std::uint64_t>(*size);
}

std::unique_ptr<Precomputation> plan_arring(Context& cx, PrecomputationInputs& inputs) {
    const Array* const ring = array_in(inputs.read(cx.next_key()));
    const Result<std::uint64_t> size = next_ring_size(cx.args);
    if (ring == nullptr || !size || !needs_resize(*ring, *size)) return nullptr;
    return std::make_unique<RingResize>(*ring, *size);
}

// ARRING key size value [value ...]
Status arring(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const std::uint64_t size, next_ring_size(cx.args));
    const auto precomputed = take_precomputed<RingResize>(cx);
    KEEL_TRY(Array * ring, write_or_create(cx, key));
    if (needs_resize(*ring, size)) {
        Array resized;
        if (!precomputed) resize_ring(*ring, size, resized).finish();
        ring = replace_array(cx, key, std::move(precomputed ? precomputed->resized : resized));
    }
    store_values(cx, key, *ring, [ring, size](std::size_t) {
        ring->cursor %= size;
        return ring->cursor++;
    });
    reply_unsigned(cx.reply(), ring->cursor - 1);
    return {};
}

// ARSEEK key index
Status arseek(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Index cursor, parse_index(cx.args.next<Bytes>(), kMaxIndex + 1));
    KEEL_TRY(Array* const array, extension::write<Array>(cx, key));
    if (array != nullptr) {
        array->cursor = cursor;
        report_changes(cx, key, 1);
    }
    cx.reply().integer(array != nullptr ? 1 : 0);
    return {};
}

// Leaves the garbage in the key's old value, so that the keyspace frees it. Deletes the key if the array is empty.
void finish_deletion(Context& cx, const Key& key, Array& array, std::vector<Node> garbage) {
    if (garbage.empty() && array.count() != 0) return;
    Array remaining = std::exchange(array, {});
    array.tree = Node{std::move(garbage)};
    if (remaining.count() != 0) {
        replace_array(cx, key, std::move(remaining));
        return;
    }
    cx.db().erase(key, cx.write(key), cx.keyspace.lazy_overwrite);
    cx.effects.also_changed(cx.db().index(), key.text, events::kDel);
}

Status delete_ranges(Context& cx, std::size_t arguments_per_range) {
    const Key key = cx.next_key();
    if (cx.args.left() % arguments_per_range != 0) return errors::wrong_arity(cx.command->name());
    Indexes bounds;
    KEEL_TRY(parse_indexes(cx.args.rest(), 1, bounds));
    KEEL_TRY(Array* const array, extension::write<Array>(cx, key));
    if (array == nullptr) {
        cx.reply().integer(0);
        return {};
    }
    const std::uint64_t count_before = array->count();
    std::vector<Node> garbage;
    for (std::size_t i = 0; i < bounds.size(); i += arguments_per_range)
        array->tree.erase({bounds[i], bounds[i + arguments_per_range - 1]}, garbage);
    const std::uint64_t deleted = count_before - array->count();
    if (deleted != 0) report_changes(cx, key, deleted);
    finish_deletion(cx, key, *array, std::move(garbage));
    reply_unsigned(cx.reply(), deleted);
    return {};
}

// ARDEL key index [index ...]
Status ardel(Context& cx) { return delete_ranges(cx, 1); }

// ARDELRANGE key start end [start end ...]
Status ardelrange(Context& cx) { return delete_ranges(cx, 2); }

constexpr CommandSpec kWriteSpecs[] = {
    array_command({.name = "arset",
                   .run = arset,
                   .arity = at_least(4),
                   .flags = Flag::write | Flag::denyoom | Flag::fast,
                   .keys = one_key(Use::rw | Use::update),
                   .complexity = "O(log N) for each value",
                   .summary = "Sets consecutive elements of an array, starting at an index.",
                   .syntax = "key index:integer value [value ...]"}),
    array_command({.name = "armset",
                   .run = armset,
                   .arity = at_least(4),
                   .flags = Flag::write | Flag::denyoom | Flag::fast,
                   .keys = one_key(Use::rw | Use::update),
                   .complexity = "O(log N) for each value",
                   .summary = "Sets elements of an array at several indexes.",
                   .syntax = "key index:integer value [index:integer value ...]"}),
    array_command({.name = "arinsert",
                   .run = arinsert,
                   .arity = at_least(3),
                   .flags = Flag::write | Flag::denyoom | Flag::fast,
                   .keys = one_key(Use::rw | Use::update),
                   .complexity = "O(log N) for each value",
                   .summary = "Writes values at the cursor of an array, and advances the cursor.",
                   .syntax = "key value [value ...]"}),
    array_command({.name = "arring",
                   .run = arring,
                   .arity = at_least(4),
                   .flags = Flag::write | Flag::denyoom,
                   .keys = one_key(Use::rw | Use::update),
                   .precompute = plan_arring,
                   .complexity = "O(log N) for each value, plus O(N) if the size changes",
                   .summary = "Writes values to an array that is used as a ring buffer.",
                   .syntax = "key size:integer value [value ...]"}),
    array_command({.name = "arseek",
                   .run = arseek,
                   .arity = exactly(3),
                   .flags = Flag::write | Flag::fast,
                   .keys = one_key(Use::rw | Use::update),
                   .complexity = "O(1)",
                   .summary = "Moves the cursor of an array.",
                   .syntax = "key index:integer"}),
    array_command({.name = "ardel",
                   .run = ardel,
                   .arity = at_least(3),
                   .flags = Flag::write | Flag::fast,
                   .keys = one_key(Use::rw | Use::erase),
                   .complexity = "O(log N) for each index",
                   .summary = "Deletes elements of an array by index.",
                   .syntax = "key index:integer [index:integer ...]"}),
    array_command({.name = "ardelrange",
                   .run = ardelrange,
                   .arity = at_least(4),
                   .flags = Flag::write,
                   .keys = one_key(Use::rw | Use::erase),
                   .complexity = "O(log N) for each range",
                   .summary = "Deletes the elements in ranges of an array.",
                   .syntax = "key start:integer end:integer [start:integer end:integer ...]"}),
};

}  // namespace

constinit const std::span<const CommandSpec> kWriteCommands{kWriteSpecs};

}  // namespace keel::array
