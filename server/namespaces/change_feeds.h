// SPDX-License-Identifier: BSD-3-Clause
//
// The change feeds of all namespaces. The server has this object only while one is configured.
#pragma once

#include <utility>

#include "server/namespaces/feed_directory.h"
#include "server/namespaces/feed_guard.h"
#include "server/namespaces/feed_writer.h"

namespace keel {

class ChangeFeeds {
  public:
    explicit ChangeFeeds(FeedDependencies deps) : deps_(std::move(deps)) {}

    [[nodiscard]] FeedWriter& writer() { return writer_; }
    [[nodiscard]] FeedGuard& guard() { return guard_; }
    [[nodiscard]] FeedDirectory& directory() { return directory_; }

  private:
    const FeedDependencies deps_;
    FeedWriter writer_{deps_};
    FeedGuard guard_{deps_};
    FeedDirectory directory_{deps_};
};

}  // namespace keel
