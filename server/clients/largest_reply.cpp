// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/largest_reply.h"

#include <algorithm>
#include <vector>

#include "datatypes/encodings/small_heap.h"
#include "server/clients/connection.h"
#include "server/clients/turn_budget.h"

namespace keel {

namespace {

// A long string has a chunk of whole pages, which the allocator rounds up by as much as a quarter.
std::size_t allocator_rounding_bytes(const OutputBuffer& output) {
    constexpr std::size_t kPageBytes = 4096;
    constexpr std::size_t kChunkHeaderBytes = 48;
    std::vector<iovec> pieces(output.chunk_count());
    pieces.resize(output.gather(pieces.data(), pieces.size()));
    std::size_t bytes = 0;
    for (const iovec& piece : pieces) {
        const std::size_t size = (piece.iov_len + kChunkHeaderBytes + kPageBytes - 1) / kPageBytes * kPageBytes;
        bytes += SmallHeap::usable(size) - size;
    }
    return bytes;
}

// A block that the keyspace also holds is data. O(chunks)
std::size_t own_output_bytes(const OutputBuffer& output) {
    OutputBuffer::ReferencedBytes referenced;
    output.add_referenced_bytes(referenced);
    return output.memory_bytes() - (referenced.total - referenced.sole_owner);
}

// Without shared blocks, the size of the output suffices. The distance keeps the cost of counting linear.
std::uint64_t next_recount_at(const Connection& connection, std::size_t own_bytes) {
    constexpr std::uint64_t kSentBytesPerChunk = 256;
    if (own_bytes == connection.output.memory_bytes()) return UINT64_MAX;
    return connection.bytes_out + connection.output.chunk_count() * kSentBytesPerChunk;
}

}  // namespace

void LargestReply::consider(const Connection& connection) {
    const OutputBuffer& output = connection.output;
    if (output.bytes() < connection.output_mark || connection.closing) return;
    if (connection.client_class != ClientClass::normal || connection.monitor) return;
    const std::size_t earlier_bytes = connection.output_mark - TurnBudget::kConnectionBytes;
    const std::size_t new_bytes = output.memory_bytes() - earlier_bytes;
    if (new_bytes <= bytes()) return;

    const std::size_t own_bytes = own_output_bytes(output);
    if (own_bytes <= std::max(bytes(), OutputBuffer::kLargestChunk)) return;

    connection_ = &connection;
    end_ = connection.output_end();
    memory_bytes_ = std::min(new_bytes, own_bytes);
    rounding_bytes_ = allocator_rounding_bytes(output);
    recount_at_ = next_recount_at(connection, own_bytes);
}

[[gnu::noinline]] void LargestReply::note_partial_write(const Connection& connection) {
    if (connection_ != &connection || connection.bytes_out < recount_at_ || connection.bytes_out >= end_) return;
    const std::size_t own_bytes = own_output_bytes(connection.output);
    memory_bytes_ = std::min(memory_bytes_, own_bytes);
    recount_at_ = next_recount_at(connection, own_bytes);
}

std::size_t LargestReply::release(const Connection& connection) {
    if (connection_ != &connection) return 0;
    const std::size_t released = unsent_bytes();
    connection_ = nullptr;
    return released;
}

std::size_t LargestReply::unsent_bytes() const {
    // The output has become shorter if a held reply was replaced by an error.
    if (connection_->bytes_out >= end_ || connection_->output_end() < end_) return 0;
    const std::size_t later_bytes = connection_->output_end() - end_;
    const std::size_t unsent = std::min(memory_bytes_, connection_->output.memory_bytes() - later_bytes);
    return unsent + std::min(rounding_bytes_, unsent / 4);
}

}  // namespace keel
