// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/load_room.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "datatypes/encodings/used_memory.h"
#include "protocol/base/footprint.h"
#include "protocol/base/number.h"
#include "protocol/base/overflow_file.h"

namespace keel {

namespace {

constexpr Bytes kLoadRefusal = "the data does not fit in memory-limit";

// With the page tables. Memory that is allocated but untouched, such as the end of a read buffer, does not count.
std::uint64_t measure_load_footprint() {
    constexpr std::uint64_t kBytesPerTableByte = 512;
    const std::uint64_t resident = FootprintSampler{}.sample().anonymous_bytes;
    const std::uint64_t own = resident != 0 ? resident + overflow::figures().bytes : used_memory();
    return own + own / kBytesPerTableByte;
}

// jemalloc skips an arena that its background thread is purging, and a large free wakes that thread.
void purge_all_arenas() {
    constexpr std::uint64_t kNegligibleBytes = std::uint64_t{1} << 20;
    constexpr int kMaxAttempts = 100;
    for (int attempt = 1; purge_allocator() && attempt < kMaxAttempts; ++attempt) {
        if (allocator_figures().dirty < kNegligibleBytes) return;
        std::this_thread::sleep_for(std::chrono::milliseconds{1});
    }
}

}  // namespace

// The reserve is for the program's code, the kernel's buffers, and what is allocated between two calls.
std::uint64_t LoadRoom::line_bytes() const {
    constexpr std::uint64_t kCodeBytes = std::uint64_t{4} << 20;
    constexpr std::uint64_t kMinSlackBytes = std::uint64_t{2} << 20;
    constexpr std::uint64_t kMaxSlackBytes = std::uint64_t{64} << 20;
    const std::uint64_t limit = settings_.limit_bytes;
    return limit - std::min(limit / 4, kCodeBytes + std::clamp(limit / 64, kMinSlackBytes, kMaxSlackBytes));
}

void LoadRoom::grant(std::uint64_t bytes) { granted_line_bytes_ = measure_load_footprint() + bytes; }

bool LoadRoom::fits(std::uint64_t bytes) {
    constexpr std::uint64_t kLargeBytes = std::uint64_t{256} * 1024;
    // The C library computes malloced_bytes() by walking its heap.
    static const std::uint32_t kCallsPerCount = allocator_name().starts_with("jemalloc") ? 1 : 16;
    has_refused_ = false;
    if (settings_.limit_bytes == 0) return true;
    if (settings_.limit_bytes == limit_bytes_ && bytes < credit_bytes_) {
        if (++calls_ < kCallsPerCount) return true;
        calls_ = 0;
        const std::uint64_t now = malloced_bytes();
        const std::uint64_t grown = now - std::min(now, std::exchange(malloced_bytes_, now));
        credit_bytes_ -= std::min(credit_bytes_, grown);
        // What was freed meanwhile hides the growth, but may still be resident.
        credit_bytes_ -= std::min(credit_bytes_, bytes >= kLargeBytes ? bytes : 0);
        if (bytes < credit_bytes_) return true;
    }
    if (measure(bytes)) return true;
    if (finish_freeing_) finish_freeing_(bytes);
    purge_all_arenas();
    wanted_bytes_ = bytes;
    has_refused_ = !measure(bytes);
    return !has_refused_;
}

// Resident memory can grow faster than allocated memory, so only a part of the room is used unmeasured.
bool LoadRoom::measure(std::uint64_t bytes) {
    constexpr std::uint64_t kMinCreditBytes = std::uint64_t{64} * 1024;
    limit_bytes_ = settings_.limit_bytes;
    footprint_bytes_ = measure_load_footprint();
    malloced_bytes_ = malloced_bytes();
    const std::uint64_t line = std::max(line_bytes(), granted_line_bytes_);
    const bool has_room = footprint_bytes_ <= line && bytes <= line - footprint_bytes_;
    credit_bytes_ = has_room ? std::max((line - footprint_bytes_ - bytes) / 4, kMinCreditBytes) : 0;
    return has_room;
}

Error LoadRoom::refusal(Bytes need) const {
    return Error{fmt::format(
        "{} ({}, of which {} can be filled): {}. Raise memory-limit, or the limit of the container if it is auto",
        kLoadRefusal, human_bytes(settings_.limit_bytes), human_bytes(line_bytes()), need)};
}

Error LoadRoom::explain_need(std::uint64_t bytes) const {
    return refusal(fmt::format("it needs at least {}", human_bytes(bytes)));
}

Error LoadRoom::explain() const { return explain_need(footprint_bytes_ + wanted_bytes_); }

Error LoadRoom::explain(std::uint64_t offset, std::uint64_t file_bytes) const {
    if (offset + wanted_bytes_ >= file_bytes) return explain();
    const std::uint64_t needed = footprint_bytes_ + wanted_bytes_;
    const double share = static_cast<double>(offset + wanted_bytes_ + 1) / static_cast<double>(file_bytes);
    return refusal(fmt::format("the first {:.0f} % need {}, so all of it needs an estimated {}", 100 * share,
                               human_bytes(needed),
                               human_bytes(static_cast<std::uint64_t>(static_cast<double>(needed) / share))));
}

Error LoadRoom::reply() const { return Error{fmt::format("OOM {}", explain().text())}; }

bool LoadRoom::is_refusal(const Error& error) { return error.text().starts_with(kLoadRefusal); }

}  // namespace keel
