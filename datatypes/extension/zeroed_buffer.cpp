// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/extension/zeroed_buffer.h"

#include <malloc.h>

#include <algorithm>

#include "conf/settings/memory.h"
#include "datatypes/command/context.h"
#include "datatypes/command/growth.h"
#include "datatypes/encodings/used_memory.h"
#include "protocol/base/memory_use.h"

namespace keel {

namespace {

constexpr ErrorText kBufferTooLarge{"ERR Insufficient memory: the requested size exceeds the limit of 64 GB"};
constexpr ErrorText kBufferNotAllocated{"ERR Insufficient memory: the requested size could not be allocated"};

}  // namespace

Status ZeroedBuffer::check_size(const Context& cx, std::uint64_t bytes) {
    if (bytes > kMaxBytes) return kBufferTooLarge;
    if (bytes <= kMinDeclaredGrowthBytes || cx.caller->is_obeyed) return {};
    const Memory& limits = cx.settings.memory;
    // Untouched pages cost nothing yet, but loading a snapshot touches all of them.
    if (const std::uint64_t machine = machine_bytes(); limits.max_bytes == 0 || bytes <= limits.max_bytes) {
        const std::uint64_t kept =
            limits.max_bytes == 0 ? used_memory() : std::min<std::uint64_t>(used_memory(), limits.max_bytes - bytes);
        if (machine != 0 && kept + bytes > machine) return kBufferNotAllocated;
    }
    return check_growth(cx, {.db = cx.db().index(), .key = cx.args.words()[1], .bytes = bytes, .is_reservation = true});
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
