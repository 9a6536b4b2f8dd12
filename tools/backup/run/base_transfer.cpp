// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/base_transfer.h"

#include "protocol/base/random.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/requests.h"

namespace keel::backup {

BaseTransfer::BaseTransfer(RunContext& context, const ObjectName& name, client::Address address,
                           std::string replication_id, std::optional<SyncLink> link)
    : context_(context),
      name_(name),
      address_(std::move(address)),
      replication_id_(std::move(replication_id)),
      link_(std::move(link)),
      has_begun_(link_.has_value()),
      result_(std::async(std::launch::async, [this] { return transfer(); })) {}

Result<Header> BaseTransfer::transfer() {
    if (!link_) {
        KEEL_TRY(link_, open_sync_link(context_.connector, address_, std::nullopt, cancelled_));
    }
    if (link_->position.replication_id != replication_id_) return Error{"the server's replication ID has changed"};
    has_begun_ = true;
    header_.id = secret_hex(32);
    header_.end_offset = link_->position.offset;

    constexpr Bytes kMarked = "$EOF:";
    constexpr std::size_t kMarkBytes = 40;
    KEEL_TRY(const std::string line, await_line(*link_->connection, cancelled_));
    if (line.starts_with(kMarked) && line.size() == kMarked.size() + kMarkBytes) {
        KEEL_TRY(receive_until(*link_->connection, Bytes{line}.substr(kMarked.size())));
    } else if (const auto size = parse_unsigned(Bytes{line}.substr(1)); size && line.starts_with('$')) {
        KEEL_TRY(receive_sized(*link_->connection, *size));
    } else {
        return Error{"the server sent no snapshot: " + line.substr(0, 300)};
    }
    link_.reset();
    if (part_) submit_part();
    while (*uploaded_parts_ < header_.parts) {
        if (!sleep_unless(cancelled_, 20)) return kInterrupted;
    }
    return header_;
}

Status BaseTransfer::receive_sized(client::Connection& connection, std::uint64_t size) {
    while (true) {
        const std::size_t available = std::min<std::uint64_t>(size, connection.input().size());
        KEEL_TRY(spool(connection, available));
        size -= available;
        if (size == 0) return {};
        KEEL_TRY(await_input(connection, cancelled_));
    }
}

// Nothing follows the mark before an acknowledgement, and this connection sends none.
Status BaseTransfer::receive_until(client::Connection& connection, Bytes end_mark) {
    if (connection.input().empty()) {
        KEEL_TRY(await_input(connection, cancelled_, 6 * 3600));  // keel may write the snapshot to a file first
    }
    while (true) {
        KEEL_TRY(spool(connection, std::max(connection.input().size(), end_mark.size()) - end_mark.size()));
        if (connection.input() == end_mark) return {};
        KEEL_TRY(await_input(connection, cancelled_));
    }
}

// Gives up if the uploads stall, because the server may be keeping a child process for this snapshot.
Status BaseTransfer::await_spool_space() {
    std::int64_t progress_ms = steady_ms();
    std::uint64_t uploaded = context_.bases.uploaded_objects();
    while (context_.bases.spooled_bytes() >= context_.options.spool_bytes / 2 || !context_.has_disk_space()) {
        if (!sleep_unless(cancelled_, 20)) return kInterrupted;
        const std::uint64_t before = std::exchange(uploaded, context_.bases.uploaded_objects());
        if (uploaded != before) progress_ms = steady_ms();
        if (steady_ms() - progress_ms > 60'000) return Error{"the spool is full, and no upload has finished for 60 s"};
    }
    return {};
}

Status BaseTransfer::spool(client::Connection& connection, std::size_t size) {
    if (size == 0) return {};
    if (!part_) {
        KEEL_TRY(await_spool_space());
        KEEL_TRY(part_, TempFile::create_spool(context_.options.spool_directory));
    }
    KEEL_TRY(part_->append(connection.input().substr(0, size)));
    connection.consume(size);
    header_.bytes += static_cast<std::int64_t>(size);
    if (part_->size() >= context_.object_bytes()) submit_part();
    return {};
}

void BaseTransfer::submit_part() {
    Header part;
    part.id = header_.id;
    context_.bases.submit({ObjectName::base(name_.timeline, name_.number, ++header_.parts), std::move(part),
                           *std::exchange(part_, std::nullopt), [count = uploaded_parts_] { ++*count; }});
    if (steady_ms() - reported_ms_ < 10'000) return;
    reported_ms_ = steady_ms();
    log_notice("Snapshot {}: {} received", name_.text(), human_bytes(static_cast<std::uint64_t>(header_.bytes)));
}

}  // namespace keel::backup
