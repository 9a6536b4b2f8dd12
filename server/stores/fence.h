// SPDX-License-Identifier: BSD-3-Clause
//
// Decides whether this primary may write to the database. The database has one row for each store and shard, and commits
// a batch only with that row's token. docs/internals/backing-stores.md gives the reasons for the rules.
//
//     off ─ start() ─> reading ─> claiming ─> claimed ─ on_commit() ─> held ─ another token ─> as after reading
//                         `─> refused ─ take_over() ─> claiming          `─ write-through: released ─ want() ─> reading
//
// Invariants:
//   1. A token is claimed once, by compare-and-set, so a late claim does nothing.
//   2. Without the operator, pending keys are dropped only if the row proves that no acknowledged write is lost.
//   3. A server that was refused for another holder stays refused if the database loses that holder's claim.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/random.h"
#include "replication/history.h"

namespace keel::stores {

// The `state` of the row, which each batch replaces.
struct FenceState {
    bool has_acknowledged = true;    // the holder may have writes that are acknowledged, but not saved
    std::uint64_t saved_offset = 0;  // each write that begins before this replication offset is saved
    std::string ids;                 // History::ids() of the holder
    std::uint64_t config_epoch = 0;  // of the holder, in cluster mode
    // Of a hash store: random, and passed on by all holders that maintain change markers. A release without them
    // ignores it, and erases it with the batch that precedes its first write. 0: none.
    std::uint64_t generation = 0;
    std::uint64_t batch = 0;  // the number of the batch that wrote this state
    // From this offset of the holder's stream on, each pending hash has a change marker of that generation.
    std::optional<std::uint64_t> marked_offset{};

    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<FenceState> parse(Bytes text);
};

struct FenceRow {
    Bytes token;  // "<replication id>-<random>"; empty if there is no row
    Bytes state;
};

class Fence {
  public:
    enum class Phase : std::uint8_t { off, reading, claiming, claimed, held, refused, released };
    // What becomes of the keys that were pending before the claim.
    struct Succession {
        bool drops_pending = false;
        std::uint64_t saved_offset = 0;
        bool has_markers = false;  // each hash that a holder has left pending has a change marker
    };

    Fence(bool is_write_through, Random& random) : is_write_through_(is_write_through), random_(random) {}

    void start() { phase_ = Phase::reading; }
    void stop();
    void set_config_epoch(std::uint64_t epoch) { config_epoch_ = epoch; }
    // The pending keys may have been written as ordinary keys, while the prefix had no store. Ends with a commit.
    void set_doubts_pending(bool doubts) { doubts_pending_ = doubts; }
    // A client needs the store.
    void want() {
        if (phase_ == Phase::released) start();
    }
    // Requires Phase::refused.
    void take_over(bool drops_pending, const repl::History& history);
    // Claims a new token if the holder's replication id has changed.
    void follow(const repl::History& history);

    // The row after a fence job. Returns a value if that has completed a claim.
    [[nodiscard]] std::optional<Succession> on_row(const FenceRow& row, const repl::History& history, bool has_pending);
    void on_commit();
    // Whether the row has the holder's token, but the database has lost this committed batch.
    [[nodiscard]] bool lacks_batch(const FenceRow& row, std::uint64_t batch) const;

    // The arguments of a fence job.
    [[nodiscard]] const std::string& expected() const { return phase_ == Phase::claiming ? seen_token_ : token_; }
    [[nodiscard]] const std::string& token() const { return token_; }
    [[nodiscard]] Phase phase() const { return phase_; }
    [[nodiscard]] bool has_token() const { return phase_ == Phase::claimed || phase_ == Phase::held; }
    [[nodiscard]] Bytes refusal() const { return refusal_; }

  private:
    [[nodiscard]] std::optional<Succession> decide(const FenceRow& row, const repl::History& history, bool has_pending);
    std::nullopt_t refuse(Bytes reason);
    void claim(const repl::History& history);

    const bool is_write_through_;
    Random& random_;
    Phase phase_ = Phase::off;
    std::string token_;
    std::string seen_token_;
    std::optional<Succession> forced_;  // for the current claim
    bool has_held_ = false;             // since start()
    bool is_deposed_ = false;           // refused for another holder, since the last claim
    bool doubts_pending_ = false;
    std::uint64_t config_epoch_ = 0;
    Bytes refusal_;
};

}  // namespace keel::stores
