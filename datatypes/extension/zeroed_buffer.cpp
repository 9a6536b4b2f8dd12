// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/extension/zeroed_buffer.h"

#include <malloc.h>

#include <algorithm>

#include "conf/settings/memory.h"
#include "datatypes/cold/store.h"
#include "datatypes/command/context.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/namespaces.h"
#include "protocol/base/memory_use.h"

namespace keel {

namespace {

constexpr ErrorText kBufferTooLarge{"ERR Insufficient memory: the requested size exceeds the limit of 64 GB"};
constexpr ErrorText kBufferNotAllocated{"ERR Insufficient memory: the requested size could not be allocated"};
constexpr ErrorText kBufferOverMaxmemory{"OOM the requested size does not fit in 'maxmemory'."};

// Like any other write, a small buffer may take the server past maxmemory.
constexpr std::uint64_t kUncheckedBufferBytes = std::uint64_t{64} * 1024;

std::uint64_t unevictable_bytes(const Keyspace& keyspace, const Memory& limits) {
    const bool default_evicts = limits.policy != EvictionPolicy::noeviction;
    std::uint64_t bytes = default_evicts ? 0 : used_memory();
    if (keyspace.namespaces() == nullptr) return bytes;
    for (const auto& space : keyspace.namespaces()->named()) {
        const bool evicts = space->policy() != EvictionPolicy::noeviction;
        if (default_evicts && !evicts) bytes += space->bytes();
        if (!default_evicts && evicts) bytes -= std::min(bytes, space->bytes());
    }
    return bytes;
}

}  // namespace

Status ZeroedBuffer::check_size(const Context& cx, std::uint64_t bytes) {
    if (bytes > kMaxBytes) return kBufferTooLarge;
    if (bytes <= kUncheckedBufferBytes || cx.caller->is_obeyed) return {};
    const Memory& limits = cx.settings.memory;
    const Namespace* const space = cx.keyspace.named_namespace(cx.database->index(), cx.args.words()[1]);
    if (const std::uint64_t limit = space == nullptr ? 0 : space->settings().max_bytes;
        limit != 0 && bytes + (space->policy() == EvictionPolicy::noeviction ? space->bytes() : 0) > limit)
        return kBufferOverMaxmemory;
    std::uint64_t unevictable = unevictable_bytes(cx.keyspace, limits);
    if (const cold::Store* const tier = cx.keyspace.cold_store)
        unevictable -= std::min(unevictable, tier->coolable_bytes());
    if (limits.max_bytes != 0 && unevictable + bytes > limits.max_bytes) return kBufferOverMaxmemory;
    // Untouched pages cost nothing yet, but loading a snapshot touches all of them.
    const std::uint64_t kept =
        limits.max_bytes == 0 ? used_memory() : std::min<std::uint64_t>(used_memory(), limits.max_bytes - bytes);
    if (const std::uint64_t machine = machine_bytes(); machine != 0 && kept + bytes > machine)
        return kBufferNotAllocated;
    return {};
}

Result<ZeroedBuffer> ZeroedBuffer::allocate(std::uint64_t bytes) {
    if (bytes > kMaxBytes) return kBufferTooLarge;
    ZeroedBuffer buffer;
    buffer.data_.reset(static_cast<char*>(std::calloc(std::max<std::size_t>(bytes, 1), 1)));
    if (!buffer.data_) return kBufferNotAllocated;
    buffer.size_ = bytes;
    return buffer;
}

Result<ZeroedBuffer> ZeroedBuffer::create(const Context& cx, std::uint64_t bytes) {
    KEEL_TRY(check_size(cx, bytes));
    return allocate(bytes);
}

Result<ZeroedBuffer> ZeroedBuffer::copy_of(Bytes content) {
    KEEL_TRY(ZeroedBuffer buffer, allocate(content.size()));
    std::ranges::copy(content, buffer.data());
    return buffer;
}

ZeroedBuffer::ZeroedBuffer(const ZeroedBuffer& other) {
    auto copy = copy_of(other.bytes());
    if (!copy) throw std::bad_alloc{};
    *this = *std::move(copy);
}

std::size_t ZeroedBuffer::memory() const { return malloc_usable_size(data_.get()); }

void ZeroedBuffer::relocate() {
    if (size_ == 0) return;
    void* const fresh = copy_if_sparse(data_.get(), size_);
    if (fresh == nullptr) return;
    free_moved(data_.release(), size_);
    data_.reset(static_cast<char*>(fresh));
}

}  // namespace keel
