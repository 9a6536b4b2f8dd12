// SPDX-License-Identifier: BSD-3-Clause
//
// Applies a copy (copy_writer.h) at the joining site, one command at a time. All of it is propagated to the AOF and the
// replicas.
//
// Invariant: whatever the sponsor sends, only keys with the prefixes that were checked before the admission change.
#pragma once

#include "protocol/resp/request_parser.h"
#include "server/sites/local_site.h"
#include "server/sites/shared_data.h"
#include "server/sites/site_tasks.h"

namespace keel::sites {

// Applies a `joining` part, if it has this id and these prefixes.
Status apply_joining_part(LocalSite& site, Bytes part, SiteId id, const std::vector<std::string>& prefixes);

class CopyLoader {
  public:
    // When the first frame arrives, the site is joining and has no shared keys.
    CopyLoader(const Dependencies& deps, LocalSite& site, SharedData& data);

    [[nodiscard]] bool needs_frame() const { return needs_frame_; }
    Status add_frame(Bytes compressed);
    // Requires !needs_frame().
    Result<Progress> step();

  private:
    Status parse_command();
    Result<Progress> apply_part(Bytes bytes);
    Result<Progress> apply_command();

    const Dependencies& deps_;
    LocalSite& site_;
    SharedData& data_;
    RequestParser parser_;
    ArgumentList arguments_;
    std::string input_;
    std::size_t parsed_bytes_ = 0;
    std::span<const Bytes> command_;  // parsed, but not yet applied
    bool needs_frame_ = true;
    bool has_group_ = false;
};

}  // namespace keel::sites
