// SPDX-License-Identifier: BSD-3-Clause
//
// Compaction of what `new` and the standard containers have allocated. Each function moves one allocation into fuller
// memory if that helps, and keeps its size. They take effect within a DenseAllocations, which the Compactor holds.
//
// The caller must own the only pointer to the allocation.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <iterator>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "protocol/base/sparse_memory.h"

namespace keel {

// The object is moved byte by byte, so it must not point into itself. `bytes` is its whole allocation.
template <typename T>
void relocate(T*& object, std::size_t bytes = sizeof(T)) {
    if (!is_sparse(object)) return;
    void* const fresh = std::memcpy(::operator new(bytes), static_cast<const void*>(object), bytes);
    ::operator delete(std::exchange(object, static_cast<T*>(fresh)));
}

// The object is moved by its move constructor.
template <typename T>
void relocate_object(T*& object) {
    static_assert(std::is_nothrow_move_constructible_v<T>, "a copy could take long");
    if (object != nullptr && is_sparse(object)) delete std::exchange(object, new T(std::move(*object)));
}

template <typename T>
void relocate_object(std::unique_ptr<T>& owner) {
    T* object = owner.release();
    relocate_object(object);
    owner.reset(object);
}

inline void relocate_bytes(std::unique_ptr<char[]>& bytes, std::size_t size) {
    if (bytes == nullptr || !is_sparse(bytes.get())) return;
    auto fresh = std::make_unique_for_overwrite<char[]>(size);
    std::copy_n(bytes.get(), size, fresh.get());
    bytes = std::move(fresh);
}

inline void relocate_text(std::string& text) {
    if (text.capacity() <= std::string{}.capacity() || !is_sparse(text.data())) return;
    std::string fresh(text.capacity(), '\0');  // reserve() would round up
    text.swap(fresh.assign(text));
}

template <typename Vector>
void relocate_vector(Vector& vector) {
    if (vector.capacity() == 0 || !is_sparse(vector.data())) return;
    Vector fresh;
    fresh.reserve(vector.capacity());
    for (auto& element : vector) fresh.push_back(std::move(element));
    vector.swap(fresh);
}

// One part of TypeOps::compact for a sequence: visits some indexes from `cursor` on. Returns the next cursor.
template <typename Visit>
std::uint64_t compact_some(std::uint64_t cursor, std::size_t size, Visit visit) {
    constexpr std::uint64_t kPerPart = 16;
    const std::uint64_t end = std::min<std::uint64_t>(cursor + kPerPart, size);
    for (; cursor < end; ++cursor) visit(static_cast<std::size_t>(cursor));
    return end < size ? end : 0;
}

// The nodes of a library's B-tree cannot be moved. Instead, this erases a run of its elements and inserts them
// again, which replaces their leaves. Returns the element after the run.
template <typename Set>
typename Set::const_iterator reinsert_run(Set& set, typename Set::const_iterator from) {
    constexpr std::size_t kRunElements = 256;
    constexpr std::size_t kElementsPerProbe = 16;
    std::vector<typename Set::value_type> run;
    run.reserve(kRunElements);
    bool has_sparse_leaf = false;
    auto end = from;
    for (; end != set.end() && run.size() < kRunElements; ++end) {
        has_sparse_leaf = has_sparse_leaf || (run.size() % kElementsPerProbe == 0 && is_sparse(&*end));
        run.push_back(*end);
    }
    if (!has_sparse_leaf) return end;
    end = set.erase(from, end);
    for (const auto& element : run) end = std::next(set.insert(end, element));
    return end;
}

}  // namespace keel
