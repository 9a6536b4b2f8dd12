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

class CopyFramer final : public rdb::CommandSink {
  public:
    CopyFramer(rdb::SnapshotStream& snapshot, SnapshotChunkQueue& frames) : snapshot_(snapshot), frames_(frames) {}

    Status write(std::string commands) override {
        constexpr std::size_t kMaxFrameBytes = std::size_t{160} << 10;
        for (std::size_t at = 0; at < commands.size(); at += kMaxFrameBytes) {
            KEEL_TRY(frames_.push(compress(Bytes{commands}.substr(at, kMaxFrameBytes))));
            KEEL_TRY(snapshot_.note_progress());
        }
        return {};
    }
    void expect_argument(std::size_t /*bytes*/) override {}

    Status write_part(Bytes part) {
        std::string command;
        append_request(command, {kPartCommand, part});
        return write(std::move(command));
    }

  private:
    rdb::SnapshotStream& snapshot_;
    SnapshotChunkQueue& frames_;
};

}  // namespace

Status write_copy(const SiteState::Saved& state, const SharedKeys& shared, rdb::SnapshotStream& snapshot,
                  SnapshotChunkQueue& frames) {
    CopyFramer framer{snapshot, frames};
    KEEL_TRY(state([&framer](Bytes part) { return framer.write_part(part); }));
    SharedKeyStream keys{snapshot, shared};
    KEEL_TRY(rdb::write_commands(keys, framer));
    return framer.write_part(make_part(PartKind::joined));
}

}  // namespace keel::sites
