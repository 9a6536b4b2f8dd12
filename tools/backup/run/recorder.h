// SPDX-License-Identifier: BSD-3-Clause
//
// Extends one timeline for the duration of one connection: decides when logs are closed and when bases are taken.
//
// Invariant: a base's closing object is uploaded after its parts, and after logs from the same server that reach its
// offset. Otherwise a failover could continue the timeline with a history that does not lead through the base.
#pragma once

#include "tools/backup/run/base_transfer.h"
#include "tools/backup/run/log_writer.h"

namespace keel::backup {

class Recorder {
  public:
    // `snapshot`: of a new timeline, at its starting position.
    Recorder(RunContext& context, OpenTimeline& timeline, client::Address address, std::optional<SyncLink> snapshot);

    [[nodiscard]] Status receive(Bytes input, UnixMs now) { return writer_.receive(input, now); }
    // Advances the base. Called often, and directly before a sample is taken.
    [[nodiscard]] Status poll();
    // Something should be archived before the next regular sample.
    [[nodiscard]] bool wants_sample() const;
    [[nodiscard]] Status observe(const Sample& sample);
    [[nodiscard]] Status on_failed_sample() { return is_log_due() ? writer_.request_close() : Status{}; }
    [[nodiscard]] Status finish();

    [[nodiscard]] const OpenTimeline& timeline() const { return timeline_; }
    [[nodiscard]] std::int64_t offset() const { return writer_.header().end_offset; }
    [[nodiscard]] bool has_upload_backlog() const { return timeline_.uploads->waiting > 1; }
    // The newest restorable time; 0 if there is none.
    [[nodiscard]] UnixMs archived_ms() const {
        return timeline_.uploads->has_base ? timeline_.uploads->end_ms.load() : 0;
    }

  private:
    struct PendingBase {
        ObjectName name;
        std::int64_t first_log = 0;
        std::int64_t first_offset = 0;  // where that log begins
        std::unique_ptr<BaseTransfer> transfer{};
        bool has_begun = false;
        UnixMs time = 0;  // of the first sample after it began
        std::optional<Header> uploaded{};
    };

    void submit_log(std::int64_t number, const Header& header, TempFile payload);
    [[nodiscard]] bool is_log_due() const;
    [[nodiscard]] bool is_base_due(const Sample& sample) const;
    void begin_base(std::optional<SyncLink> snapshot);
    [[nodiscard]] Status close_base();
    void note_change(UnixMs time);

    RunContext& context_;
    OpenTimeline& timeline_;
    client::Address address_;
    LogWriter writer_;
    std::optional<PendingBase> base_;
    std::int64_t closed_ms_ = 0;   // steady clock: the last log,
    std::int64_t flushed_ms_ = 0;  // the last one with a flush,
    std::int64_t retry_ms_ = 0;    // and the next attempt after a failed base
    std::int64_t retry_delay_ms_ = 1000;
};

}  // namespace keel::backup
