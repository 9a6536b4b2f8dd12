// SPDX-License-Identifier: BSD-3-Clause
//
// The admission check for shared keys. It refuses each request whose changes WriteRecorder could not record.
#pragma once

#include <optional>

#include "server/core/footprint.h"
#include "server/sites/local_site.h"
#include "server/sites/merge_rules.h"
#include "server/sites/site_links.h"

namespace keel::sites {

class JournalSpill;
class ServiceStatus;
class SharedMemory;
class WriteRecorder;

class WriteGuard {
  public:
    WriteGuard(const Dependencies& deps, const LocalSite& site, const MergeRules& rules, const JournalSpill& spill,
               const WriteRecorder& recorder, const ServiceStatus& status, const SharedMemory& memory,
               const std::optional<SiteLinks>& links)
        : deps_(deps),
          site_(site),
          rules_(rules),
          spill_(spill),
          recorder_(recorder),
          status_(status),
          memory_(memory),
          links_(links) {}

    // For a simple command: true if it neither writes to a shared key nor can be refused.
    [[nodiscard]] bool admits_at_once(int db, const Call& call) const;
    // `has_begun`: the command is part of a transaction that is running, or of a script that has written.
    [[nodiscard]] Status check(Footprint& footprint, bool has_begun) const;

  private:
    [[nodiscard]] Status check_step(const Footprint::Step& step, bool must_finish) const;
    [[nodiscard]] bool refuses_reads() const;
    [[nodiscard]] Error not_serving() const;
    [[nodiscard]] Error not_shared_yet(Bytes key) const;
    [[nodiscard]] bool allows_conditions(const Footprint::Step& step) const;
    [[nodiscard]] Status check_write(const Footprint::Step& step, bool must_finish) const;
    [[nodiscard]] Status check_transaction_memory(Footprint& footprint) const;
    [[nodiscard]] Status check_first_script_write(bool adds_data) const;
    [[nodiscard]] Status check_room(bool adds_data) const;
    [[nodiscard]] Status check_capacity() const;

    const Dependencies& deps_;
    const LocalSite& site_;
    const MergeRules& rules_;
    const JournalSpill& spill_;
    const WriteRecorder& recorder_;
    const ServiceStatus& status_;
    const SharedMemory& memory_;
    const std::optional<SiteLinks>& links_;
};

}  // namespace keel::sites
