// SPDX-License-Identifier: BSD-3-Clause
//
// The replica's end of a link to its primary. Bytes and time go in; what to send, store and load comes out (Host).
//
//     idle ─> connecting ─> greeting ─> introducing ─> asking ─+CONTINUE──────────────────────> streaming
//      ^        PING          AUTH, REPLCONF   PSYNC     `─+FULLRESYNC─> receiving ─> loading ─────^
//      `── any of them, when the link is lost: tried again later
//
// A primary that sends frames (frames.h) sends the stream beside the snapshot. It is stored until the data is loaded. So it is
// with Valkey and Redis 8, which can send the snapshot over a second connection (replica_link_second.cpp).
//
// Invariants:
//   1. The data that this server had stays until a whole snapshot was received.
//   2. The position moves only with bytes whose commands were applied, or with a snapshot that was loaded.
//   3. A primary that restarted without data does not take the replica's along at once: for `replica-keep-data-time` somebody
//      can promote the replica.
//   4. After a failed full synchronisation the next one waits 1 s, 2 s, ... 60 s, with a random part. A link that was
//      lost while it streamed is tried again at once, then every second.
//   5. Data that arrives intact but is rejected (an unsupported type, a failing command) is likely to be rejected again,
//      and each attempt forks the primary. One attempt follows as in 4; later ones wait 30 s, 1 min, ... 32 min.
//   6. A replica whose data does not fit in memory disconnects, and keeps its position if it still has its data. It resumes
//      when its limit is raised. Only a snapshot can show that the primary's data has shrunk, so it asks for one after
//      30 s, 1 min, ... 32 min.
//
// Not here: sockets, files, the data.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "conf/settings_view.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"
#include "protocol/base/result.h"
#include "replication/ack.h"
#include "replication/history.h"
#include "replication/memory_stop.h"
#include "replication/stream_reader.h"

namespace keel::repl {

// What a replica tells of itself.
struct Identity {
    std::string node;       // run id
    std::int32_t port = 0;  // 0: as the settings say
    std::string version;    // of Valkey, whose snapshots it reads
};

class ReplicaLink {
  public:
    enum class State : std::uint8_t { idle, connecting, greeting, introducing, asking, receiving, loading, streaming };

    class Host {
      public:
        virtual ~Host() = default;
        // on_connected() or on_lost() follows.
        virtual void connect(const Address& primary) = 0;
        virtual void send(Bytes bytes) = 0;
        // No on_lost() follows.
        virtual void disconnect() = 0;
        // The same for a second connection: on_second_connected(), on_second_lost().
        virtual void connect_second(const Address& /*primary*/) {}
        virtual void send_second(Bytes /*bytes*/) {}
        virtual void disconnect_second() {}
        // Empty outside cluster mode.
        [[nodiscard]] virtual std::string cluster_node_id() const { return {}; }
        // The settings to compare with the primary's (server/replication/settings_exchange.h). Empty: none.
        [[nodiscard]] virtual std::string profile_for_handshake() { return {}; }
        [[nodiscard]] virtual bool is_in_formed_group() const { return false; }
        virtual void on_primary_profile(Bytes /*text*/, bool /*is_from_stream*/) {}
        // How much more this server can allocate.
        [[nodiscard]] virtual std::uint64_t free_memory_bytes() const { return UINT64_MAX; }
        [[nodiscard]] virtual std::uint64_t key_count() const { return 0; }
        // The snapshot as it comes. An error ends the synchronisation.
        virtual Status begin_storing() = 0;
        virtual Status store(Bytes bytes) = 0;
        // What was stored goes: the snapshot did not come to its end.
        virtual void stop_storing() = 0;
        // The snapshot is whole: replaces all data with it. on_loaded() follows.
        virtual void load(const Position& position) = 0;
    };

    // Where this server's data stands.
    class Owner {
      public:
        virtual ~Owner() = default;
        // None: no primary could know it.
        [[nodiscard]] virtual std::optional<Position> position() const = 0;
        // How much of the stream is on this server's disk; none: it has no AOF.
        [[nodiscard]] virtual std::optional<std::uint64_t> on_disk() const { return std::nullopt; }
        // Whether there is a key.
        [[nodiscard]] virtual bool has_data() const { return false; }
        // The primary goes on from there. `id`: its history's new name; empty: it has the old one.
        virtual void resume(const std::string& id) = 0;
        // What the primary sent can't be applied here: the data is not the primary's any more.
        virtual void on_diverged() = 0;
        // The data had this replication ID before a promotion, or when it diverged, also before a restart.
        [[nodiscard]] virtual bool descends_from(Bytes /*id*/) const { return false; }
        // False: another server may be at the primary's address now, so there is no connection yet.
        [[nodiscard]] virtual bool may_connect() const { return true; }
        // What this server says of itself besides (REPLCONF capa).
        [[nodiscard]] virtual std::vector<std::string> abilities() const { return {}; }
        // The primary has none itself.
        virtual void on_leaderless() {}
        // Whether to follow a primary that says this of itself. False: the link was refused, or leads elsewhere now.
        virtual bool accepts(Bytes /*greeting*/) { return true; }
        // In which its confirmations count for a vote; none: they don't.
        [[nodiscard]] virtual std::optional<std::uint64_t> ack_epoch() const { return std::nullopt; }
        // Adds what the acknowledgement says about leases, heartbeats and freshness.
        virtual void extend_ack(Ack& /*ack*/) {}
    };

    ReplicaLink(Host& host, Owner& owner, StreamReader& reader, Identity identity, const SettingsView& settings,
                const Clock& clock, Random& random)
        : host_(host),
          owner_(owner),
          reader_(reader),
          identity_(std::move(identity)),
          settings_(settings),
          clock_(clock),
          random_(random) {}

    // Follows this primary from now on: at the next tick(). `takes_over`: it is a replica that has all data of this server, and
    // is asked to lead.
    void follow(const Address& primary, bool takes_over = false);
    // This server's data came from that primary, before this process began.
    void note_data_from_primary() { has_primary_data_ = true; }
    struct Takeover {
        bool is_asked = false;       // the replica was asked, and has not answered
        bool is_unanswered = false;  // PSYNC FAILOVER was sent, and it has neither answered nor closed the connection
        std::string refusal;         // why it does not lead; empty: it does, or was not asked
    };
    [[nodiscard]] const Takeover& takeover() const { return takeover_; }
    // Follows nobody. Data that is being loaded is loaded to its end.
    void stop();
    // The snapshot that was to be loaded is not: the old data stays.
    void abandon_snapshot();
    // The same, and what was received is applied: then it is idle.
    void finish();
    // Connects anew, soon.
    void restart(Bytes why);
    // Does not follow this primary for now.
    void fail(Bytes why);
    // During the handshake: returns true, and disconnects, if the primary would erase the data (invariant 3).
    bool keeps_old_data();
    // While there is no connection: tries again after so long.
    void retry_in(std::int64_t us);
    // The operator has removed the cause of rejected data (invariant 5): reconnects at the next tick().
    void cancel_backoff();
    // The primary's data does not fit (invariant 6). No command may be queued.
    void stop_for_memory(Bytes why);

    // ---- What happened

    void on_connected();
    void on_lost(Bytes why);
    // What was received and not taken yet, from its first byte on. Returns how many bytes were taken. More than `most`
    // is not applied at once.
    [[nodiscard]] std::size_t take(Bytes received, std::size_t most);
    void on_second_connected();
    void on_second_lost(Bytes why);
    [[nodiscard]] std::size_t take_second(Bytes received);
    // Bytes arrived, or wait until there is room for them.
    void heard() { last_io_us_ = clock_.steady_us(); }
    void note_second_io() { second_.heard_us = clock_.steady_us(); }
    // The primary wants to follow this server.
    void asked_by_primary();
    // The snapshot is stored and its checksum matches.
    void on_snapshot_verified() { snapshot_verified_ = true; }
    void on_loaded(const Status& loaded, int db);
    // Several times a second. The primary may be silent for `extra_s` longer than `repl-timeout`.
    void tick(std::int64_t extra_s = 0);
    // Tells the primary how far the data is.
    void acknowledge();
    // The same after each fsync, until all that has been applied by now is on disk.
    void acknowledge_when_durable();
    // A command of the stream has failed.
    void on_diverged(const Status& why);
    void note_durable();

    // ---- What holds

    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] const Address& primary() const { return primary_; }
    // False after stop().
    [[nodiscard]] bool is_enabled() const { return is_enabled_; }
    [[nodiscard]] bool up() const { return state_ == State::streaming && connected_; }
    // It was since follow(), if only for a moment: all data of this primary has been here.
    [[nodiscard]] bool was_up() const { return was_up_; }
    // Stream that waits for the data to be loaded or for a pause to end, to be applied by take_stored().
    [[nodiscard]] std::size_t stored_bytes() const { return stored_bytes_; }
    // take_stored() has something to do.
    [[nodiscard]] bool has_stored() const {
        return state_ == State::streaming && stored_bytes_ > 0 && !stored_is_part_;
    }
    // While a pause delays the stream: stores what fits in memory, so that the primary need not buffer it. Returns how
    // many bytes were taken.
    [[nodiscard]] std::size_t store_delayed(Bytes received);
    // has_stored(), because of store_delayed().
    [[nodiscard]] bool has_delayed() const { return stores_delayed_ && has_stored(); }
    // Applies up to about `most` bytes of it. To be called before take().
    void take_stored(std::size_t most);
    [[nodiscard]] std::int64_t heard_us() const { return last_io_us_; }
    [[nodiscard]] std::int64_t down_since_us() const { return down_since_us_; }
    // While idle: the time of the next connection attempt.
    [[nodiscard]] std::int64_t retry_at_us() const { return std::max(retry_us_, backoff_until_us_); }
    // Of the snapshot that is received or loaded.
    [[nodiscard]] const Position& snapshot_position() const { return snapshot_position_; }
    struct SnapshotProgress {
        std::uint64_t received_bytes;
        std::uint64_t total_bytes;  // 0: not known
        bool is_verified;
    };
    [[nodiscard]] SnapshotProgress snapshot_progress() const {
        return {snapshot_bytes_, snapshot_total_, snapshot_verified_};
    }
    // The primary restarted without the data that this server still has (invariant 3).
    [[nodiscard]] bool keeps_data() const { return keeps_since_us_ != 0; }
    // It has stopped because the primary's data did not fit, and so must not be promoted automatically.
    [[nodiscard]] bool is_out_of_memory() const { return is_enabled_ && memory_stop.is_active(); }
    [[nodiscard]] std::uint64_t open_transaction_bytes() const { return reader_.open_transaction_bytes(); }
    // Why the last try failed; empty: it did not.
    [[nodiscard]] const std::string& last_error() const { return last_error_; }
    // Run ids of our primary, and of the servers that it follows, as it said.
    [[nodiscard]] const std::vector<std::string>& above() const { return upstream_ids_; }
    // Of the stream, according to the last handshake.
    [[nodiscard]] Author author() const { return author_; }
    // Replicated commands that this server could not apply.
    [[nodiscard]] std::uint64_t failed_commands() const { return failed_commands_; }
    // At which others reach this server.
    [[nodiscard]] std::int32_t own_port() const;

    MemoryStop memory_stop;

  private:
    enum class Reply : std::uint8_t { ping, auth, configure, info, psync };
    enum class Form : std::uint8_t { unknown, sized, marked, framed };

    // The second connection.
    struct Second {
        enum class Phase : std::uint8_t { none, connecting, greeting, asking, snapshot };
        Phase phase = Phase::none;
        std::string first_session;  // as the primary names the first one; empty: Valkey's way
        int replies = 0;            // that have still to come
        std::int64_t heard_us = 0;
    };

    std::size_t step(Bytes input, std::size_t most);
    std::size_t take_line(Bytes input);
    void on_line(Bytes line);
    void on_ping(Bytes line);
    void on_handshake_done();
    void read_upstream_ids(Bytes line);
    void on_psync(Bytes line);
    void on_refused(Bytes line);
    void introduce();
    bool append_auth(std::string& out) const;
    void begin_snapshot();
    void begin_second(Bytes first_session);
    void end_second();
    std::size_t take_second_line(Bytes input);
    bool read_snapshot_offset(Bytes line);
    std::size_t take_before_stream(Bytes input);
    std::size_t take_header(Bytes input);
    std::size_t take_snapshot(Bytes input);
    std::size_t take_marked(Bytes input);
    std::size_t take_frame(Bytes input);
    std::size_t take_frame_content(Bytes input);
    bool store(Bytes bytes);
    std::size_t keep_stream(Bytes bytes);
    void received_all();
    std::size_t apply(Bytes input, std::size_t most);
    void back_off();
    void lose_stream(Bytes why);
    void begin_streaming(int db);
    void go_idle(std::int64_t retry_in_us);
    void forget_stored();

    Host& host_;
    Owner& owner_;
    StreamReader& reader_;
    const Identity identity_;
    const SettingsView& settings_;
    const Clock& clock_;
    Random& random_;

    State state_ = State::idle;
    Address primary_;
    bool is_enabled_ = false;
    Takeover takeover_;
    bool connected_ = false;     // false while loading or streaming: what was stored is all there is
    std::int64_t retry_us_ = 0;  // idle: connects then
    std::int64_t last_io_us_ = 0;
    std::int64_t ticked_us_ = 0;
    std::int64_t asked_by_primary_us_ = -3'600'000'000;
    std::int64_t down_since_us_ = 0;
    std::int64_t acked_us_ = 0;
    std::uint64_t disk_wanted_ = 0;  // up to there the primary waits for the disk; 0: it does not
    std::deque<Reply> expected_;
    std::string last_error_;
    std::string ping_error_;  // of this handshake
    std::vector<std::string> upstream_ids_;
    Author author_ = Author::keel;
    std::string greeting_;             // what the primary said of itself
    std::string denial_;               // ... or why it did not
    bool has_primary_data_ = false;    // the data is of this primary
    bool was_up_ = false;              // since follow()
    bool is_load_inherited_ = false;   // the snapshot that is loading came before follow()
    std::string last_primary_replid_;  // of the history that it last followed
    std::string began_empty_;          // the id of its history, if that began without data
    bool is_primary_older_ = false;    // see kStrictKeepDataS
    std::int64_t keeps_since_us_ = 0;  // this server's data, which it lacks; 0: it does not
    int full_failures_ = 0;            // since the link last held for a minute
    int rejections_ = 0;               // since the link was last up for ten minutes (invariant 5)
    int memory_stops_ = 0;             // likewise (invariant 6)
    bool wants_snapshot_ = false;      // instead of a partial resync
    bool stores_little_ = false;       // the stored stream has taken memory that the data needed
    std::int64_t backoff_until_us_ = 0;
    std::int64_t streams_since_us_ = 0;
    std::uint64_t failed_commands_ = 0;
    Address announced_;     // in the last handshake
    bool had_tls_ = false;  // likewise

    // A full synchronisation.
    Position snapshot_position_;
    bool snapshot_verified_ = false;
    Form form_ = Form::unknown;
    std::uint64_t snapshot_bytes_ = 0;
    std::uint64_t snapshot_total_ = 0;
    std::string mark_;
    std::string tail_;                // marked: the last bytes, which may be the mark
    char frame_ = 0;                  // the kind of the frame that is under way; 0: none
    std::uint64_t frame_left_ = 0;    // and its bytes that have still to come
    std::string frame_end_;           // the content of the last frame
    std::deque<std::string> stored_;  // stream that came meanwhile
    std::size_t stored_at_ = 0;       // in the first of them
    std::size_t stored_bytes_ = 0;
    bool stored_is_part_ = false;  // of one command, whose end has not come
    bool stores_delayed_ = false;  // store_delayed() was called on this connection
    bool stopped_stream_ = false;  // the primary was asked to keep the stream
    Second second_;
    bool awaits_stream_ = false;  // over the first connection, beside the second
};

// As INFO and ROLE name it.
[[nodiscard]] Bytes role_state(ReplicaLink::State state);

}  // namespace keel::repl
