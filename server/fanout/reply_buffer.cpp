// SPDX-License-Identifier: BSD-3-Clause
#include "server/fanout/reply_buffer.h"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "datatypes/keyspace/lazy_free.h"
#include "protocol/base/mapped_count.h"

namespace keel {

namespace {
constexpr std::size_t kMaxUnmappedBytes = std::size_t{64} * 1024;
constexpr std::size_t kMinMappingBytes = std::size_t{1} << 20;
}  // namespace

ReplyBuffer::~ReplyBuffer() {
    if (mapping_ == nullptr) return;
    const auto release = [at = mapping_, bytes = capacity_, used = size_] {
        // In parts, because munmap would block the page faults of the main thread for all of that time.
        for (std::size_t done = 0; done < bytes; done += kMinMappingBytes) ::munmap(at + done, kMinMappingBytes);
        count_mapped_bytes(-static_cast<std::int64_t>(used));
    };
    if (capacity_ == kMinMappingBytes)
        release();
    else
        lazy_free_.submit(0, release, size_);
}

bool ReplyBuffer::append(Bytes more) {
    const std::size_t size = size_ + more.size();
    if (size <= kMaxUnmappedBytes) {
        small_.append(more);
    } else {
        if (size > capacity_ && !remap(std::max(kMinMappingBytes, std::bit_ceil(size)))) return false;
        std::ranges::copy(more, mapping_ + size_);
        count_mapped_bytes(static_cast<std::int64_t>(size_ > kMaxUnmappedBytes ? more.size() : size));
    }
    size_ = size;
    return true;
}

bool ReplyBuffer::remap(std::size_t capacity) {
    void* const at = mapping_ == nullptr
                         ? ::mmap(nullptr, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                         : ::mremap(mapping_, capacity_, capacity, MREMAP_MAYMOVE);
    if (at == MAP_FAILED) return false;
    mapping_ = static_cast<char*>(at);
    capacity_ = capacity;
    std::ranges::copy(std::exchange(small_, {}), mapping_);
    return true;
}

}  // namespace keel
