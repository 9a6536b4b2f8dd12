// SPDX-License-Identifier: BSD-3-Clause
//
// The streams of each feed on this node, for NAMESPACE FEEDS and INFO. In cluster mode a KeyObserver keeps the slots whose
// stream is not drained, so that neither has to look up 16,384 keys.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "conf/settings/namespaces.h"
#include "server/namespaces/feed_dependencies.h"

namespace keel {

class FeedDirectory {
  public:
    static constexpr std::size_t kMaxListed = 100;

    explicit FeedDirectory(const FeedDependencies& deps);
    ~FeedDirectory();
    FeedDirectory(const FeedDirectory&) = delete;
    FeedDirectory& operator=(const FeedDirectory&) = delete;

    // After the namespaces have changed.
    void configure();

    // These two require a namespace with a feed.

    // The entries in all of its streams. O(1)
    [[nodiscard]] std::uint64_t length(const NamespaceSettings& space) const;
    // Streams with entries that the group has not read or not acknowledged. It continues after the previous result for that
    // group. O(streams that are not drained)
    [[nodiscard]] std::vector<std::string> list(const NamespaceSettings& space, Bytes group,
                                                absl::FunctionRef<bool(Bytes key)> is_permitted);

  private:
    class SlotStreams;

    const FeedDependencies& deps_;
    std::map<std::string, std::unique_ptr<SlotStreams>> by_name_;  // empty outside cluster mode
};

}  // namespace keel
