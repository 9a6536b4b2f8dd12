// SPDX-License-Identifier: BSD-3-Clause
//
// The types a value can have, and what the rest of the server may ask of a type it knows nothing else about.
//
// Always true:
//   1. `all_types()` holds one TypeOps for each Type in use; a walk over it reaches every type.
//   2. Outside of its own folder a value is a ValueRef: its type, its form (the type's own word for its
//      encoding) and, for all but strings, one owning pointer.
//
// Not here: how an entry packs a value (datatypes/keyspace/entry.h).
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "datatypes/core/digest.h"
#include "datatypes/core/steps.h"
#include "protocol/base/block.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"
#include "protocol/base/result.h"

namespace keel {

inline constexpr UnixMs kNoDeadline = -1;

enum class Type : std::uint8_t {
    string = 0,
    list = 1,
    set = 2,
    zset = 3,
    hash = 4,
    stream = 6,
    cold = 7,  // any other type, serialized by the tier: see datatypes/cold/cold_value.h
    // Extension types, which Redis implements in modules. They share one type code in an entry.
    json = 8,
    timeseries,
    bloom,
    cuckoo,
    count_min,
    top_k,
    tdigest,
    vector_set,
    array,  // no module in Redis: it has an RDB tag of its own
    suggestions,
};
inline constexpr unsigned kFirstExtension = 8;
constexpr bool is_extension(Type type) { return static_cast<unsigned>(type) >= kFirstExtension; }
// The form of an extension value identifies its type, so there can be 16 of them.
constexpr std::uint8_t extension_form(Type type) {
    return static_cast<std::uint8_t>(static_cast<unsigned>(type) - kFirstExtension);
}
// Keys of this type are in their database's KeyIndex.
constexpr bool is_indexed(Type type) { return type == Type::timeseries; }
// Members of these may have deadlines of their own: their ops have next_deadline and remove_due.
constexpr bool members_may_expire(Type type) { return type == Type::hash; }
inline constexpr std::size_t kTypeCount = static_cast<std::size_t>(Type::suggestions) + 1;
static_assert(kTypeCount - kFirstExtension <= 16, "an entry keeps an extension type in its four form bits");
// The type code of every extension type in an entry, and their form in a cold entry.
inline constexpr unsigned kExtensionCode = 5;
// Which one a cold value is. Defined in datatypes/cold.
[[nodiscard]] Type cold_extension_type(const void* payload) noexcept;

// How a string is held. Values up to `heap` are text; the rest are integers of that many bytes.
enum class StringForm : std::uint8_t {
    text = 0,    // in the entry
    edited = 1,  // in the entry, but once changed in place: OBJECT ENCODING says raw
    heap = 2,    // a Block of its own
    int8 = 3,
    int16 = 4,
    int24 = 5,
    int32 = 6,
    int48 = 7,
    int64 = 8,
};

// A value outside of an entry: on its way in, or looked at. Owns nothing by itself; who makes an entry from it
// hands `payload` over.
struct ValueRef {
    Type type = Type::string;
    std::uint8_t form = 0;
    Bytes text{};              // strings in text or edited form
    std::int64_t integer = 0;  // strings in an integer form
    void* payload = nullptr;   // heap strings (a Block) and every other type

    [[nodiscard]] StringForm string_form() const { return static_cast<StringForm>(form); }
    [[nodiscard]] bool is_integer() const {
        return type == Type::string && form >= static_cast<std::uint8_t>(StringForm::int8);
    }
};

// Shown each member of a value with its score (1 for types that have none); false ends the walk. Views are good during
// the call.
using MemberVisitor = absl::FunctionRef<bool(Bytes member, double score)>;

// Told the name of each member that goes because it is due, with its deadline, while the name is still there.
using DueVisitor = absl::FunctionRef<void(Bytes name, UnixMs deadline)>;

namespace table {
class TableCore;
}
class Command;
class Database;
class Entry;
class HashChain;
class KeyIndex;
class Loader;
class ModuleLoader;
struct LoadOutcome;
class OwnedValue;
class Saver;
struct Context;
struct Encodings;
struct RdbDialect;
enum class RdbTag : std::uint8_t;  // rdb_tags.h

// Hooks that a type has no use for are null; each says whom it is for. count is for all that have members, each for
// lists, sets and sorted sets, next_deadline and remove_due for types whose members may expire.
struct TypeOps {
    Type type;
    Bytes name;                                                   // as TYPE replies
    Bytes (*encoding_name)(const ValueRef&);                      // as OBJECT ENCODING replies
    ValueRef (*clone)(const ValueRef&);                           // deep; the payload is the caller's
    void (*destroy)(const ValueRef&) noexcept;                    // frees the payload, if there is one
    std::size_t (*memory)(const ValueRef&);  // bytes of the payload. O(1), and no read changes it
    std::size_t (*free_effort)(const ValueRef&);   // allocations to free: above a limit, in the background
    void (*digest)(const ValueRef&, DigestSink&);  // tells its content, the same whatever the encoding
    // Compaction: moves a part of the value into fuller memory (SmallHeap::copy_if_sparse) and returns the cursor to go
    // on with, which begins at 0 and is 0 again at the end. A part is some microseconds' work. The payload may change.
    std::uint64_t (*compact)(Entry&, std::uint64_t cursor);
    // The tag that a file of this dialect has it under; an error says why it can have none.
    Result<RdbTag> (*tag)(const ValueRef&, const RdbDialect&);
    // A packed value is written at once. Others are written by the returned steps, and must not change until then.
    Steps (*save)(const ValueRef&, RdbTag, Saver&);
    // Reads what save, or another server, wrote under a tag of this type; checks it to the last byte. The payload is
    // the caller's; a view of text ends as the Loader's do. The form follows the settings.
    Result<ValueRef> (*load)(RdbTag, Loader&, const Encodings&);
    std::size_t (*count)(const ValueRef&) = nullptr;         // members
    void (*each)(const ValueRef&, MemberVisitor) = nullptr;  // in the value's order, if it has one
    // The same in either direction, passing over the first `skip` on the way. For lists and sorted sets: what has an
    // order.
    void (*walk)(const ValueRef&, std::size_t skip, bool backwards, MemberVisitor) = nullptr;
    // Shows the value of a field, unless that is due by `now`; returns whether there is one.
    bool (*field)(const ValueRef&, Bytes name, UnixMs now, absl::FunctionRef<void(Bytes)> show) = nullptr;
    // A new value of these members, in their order and in the form that the settings ask for; the payload is the
    // caller's. For lists.
    ValueRef (*make)(std::span<const Bytes> members, const Encodings& settings) = nullptr;
    // Appends members to what `make` has returned, and returns its new state.
    ValueRef (*append)(const ValueRef&, std::span<const Bytes> members, const Encodings& settings) = nullptr;
    // Whether the value has the member, and its score if `score` is not null. Not for lists.
    bool (*find)(const ValueRef&, Bytes member, double* score) = nullptr;
    // The table that finds members by hash_bytes(), for prefetching. Null if this form has none.
    const table::TableCore* (*member_table)(std::uint8_t form, const void* payload) = nullptr;
    // Table::reorder() of what member_table has returned.
    void (*reorder_members)(table::TableCore&, std::uint64_t order) = nullptr;
    // The earliest deadline of a member; kNoDeadline if none has one. O(1).
    UnixMs (*next_deadline)(const ValueRef&) = nullptr;
    // Removes members that are due by `now`, the earliest first, at most `most`; returns how many. The payload of the
    // entry may change.
    std::size_t (*remove_due)(Entry&, UnixMs now, std::size_t most, DueVisitor) = nullptr;
    // `clone` and `each` in the manner of `save`: the value must not change until the steps have ended. The visitor
    // must live as long, and return true.
    Steps (*clone_in_steps)(const ValueRef&, OwnedValue& copy) = nullptr;
    Steps (*each_in_steps)(const ValueRef&, MemberVisitor) = nullptr;
    // `load` in steps (loading_in_steps.h). The arguments must live as long as those.
    Steps (*load_in_steps)(RdbTag, Loader&, const Encodings&, LoadOutcome&) = nullptr;

    // ---- Extension types (datatypes/extension/extension.h)

    // The names under RdbTag::module that load_module reads. It replaces `load`.
    std::span<const Bytes> module_names = {};
    Result<ValueRef> (*load_module)(ModuleLoader&) = nullptr;
    // For VERIFY. The invariants of datatypes/digest/value_digest.h apply.
    Steps (*hash_content)(const ValueRef&, HashChain&) = nullptr;
    // Required if is_indexed(type).
    std::shared_ptr<KeyIndex> (*make_index)() = nullptr;
    // Called after RENAME, for values that other keys refer to by name.
    void (*after_rename)(Context&, Entry&, Bytes old_key) = nullptr;
    // Appends the keys that a write command may reach through this value without naming them. Key locks, snapshots and slot
    // migration treat them like its own keys. The names are valid until the next write.
    void (*add_linked_keys)(const Command&, const Database&, const Entry&, std::vector<Bytes>& keys) = nullptr;
};

// The ops of a type; every Type in use has one.
const TypeOps& type_ops(Type type);
std::span<const TypeOps* const> all_types();

}  // namespace keel
