// SPDX-License-Identifier: BSD-3-Clause
//
// What a command did, gathered while it runs and drained after it (server/request/after_command): from one call per key
// follow WATCH, client tracking, keyspace events, the count of changes for save points, the log and replicas.
//
// Always true:
//   1. A command that changed nothing leaves this empty: no one is told anything.
//   2. Keys are views. They must outlive the drain: words of the request do; a key that does not is kept with
//      keep(), which owns the bytes until the drain.
//   3. When nothing is said about replication, the client's own words are what log and replicas get.
//   4. While neither log nor replica listens (heard() is false), no words are kept: saying them costs a look at one
//      flag. Who would have to gather them first asks heard() before.
#pragma once

#include <cstdint>
#include <deque>
#include <initializer_list>
#include <span>
#include <string>
#include <vector>

#include "datatypes/command/events.h"
#include "protocol/base/block.h"
#include "protocol/base/bytes.h"

namespace keel {

struct Change {
    int db;
    Bytes key;
    Event event;
    bool touches;  // the value changed: WATCH and tracking care. False: only the event is of interest.
};

// The members (fields of a hash) that a change was about.
struct ChangedMembers {
    std::size_t change;  // index in changes()
    std::vector<Bytes> names;
};

// A command in other words than the client's, for log and replicas.
struct Rewrite {
    int db;
    std::vector<std::string> words;
    BlockPtr block{};  // if set, it stands for the empty word at `block_word`
    std::size_t block_word = 0;
    bool is_independent = false;  // it is not applied together with the other effects of its command

    // The block has whole commands in RESP (precomputed_commands.h).
    [[nodiscard]] bool is_encoded() const { return words.empty(); }
};

class Effects {
  public:
    // The value at `key` changed (or came, or went).
    void changed(int db, Bytes key, Event event) {
        changes_.push_back({db, key, event, true});
        ++dirty_;
    }
    // A further key of a change that was counted (RENAME's source).
    void also_changed(int db, Bytes key, Event event) { changes_.push_back({db, key, event, true}); }
    // Something worth an event, but no change of data (keymiss, new beside another event).
    void happened(int db, Bytes key, Event event) { changes_.push_back({db, key, event, false}); }
    // Whether clients can hear which members a change was about.
    [[nodiscard]] bool tells_members() const { return tells_members_; }
    void set_tells_members(bool on) { tells_members_ = on; }
    // Every `step`th of these words is a member that the last change was about. Only if tells_members().
    void name_members(std::span<const Bytes> words, std::size_t step = 1) {
        more_ = true;
        ChangedMembers& members = members_.emplace_back(ChangedMembers{changes_.size() - 1, {}});
        for (std::size_t i = 0; i < words.size(); i += step) members.names.push_back(words[i]);
    }

    // More changes than keys (an RPUSH of ten elements counts ten for save points).
    void count(std::uint64_t changes) { dirty_ += changes; }

    // Whether log or replicas take words at all.
    [[nodiscard]] bool heard() const { return heard_; }
    void set_heard(bool on) { heard_ = on; }

    // Instead of the client's words. Several calls: several commands, in that order, applied as one.
    void replicate_as(int db, std::initializer_list<Bytes> words) {
        if (!heard_) return;
        more_ = true;
        Rewrite& rewrite = rewrites_.emplace_back(Rewrite{db, {}});
        rewrite.words.assign(words.begin(), words.end());
    }
    // The same without copying the word that `block` consists of. It may be null.
    void replicate_as(int db, std::initializer_list<Bytes> words, Block* block) {
        if (block == nullptr || !heard_) return replicate_as(db, words);
        replicate_words(db, {words.begin(), words.size()}, block);
    }
    void replicate_words(int db, std::span<const Bytes> words, Block* block) {
        if (!heard_) return;
        more_ = true;
        Rewrite& rewrite =
            rewrites_.emplace_back(Rewrite{db, {}, BlockPtr{block != nullptr ? block->share() : nullptr}});
        for (const Bytes word : words) {
            const bool is_block = block != nullptr && word.data() == block->data();
            if (is_block) rewrite.block_word = rewrite.words.size();
            rewrite.words.emplace_back(is_block ? Bytes{} : word);
        }
    }
    void replicate_as(int db, std::vector<std::string> words) {
        if (!heard_) return;
        more_ = true;
        rewrites_.push_back({db, std::move(words)});
    }
    void replicate_encoded(int db, BlockPtr commands, bool is_independent) {
        if (!heard_) return;
        more_ = true;
        rewrites_.push_back({db, {}, std::move(commands), 0, is_independent});
    }
    // A command that log and replicas get ahead of this one's (a key that expired on the way).
    void before(int db, std::initializer_list<Bytes> words) {
        if (!heard_) return;
        more_ = true;
        Rewrite& rewrite = before_.emplace_back(Rewrite{db, {}});
        rewrite.words.assign(words.begin(), words.end());
    }
    void before(int db, std::vector<std::string> words) {
        if (!heard_) return;
        more_ = true;
        before_.push_back({db, std::move(words)});
    }
    // No data changed, but replicas get the client's words all the same (a message to channels).
    void tell_replicas() {
        if (heard_) for_replicas_ = more_ = true;
    }
    // Nothing for log and replicas, whatever changed.
    void replicate_nothing() { suppressed_ = more_ = true; }

    // A whole database is gone or swapped: watchers and tracking treat all its keys as changed. -1: all databases.
    void flushed(int db) {
        flushed_.push_back(db);
        more_ = true;
        ++dirty_;
    }
    void swapped(int a, int b) {
        swapped_.push_back({a, b});
        more_ = true;
        ++dirty_;
    }

    // Owns a copy of the bytes until the drain.
    Bytes keep(Bytes bytes) {
        more_ = true;
        return kept_.emplace_back(bytes);
    }

    [[nodiscard]] bool empty() const { return changes_.empty() && dirty_ == 0 && !more_; }
    [[nodiscard]] std::uint64_t dirty() const { return dirty_; }
    [[nodiscard]] std::span<const Change> changes() const { return changes_; }
    // In the order of changes().
    [[nodiscard]] std::span<const ChangedMembers> members() const { return members_; }
    [[nodiscard]] std::span<const Rewrite> rewrites() const { return rewrites_; }
    [[nodiscard]] std::span<const Rewrite> ahead() const { return before_; }
    [[nodiscard]] std::span<const int> flushed_databases() const { return flushed_; }
    struct Swap {
        int a;
        int b;
    };
    [[nodiscard]] std::span<const Swap> swaps() const { return swapped_; }
    [[nodiscard]] bool suppressed() const { return suppressed_; }
    [[nodiscard]] bool for_replicas() const { return for_replicas_; }

    void clear() {
        changes_.clear();
        dirty_ = 0;
        if (more_) [[unlikely]]
            clear_more();
    }

  private:
    void clear_more() {
        members_.clear();
        rewrites_.clear();
        before_.clear();
        flushed_.clear();
        swapped_.clear();
        kept_.clear();
        suppressed_ = for_replicas_ = more_ = false;
    }

    // What most commands leave.
    std::vector<Change> changes_;
    std::uint64_t dirty_ = 0;
    bool more_ = false;  // there may be something below
    bool suppressed_ = false;
    bool for_replicas_ = false;
    bool heard_ = true;
    bool tells_members_ = false;

    std::vector<ChangedMembers> members_;
    std::vector<Rewrite> rewrites_;
    std::vector<Rewrite> before_;
    std::vector<int> flushed_;
    std::vector<Swap> swapped_;
    std::deque<std::string> kept_;  // a deque: views into it stay good while it grows
};

}  // namespace keel
