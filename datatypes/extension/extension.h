// SPDX-License-Identifier: BSD-3-Clause
//
// What the extension types have in common: typed access to a payload, and default TypeOps.
//
// A payload class T provides:
//
//     static constexpr Type kType;
//     T(const T&);                                  a deep copy
//     T(T&&) noexcept;                              for compaction
//     ~T();                                         may run on the lazy-free thread
//     std::size_t memory() const;                   allocated bytes, including the object; O(1)
//     std::size_t allocations() const;              an estimate; O(1)
//     std::size_t count() const;                    elements, for the big keys report and keel-check-rdb; O(1)
//     std::uint64_t compact(std::uint64_t cursor);  moves what the object owns; see TypeOps::compact and relocate.h
//     Steps hash_content(HashChain&) const;         see TypeOps::hash_content
//     Steps save(Saver&) const;                     with a ModuleSaver
//     static Result<std::unique_ptr<T>> load(ModuleLoader&);
#pragma once

#include <memory>
#include <span>

#include "datatypes/command/context.h"
#include "datatypes/digest/value_digest.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/extension/module_format.h"

namespace keel::extension {

[[nodiscard]] constexpr ValueRef value_of(Type type, void* payload) {
    return {.type = type, .form = extension_form(type), .payload = payload};
}

template <typename T>
[[nodiscard]] const T& payload_of(const ValueRef& value) {
    return *static_cast<const T*>(value.payload);
}

// Null if the key does not exist.
template <typename T>
Result<const T*> read(Context& cx, const Key& key) {
    const Entry* const entry = cx.read(key);
    KEEL_TRY(expect_type(entry, T::kType));
    return entry == nullptr ? nullptr : static_cast<const T*>(entry->payload());
}

template <typename T>
Result<T*> write(Context& cx, const Key& key) {
    Entry* const entry = cx.write(key);
    KEEL_TRY(expect_type(entry, T::kType));
    return entry == nullptr ? nullptr : static_cast<T*>(entry->payload());
}

// Creates a key that write() did not find.
template <typename T>
T* create(Context& cx, const Key& key, std::unique_ptr<T> payload) {
    T* const added = payload.release();
    cx.db().put(key, nullptr, value_of(T::kType, added), kNoDeadline);
    cx.appeared(key.text);
    return added;
}

// TypeOps::digest, derived from TypeOps::hash_content.
void debug_digest(const ValueRef& value, DigestSink& sink);

// Unmapping a large allocation takes as long as freeing many small ones.
inline constexpr std::size_t kBytesPerFreeEffort = std::size_t{16} * 1024;

template <typename T>
std::uint64_t compact_payload(Entry& entry, std::uint64_t cursor) {
    auto* payload = static_cast<T*>(entry.payload());
    if (cursor == 0) relocate_object(payload);
    entry.set_payload(entry.form(), payload);
    return payload->compact(cursor);
}

// TYPE replies with the first of `module_names`.
template <typename T>
constexpr TypeOps default_ops(std::span<const Bytes> module_names) {
    return {
        .type = T::kType,
        .name = module_names.front(),
        .encoding_name = [](const ValueRef&) { return Bytes{"raw"}; },
        .clone = [](const ValueRef& value) { return value_of(T::kType, new T(payload_of<T>(value))); },
        .destroy = [](const ValueRef& value) noexcept { delete static_cast<T*>(value.payload); },
        .memory = [](const ValueRef& value) { return payload_of<T>(value).memory(); },
        .free_effort =
            [](const ValueRef& value) {
                return payload_of<T>(value).allocations() + payload_of<T>(value).memory() / kBytesPerFreeEffort;
            },
        .digest = debug_digest,
        .compact = compact_payload<T>,
        .tag = module_tag,
        .save = [](const ValueRef& value, RdbTag, Saver& out) { return payload_of<T>(value).save(out); },
        .load = nullptr,
        .count = [](const ValueRef& value) { return payload_of<T>(value).count(); },
        .module_names = module_names,
        .load_module = [](ModuleLoader& in) -> Result<ValueRef> {
            KEEL_TRY(std::unique_ptr<T> payload, T::load(in));
            return value_of(T::kType, payload.release());
        },
        .hash_content = [](const ValueRef& value,
                           HashChain& chain) { return payload_of<T>(value).hash_content(chain); },
    };
}

}  // namespace keel::extension
