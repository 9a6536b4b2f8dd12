// SPDX-License-Identifier: BSD-3-Clause
//
// The contiguous bytes of a shard's reply. A large one has its own mapping, which grows without a copy, causes no evictions,
// and is released in the background.
#pragma once

#include <string>

#include "protocol/base/bytes.h"

namespace keel {

class LazyFree;

class ReplyBuffer {
  public:
    explicit ReplyBuffer(LazyFree& lazy_free) : lazy_free_(lazy_free) {}
    ~ReplyBuffer();
    ReplyBuffer(const ReplyBuffer&) = delete;
    ReplyBuffer& operator=(const ReplyBuffer&) = delete;

    // False: the system has refused the memory.
    [[nodiscard]] bool append(Bytes more);
    [[nodiscard]] Bytes bytes() const { return mapping_ == nullptr ? Bytes{small_} : Bytes{mapping_, size_}; }

  private:
    bool remap(std::size_t capacity);

    LazyFree& lazy_free_;
    std::string small_;
    char* mapping_ = nullptr;
    std::size_t size_ = 0;
    std::size_t capacity_ = 0;  // of the mapping
};

}  // namespace keel
