// SPDX-License-Identifier: BSD-3-Clause
//
// The TypeOps of arrays.
#include "datatypes/array/type.h"
#include "datatypes/array/compatibility.h"

#include "datatypes/array/commands.h"
#include "datatypes/array/serde.h"
#include "datatypes/core/owned_value.h"
#include "datatypes/encodings/relocate.h"

namespace keel::array {

namespace {

const Array& array_of(const ValueRef& value) { return extension::payload_of<Array>(value); }

Steps clone_array(const Array& original, OwnedValue& owner) {
    auto* const copy = new Array;
    owner.adopt(extension::value_of(Type::array, copy));
    copy->cursor = original.cursor;
    Writer writer{*copy};
    StepMeter meter;
    for (Scan scan{original, {}}; scan.next();) {
        Element element = scan.element();
        element.block = nullptr;  // a shared block would count for both keys
        writer.set(scan.index(), element);
        if (meter.add(element.text.size())) co_await kEndOfStep;
    }
    writer.flush();
}

Steps hash_array(const Array& array, HashChain& chain) {
    chain.add(array.cursor);
    StepMeter meter;
    Digits digits{};
    for (Scan scan{array, {}}; scan.next();) {
        const Bytes text = scan.element().as_text(digits);
        chain.add(scan.index());
        constexpr std::size_t kLongText = 4096;
        if (text.size() < kLongText) {
            chain.add(text);
        } else {
            KEEL_AWAIT(digest_long_string(text, chain));
        }
        if (meter.add(text.size())) co_await kEndOfStep;
    }
}

// One leaf per call. The cursor is an index.
std::uint64_t defragment_array(Entry& entry, std::uint64_t cursor) {
    auto* array = static_cast<Array*>(entry.payload());
    if (cursor == 0) {
        relocate(array);
        entry.set_payload(entry.form(), array);
    }
    array->tree.leaf_for(cursor).defragment();
    const Leaf* const next = array->tree.leaf_after(cursor);
    return next == nullptr ? 0 : next->view().first;
}

}  // namespace

const TypeOps kOps{
    .type = Type::array,
    .name = "array",
    .encoding_name = [](const ValueRef&) { return Bytes{"sliced-array"}; },
    .clone = clone_at_once,
    .destroy = [](const ValueRef& value) noexcept { delete static_cast<Array*>(value.payload); },
    .memory = [](const ValueRef& value) { return array_of(value).memory(); },
    .free_effort = [](const ValueRef& value) { return 1 + array_of(value).memory() / kMaxLeafBytes; },
    .digest = extension::debug_digest,
    .compact = defragment_array,
    .tag = [](const ValueRef&, const RdbDialect& dialect) { return tag_in(dialect); },
    .save = [](const ValueRef& value, RdbTag, Saver& out) { return save_array(array_of(value), out); },
    .load = [](RdbTag, Loader& in, const Encodings&) -> Result<ValueRef> {
        KEEL_TRY(std::unique_ptr<Array> array, load_array(in));
        return extension::value_of(Type::array, array.release());
    },
    .count = [](const ValueRef& value) -> std::size_t { return array_of(value).count(); },
    .clone_in_steps = [](const ValueRef& value, OwnedValue& copy) { return clone_array(array_of(value), copy); },
    .hash_content = [](const ValueRef& value, HashChain& chain) { return hash_array(array_of(value), chain); },
};

void add_commands(Registry& registry) {
    for (const auto family : {kWriteCommands, kReadCommands, kRangeCommands, kAggregateCommands, kInfoCommands})
        registry.add(family);
}

Status check_creation(const Context& cx) {
    static constexpr ErrorText kCannotBeSaved{
        "ERR an array cannot be saved unless 'rdb-compatible-with' is 'oldest' or 'redis-8.8'"};
    if (is_supported_by(cx.settings.snapshot.compatible_with) || cx.caller->is_obeyed || cx.args.logged()) return {};
    return kCannotBeSaved;
}

}  // namespace keel::array
