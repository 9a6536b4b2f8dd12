// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/copy_writer.h"

#include "persistence/rdb/command_writer.h"
#include "protocol/resp/request_writer.h"
#include "replication/sites/compression.h"
#include "replication/sites/parts.h"

namespace keel::sites {

namespace {

class SharedKeyStream final : public rdb::SnapshotStream {
  public:
    SharedKeyStream(rdb::SnapshotStream& all, const SharedKeys& shared)
        : SnapshotStream(all.plan()), all_(all), shared_(shared) {}

    Status each_key(KeyVisitor visit) override {
        return all_.each_key([&](const rdb::SavedKey& key, SaveValue save_value) {
            if (shared_.contains(key.header.db, key.name)) return visit(key, save_value);
            DiscardingSaver discarded;
            save_value(discarded);
            return Status{};
        });
    }

  private:
    struct DiscardingSaver final : Saver {
        void length(std::uint64_t /*value*/) override {}
        void string(Bytes /*text*/) override {}
        void integer_string(std::int64_t /*integer*/) override {}
        void squeezed_string(Bytes /*lzf*/, std::size_t /*bytes*/) override {}
        void raw(Bytes /*bytes*/) override {}
    };

    rdb::SnapshotStream& all_;
    const SharedKeys& shared_;
};

Status cut_into_frames(Bytes commands, absl::FunctionRef<Status(Bytes piece)> take) {
    constexpr std::size_t kMaxFrameBytes = std::size_t{160} << 10;
    for (std::size_t at = 0; at < commands.size(); at += kMaxFrameBytes) {
        KEEL_TRY(take(commands.substr(at, kMaxFrameBytes)));
    }
    return {};
}

class SpoolingSink final : public rdb::CommandSink {
  public:
    SpoolingSink(rdb::SnapshotStream& snapshot, CopySpool& spool) : snapshot_(snapshot), spool_(spool) {}

    Status write(std::string commands) override {
        return cut_into_frames(commands, [this](Bytes piece) -> Status {
            KEEL_TRY(spool_.push(piece));
            return snapshot_.note_progress();
        });
    }
    void expect_argument(std::size_t /*bytes*/) override {}

  private:
    rdb::SnapshotStream& snapshot_;
    CopySpool& spool_;
};

Status write_copy_part(Bytes part, SnapshotChunkQueue& frames) {
    std::string command;
    append_request(command, {kPartCommand, part});
    return cut_into_frames(command, [&frames](Bytes piece) { return frames.push(compress(piece)); });
}

}  // namespace

Status spool_shared_keys(const SharedKeys& shared, rdb::SnapshotStream& snapshot, CopySpool& keys) {
    SpoolingSink sink{snapshot, keys};
    SharedKeyStream stream{snapshot, shared};
    KEEL_TRY(rdb::write_commands(stream, sink));
    keys.finish();
    return {};
}

Status write_copy(const SavedValues::Producer& state, CopySpool& keys, SnapshotChunkQueue& frames) {
    KEEL_TRY(state([&frames](Bytes part) { return write_copy_part(part, frames); }));
    for (;;) {
        KEEL_TRY(std::string frame, keys.pop());
        if (frame.empty()) return write_copy_part(make_part(PartKind::joined), frames);
        KEEL_TRY(frames.push(std::move(frame)));
    }
}

}  // namespace keel::sites
