// SPDX-License-Identifier: BSD-3-Clause
//
// Active-active as part of the server (docs/internals/active-active.md): owns the parts, and runs their background work.
//
//     clients ─> WriteGuard ─> WriteRecorder ─> LocalSite <─ SiteLinks ─> other sites
//                                                   `─> AOF, replicas      `─> SharedData
#pragma once

#include <map>
#include <optional>

#include "server/core/service.h"
#include "server/sites/growth_forecast.h"
#include "server/sites/local_site.h"
#include "server/sites/prefix_check.h"
#include "server/sites/service_status.h"
#include "server/sites/shared_memory.h"
#include "server/sites/site_links.h"
#include "server/sites/write_guard.h"
#include "server/sites/write_recorder.h"

namespace keel {

namespace sites {
class SiteTasks;
}

class SiteService final : public Service {
  public:
    explicit SiteService(sites::Dependencies deps);
    ~SiteService() override;

    [[nodiscard]] const sites::Dependencies& deps() const { return deps_; }
    [[nodiscard]] sites::LocalSite& site() { return site_; }
    [[nodiscard]] sites::ServiceStatus& status() { return status_; }
    [[nodiscard]] const sites::SharedMemory& memory() const { return memory_; }
    [[nodiscard]] sites::JournalSpill& spill() const { return *spill_; }
    [[nodiscard]] sites::SharedData& data() { return data_; }
    [[nodiscard]] const sites::WriteGuard& guard() const { return guard_; }
    [[nodiscard]] sites::WriteRecorder& recorder() { return recorder_; }
    [[nodiscard]] sites::SiteTasks& tasks();
    // Null unless this server is the working primary of a site.
    [[nodiscard]] sites::SiteLinks* links() { return links_ ? &*links_ : nullptr; }
    // The same, or why not.
    [[nodiscard]] Result<sites::SiteLinks*> working_links();

    // Of another site of the group.
    [[nodiscard]] sites::PeerStatus status_of(const sites::Member& member) const;
    // Until writes to shared keys get SITEFULL or OOM: 0 if the journal is full. Nothing unless a limit comes closer.
    [[nodiscard]] std::optional<std::int64_t> seconds_until_full() const;
    [[nodiscard]] bool is_active() const { return site_.get() != nullptr; }

    // ---- Service. It is enabled in a group, and while a command such as SITE JOIN or the status has a task.

    bool work() override;
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const override;
    // Samples the growth for seconds_until_full().
    void cron() override;
    // Memory that is about to be freed: buffers, records on their way to disk, and while all sites keep up, the journal and
    // the history.
    [[nodiscard]] std::uint64_t data_bytes() const override;
    [[nodiscard]] std::uint64_t pool_bytes() const override;

    // Of the last SITE JOIN, if the sponsor may have admitted it without a reply; otherwise 0.
    sites::SiteId unanswered_join_id = 0;
    // SITE JOIN has discarded the shared writes up to this position of the command stream.
    std::uint64_t discarded_until = 0;
    // By joiner, the session of its last SITELINK COPY. An earlier one ends, and frees its scratch files.
    std::map<sites::SiteId, std::uint64_t> copy_sessions;

  private:
    bool work_on_site();
    [[nodiscard]] std::int64_t next_site_work_us(std::int64_t now_us) const;
    void end_links(Bytes cause);
    [[nodiscard]] sites::Notice notice() const;
    [[nodiscard]] bool keeps_expired_keys() const;
    void postpone_rewrite(std::int64_t now_us);
    [[nodiscard]] std::uint64_t kept_bytes() const;
    [[nodiscard]] std::uint64_t merge_room_bytes() const;
    void check_memory(std::int64_t now_us);
    void answer_proposal();
    bool write_records(std::int64_t now_us);
    [[nodiscard]] std::int64_t next_receive_us(std::int64_t now_us) const;
    void expire_keys(std::int64_t end_us);
    [[nodiscard]] const Entry* first_expired() const;
    [[nodiscard]] const Entry* first_removable() const;
    [[nodiscard]] std::int64_t next_heartbeat_us() const;

    const sites::Dependencies deps_;
    sites::LocalSite site_;
    const std::unique_ptr<sites::JournalSpill> spill_;
    const sites::MergeRules rules_;
    sites::SharedData data_;
    sites::WriteRecorder recorder_;
    sites::ServiceStatus status_{deps_, site_};
    sites::SharedMemory memory_{deps_, site_, data_};
    sites::StallAnnouncer stalls_{deps_};
    std::optional<sites::SiteLinks> links_;
    sites::WriteGuard guard_;
    std::unique_ptr<sites::SiteTasks> tasks_;  // null while there are none
    std::optional<sites::PrefixCheck> prefix_check_;
    sites::Stamp checked_proposal_;
    sites::GrowthForecast journal_growth_;
    sites::GrowthForecast history_growth_;
    std::int64_t heartbeat_us_ = 0;  // of the last one
    std::int64_t configure_us_ = 0;  // when the links are next compared with the settings
    std::int64_t catch_up_began_us_ = 0;
    std::int64_t received_us_ = 0;      // when the links were last read
    std::int64_t memory_retry_us_ = 0;  // 0 unless merges wait at `memory-limit`
    std::int64_t expiry_retry_us_ = 0;
    std::int64_t slice_end_us_ = 0;
};

}  // namespace keel
