// SPDX-License-Identifier: BSD-3-Clause
//
// The active-active state of a snapshot, validated as the server does. It needs memory for the stamps of the keys and
// members that the journal changes, but not for its records.
#pragma once

#include <memory>
#include <string>

#include "replication/sites/site.h"

namespace keel::check_rdb {

class SiteReport {
  public:
    Status add(Bytes part);

    [[nodiscard]] bool is_site() const { return site_ != nullptr; }
    // These require is_site().
    [[nodiscard]] std::string text() const;
    [[nodiscard]] std::string json() const;

  private:
    std::unique_ptr<sites::Site> site_;
};

}  // namespace keel::check_rdb
