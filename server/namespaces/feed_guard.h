// SPDX-License-Identifier: BSD-3-Clause
//
// Refuses the requests that would make a feed incomplete or wrong:
//
//     a write to the feed, except those of a consumer      a flush, which has no event for each key
//     a write whose feed cannot take its event             a write that a script keeps from the AOF or the replicas
//     key-by-key migration, which would put a slot's stream on two nodes
//
// `import-mode` lifts all of these, as nothing is appended then.
#pragma once

#include <string>

#include "server/core/footprint.h"
#include "server/namespaces/feed_dependencies.h"

namespace keel {

struct NamespaceSettings;

class FeedGuard {
  public:
    explicit FeedGuard(const FeedDependencies& deps) : deps_(deps) {}

    // For a simple command. False means only: use check().
    [[nodiscard]] bool admits_at_once(int db, const Call& call);
    [[nodiscard]] Status check(Footprint& footprint);

  private:
    [[nodiscard]] Status check_administration(const Footprint::Step& step) const;
    [[nodiscard]] Status check_index(const Footprint::Step& step);
    [[nodiscard]] Status check_keys(const Footprint::Step& step) const;
    [[nodiscard]] Status check_key(const Command& command, int db, Bytes key) const;
    [[nodiscard]] Status check_stream(const NamespaceSettings& space, Bytes key);

    const FeedDependencies& deps_;
    std::string feed_name_;
};

}  // namespace keel
