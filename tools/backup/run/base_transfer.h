// SPDX-License-Identifier: BSD-3-Clause
//
// Receives one snapshot on its own connection and thread, and uploads it in parts. The stream is archived meanwhile, so
// it does not accumulate on the server. Destroying the object cancels the transfer.
//
// Not here: the closing object, which the Recorder writes once the logs have reached the snapshot's offset.
#pragma once

#include <future>

#include "tools/backup/run/context.h"
#include "tools/backup/run/sync_link.h"

namespace keel::backup {

class BaseTransfer {
  public:
    // Requests a snapshot, unless `link` already has one. It must belong to the history of `replication_id`.
    BaseTransfer(RunContext& context, const ObjectName& name, client::Address address, std::string replication_id,
                 std::optional<SyncLink> link);
    ~BaseTransfer() { cancelled_ = true; }

    // The server has taken the snapshot, so it contains no later write.
    [[nodiscard]] bool has_begun() const { return has_begun_; }
    [[nodiscard]] bool has_ended() const {
        return result_.wait_for(std::chrono::seconds{0}) == std::future_status::ready;
    }
    // Once, after it has ended: the ID, offset, parts and size.
    [[nodiscard]] Result<Header> take_result() { return result_.get(); }

  private:
    [[nodiscard]] Result<Header> transfer();
    [[nodiscard]] Status receive_sized(client::Connection& connection, std::uint64_t size);
    [[nodiscard]] Status receive_until(client::Connection& connection, Bytes end_mark);
    [[nodiscard]] Status spool(client::Connection& connection, std::size_t size);
    [[nodiscard]] Status await_spool_space();
    void submit_part();

    RunContext& context_;
    ObjectName name_;
    client::Address address_;
    std::string replication_id_;
    std::optional<SyncLink> link_;
    Header header_;
    std::optional<TempFile> part_;
    std::int64_t reported_ms_ = steady_ms();
    std::shared_ptr<std::atomic<std::int64_t>> uploaded_parts_ = std::make_shared<std::atomic<std::int64_t>>(0);
    std::atomic<bool> has_begun_;
    std::atomic<bool> cancelled_{false};
    std::future<Result<Header>> result_;  // last: its destructor waits for the thread
};

}  // namespace keel::backup
