// SPDX-License-Identifier: BSD-3-Clause
//
// PendingStrings: the elements of a reply whose number is known only after several steps. Unlike a DeferredLength, it may be
// abandoned, as when a query fails or restarts.
#pragma once

#include "protocol/resp/reply.h"

namespace keel::search {

class PendingStrings {
  public:
    void add(Bytes text) {
        Reply{elements_}.bulk(text);
        ++count_;
    }
    void write_as_set(Reply& reply) {
        reply.set(count_);
        if (!reply.muted()) reply.output().append(std::move(elements_));
    }

  private:
    OutputBuffer elements_;
    std::size_t count_ = 0;
};

}  // namespace keel::search
