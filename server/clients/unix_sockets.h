// SPDX-License-Identifier: BSD-3-Clause
//
// Counts the connections of the Unix socket whose buffers can take memory (unix_buffers.h). The kernel keeps the unread
// output of a closed one until its client reads or closes, so a copy of the descriptor stays open to observe that.
#pragma once

#include <cstddef>
#include <vector>

namespace keel {

class UnixSockets {
  public:
    UnixSockets() = default;
    ~UnixSockets();
    UnixSockets(const UnixSockets&) = delete;
    UnixSockets& operator=(const UnixSockets&) = delete;

    void note_open() { ++open_count_; }
    // Before the caller closes the descriptor.
    void note_close(int socket);
    // Checks that many closed connections, and forgets those whose buffers are free.
    void sweep(std::size_t checks);

    // The open connections, and the closed ones that hold more than the smallest buffer can.
    [[nodiscard]] std::size_t buffer_count() const { return open_count_ + large_count_; }
    [[nodiscard]] std::size_t open_count() const { return open_count_; }
    [[nodiscard]] std::size_t closed_count() const { return closed_.size(); }
    // Of the other closed ones.
    [[nodiscard]] std::size_t small_bytes() const { return small_bytes_; }

  private:
    struct Closed {
        int socket;
        std::size_t small_bytes;  // 0 if it is large
    };

    std::size_t open_count_ = 0;
    std::size_t large_count_ = 0;
    std::size_t small_bytes_ = 0;
    std::vector<Closed> closed_;
    std::size_t next_ = 0;  // in `closed_`
};

}  // namespace keel
