// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/increments.h"

#include "protocol/base/check.h"
#include "replication/sites/wire.h"

namespace keel::sites {

void Increments::add(const Stamp& stamp, std::int64_t delta) {
    const auto found = std::ranges::find(queues_, stamp.site, &Queue::site);
    Queue& queue = found != queues_.end() ? *found : queues_.emplace_back(Queue{stamp.site});
    if (queue.blocks.empty() || queue.blocks.back().bytes.size() >= kBlockBytes)
        queue.blocks.push_back({stamp.time, stamp.time});
    Block& block = queue.blocks.back();
    KEEL_CHECK(stamp.time >= block.last);  // invariant 1
    WireWriter out{block.bytes};
    out.varint(stamp.time - block.last);
    out.zigzag(delta);
    block.last = stamp.time;
    block.sum += static_cast<std::uint64_t>(delta);
    queue.sum += static_cast<std::uint64_t>(delta);
}

void Increments::Queue::drop_through(const Stamp& stamp) {
    for (; !blocks.empty() && Stamp{blocks.front().last, site} <= stamp; blocks.pop_front()) sum -= blocks.front().sum;
    if (blocks.empty()) return;
    Block& block = blocks.front();
    WireReader in{Bytes{block.bytes}.substr(block.offset)};
    for (Time time = block.base + in.varint(); Stamp{time, site} <= stamp; time += in.varint()) {
        const auto delta = static_cast<std::uint64_t>(in.zigzag());
        sum -= delta;
        block.sum -= delta;
        block.base = time;
        block.offset = block.bytes.size() - in.rest().size();
    }
}

void Increments::drop_through(const Stamp& stamp) {
    for (Queue& queue : queues_) queue.drop_through(stamp);
    std::erase_if(queues_, [](const Queue& queue) { return queue.blocks.empty(); });
}

std::int64_t Increments::sum() const {
    std::uint64_t total = 0;
    for (const Queue& queue : queues_) total += queue.sum;
    return static_cast<std::int64_t>(total);
}

std::size_t Increments::memory_bytes() const {
    constexpr std::size_t kNodeBytes = sizeof(Block) + 2 * sizeof(void*);
    std::size_t bytes = queues_.capacity() * sizeof(Queue);
    for (const Queue& queue : queues_)
        bytes += queue.blocks.size() * (kNodeBytes + kBlockBytes) - kBlockBytes + queue.blocks.back().bytes.capacity();
    return bytes;
}

Stamp Increments::first() const {
    Stamp first;
    for (const Queue& queue : queues_) {
        const Block& block = queue.blocks.front();
        const Stamp stamp{block.base + WireReader{Bytes{block.bytes}.substr(block.offset)}.varint(), queue.site};
        if (!first.is_set() || stamp < first) first = stamp;
    }
    return first;
}

Stamp Increments::last() const {
    Stamp last;
    for (const Queue& queue : queues_) last = std::max(last, Stamp{queue.blocks.back().last, queue.site});
    return last;
}

}  // namespace keel::sites
