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
    // Forgets some closed connections whose buffers are free.
    void sweep();

    [[nodiscard]] std::size_t count() const { return open_count_ + closed_.size(); }
    [[nodiscard]] std::size_t closed_count() const { return closed_.size(); }

  private:
    std::size_t open_count_ = 0;
    std::vector<int> closed_;
    std::size_t next_ = 0;  // in `closed_`
};

}  // namespace keel
