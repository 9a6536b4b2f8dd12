// SPDX-License-Identifier: BSD-3-Clause
//
// All commands by name, with what each gathers while the server runs.
//
// Always true:
//   1. A Command lives as long as the registry; its address is its identity (sessions, ACL bits, statistics).
//   2. `id` counts up from 0 without gaps, containers and subcommands included: ACL bitmaps index by it.
//   3. Look-up takes a name in any case and costs one hash of its bytes and one comparison.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "datatypes/command/spec.h"

namespace keel {

// The keys a request names, found without running it. Reused from request to request.
class KeyList {
  public:
    void clear() { positions_.clear(); }
    void add(std::size_t index, Use use) { positions_.push_back({static_cast<std::uint32_t>(index), use}); }
    [[nodiscard]] std::span<const KeyPosition> all() const { return positions_; }
    [[nodiscard]] bool empty() const { return positions_.empty(); }

  private:
    std::vector<KeyPosition> positions_;
};

struct CommandStats {
    std::uint64_t calls = 0;
    std::uint64_t ns = 0;        // time spent running
    std::uint64_t rejected = 0;  // refused before running
    std::uint64_t failed = 0;    // ran and answered an error
    // Times per call in powers of two of a nanosecond-based scale; see server/latency_monitor. Owned there.
    std::unique_ptr<std::uint64_t[]> histogram;
};

class Command {
  public:
    Command(const CommandSpec& spec, void* self, Command* parent, std::uint32_t id);

    [[nodiscard]] const CommandSpec& spec() const { return *spec_; }
    [[nodiscard]] Bytes name() const { return full_name_; }  // "get", "config|get"
    [[nodiscard]] std::uint32_t id() const { return id_; }
    [[nodiscard]] Flag flags() const { return flags_; }
    [[nodiscard]] bool is(Flag flag) const { return has(flags_, flag); }
    [[nodiscard]] Category categories() const { return categories_; }
    [[nodiscard]] Command* parent() const { return parent_; }
    [[nodiscard]] std::span<const std::unique_ptr<Command>> subcommands() const { return subcommands_; }
    [[nodiscard]] Command* subcommand(Bytes name) const;
    [[nodiscard]] bool runs() const { return static_cast<bool>(spec_->run); }
    // A valid call with so many words of a simple command: one that works on keys, cannot block, has no restriction of
    // its own, and changes nothing of the session or the server but data.
    [[nodiscard]] bool is_simple_call(std::size_t words) const { return words - simple_words_ <= simple_more_words_; }
    // The same for a command that may be precomputed, which is simple only if its values are small.
    [[nodiscard]] bool is_simple_if_short(std::size_t words) const {
        return spec_->precompute != nullptr && simple_handler_ != nullptr && spec_->arity.accepts(words);
    }
    // False if its first key usually holds a string.
    [[nodiscard]] bool has_collection() const { return has_collection_; }
    // Whether its arguments name members of the first key: first a field of a hash, or last a member of a set.
    [[nodiscard]] bool names_members() const { return names_members_; }
    // Hints for prefetching, if the first key holds a string.
    [[nodiscard]] bool may_change_ttl() const { return may_change_ttl_; }
    [[nodiscard]] bool reads_string() const { return reads_string_; }
    // False if it works on keys whose values are cold as on any other: it need not wait for them.
    [[nodiscard]] bool may_need_values() const { return may_need_values_; }
    Status run(Context& cx) const { return spec_->run(cx, self_); }
    Status run_simple(Context& cx) const { return simple_handler_(cx); }

    // As COMMAND INFO shows them: first key, last key, step; zeros when the command has none.
    [[nodiscard]] int first_key() const { return first_key_; }
    [[nodiscard]] int last_key() const { return last_key_; }
    [[nodiscard]] int key_step() const { return key_step_; }

    // The keys of a request for this command, in the order of the key specs. An error when the words contradict
    // the command's grammar. O(words).
    Status find_keys(std::span<const Bytes> words, KeyList& out) const;
    // The database that its last key is written to. It need not exist.
    [[nodiscard]] std::int64_t target_database(std::span<const Bytes> words, int selected) const {
        return spec_->find_database != nullptr ? spec_->find_database(words, selected) : selected;
    }
    // The oldest release that can apply the request from a replication stream. Requires a valid arity.
    [[nodiscard]] Release needed_release(std::span<const Bytes> words) const {
        return spec_->find_release != nullptr ? spec_->find_release(words) : spec_->needs_release;
    }

    CommandStats stats;

  private:
    friend class Registry;
    void derive_flags();
    void derive_key_range();
    void derive_shortcuts();

    const CommandSpec* spec_;
    void* self_;
    Command* parent_;
    std::uint32_t id_;
    Flag flags_;
    Category categories_;
    std::string full_name_;
    int first_key_ = 0;
    int last_key_ = 0;
    int key_step_ = 0;
    bool has_collection_ = false;
    bool names_members_ = false;
    bool may_change_ttl_ = false;
    bool reads_string_ = false;
    bool may_need_values_ = false;
    std::size_t simple_words_ = 0;  // the least; 0: it is not simple
    std::size_t simple_more_words_ = 0;
    Handler::Plain simple_handler_ = nullptr;
    std::vector<std::unique_ptr<Command>> subcommands_;
};

class Registry {
  public:
    // Adds a family. `self` is the object whose methods the rows are bound to, null for plain functions.
    void add(std::span<const CommandSpec> rows, void* self = nullptr);
    // From now on add() leaves out rows without this flag; subcommands only where some of a container have it.
    void take_only(Flag flag) { only_ = flag; }

    // The command of that name, null if there is none. Any case. Containers are returned as such.
    [[nodiscard, gnu::always_inline]] Command* find(Bytes name) const {
        if (name.size() > 8 || name.size() < 3) return find_any(name);
        const NameSlot* const slot = find_slot(ends_of(name), name.size(), [](std::size_t) { return true; });
        return slot->command;
    }
    // "config|get" or "config get" as ACL rules and COMMAND INFO write it.
    [[nodiscard]] Command* find_full(Bytes name) const;

    // rename-command: `to` empty removes it. False if there is no `from`, or `to` exists.
    bool rename(Bytes from, Bytes to);

    // In order of registration; containers, not subcommands.
    [[nodiscard]] std::span<const std::unique_ptr<Command>> all() const { return commands_; }
    // Every command and subcommand.
    template <typename F>
    void each(F&& visit) const {
        for (const auto& command : commands_) {
            visit(*command);
            for (const auto& sub : command->subcommands()) visit(*sub);
        }
    }
    // Commands that can be called, with the names by which they are: rename-command changes or removes them.
    // Containers, not subcommands.
    template <typename F>
    void each_called(F&& visit) const {
        for (std::size_t i = 0; i < commands_.size(); ++i) {
            if (!names_[i].empty()) visit(*commands_[i], Bytes{names_[i]});
        }
    }
    [[nodiscard]] std::uint32_t id_count() const { return next_id_; }

  private:
    // The first and the last bytes of a name: all of it, if it has up to sixteen. Up to eight fit into `first`.
    struct NameEnds {
        std::uint64_t first = 0;
        std::uint64_t last = 0;
    };
    struct NameSlot {
        std::size_t length = 0;
        Command* command = nullptr;
        NameEnds lower;    // the name's
        NameEnds letters;  // 0x20 for each letter: the bit that a capital lacks
    };
    [[nodiscard, gnu::always_inline]] static NameEnds ends_of(Bytes name) noexcept {
        const char* const at = name.data();
        const std::size_t n = name.size();
        if (n > 8) return {load_le<std::uint64_t>(at), load_le<std::uint64_t>(at + n - 8)};
        if (n >= 4) return {load_le<std::uint32_t>(at) | std::uint64_t{load_le<std::uint32_t>(at + n - 4)} << 32, 0};
        if (n >= 2) return {load_le<std::uint16_t>(at) | std::uint64_t{load_le<std::uint16_t>(at + n - 2)} << 16, 0};
        return {n == 0 ? 0U : static_cast<std::uint8_t>(*at), 0};
    }
    // Capitals count as small letters. Names are short and come from our own rows: nothing to attack here.
    [[nodiscard]] std::size_t home_of(const NameEnds& ends) const noexcept {
        constexpr std::uint64_t kLower = 0x2020202020202020ULL;
        return ((ends.first | kLower) + (ends.last | kLower) * 31) * 0x9e3779b97f4a7c15ULL >> 48 & mask_;
    }
    // The name's slot, or an empty one. accepts(index) has the last word.
    template <typename Accepts>
    [[gnu::always_inline]] const NameSlot* find_slot(const NameEnds& ends, std::size_t length, Accepts accepts) const {
        for (std::size_t at = home_of(ends);; at = (at + 1) & mask_) {
            const NameSlot& slot = slots_[at];
            if (slot.length == length && (ends.first | slot.letters.first) == slot.lower.first &&
                (length <= 8 || (ends.last | slot.letters.last) == slot.lower.last) && accepts(at)) [[likely]]
                return &slot;
            if (slot.command == nullptr) return &slot;
        }
    }
    [[nodiscard]] Command* find_any(Bytes name) const;
    void index(Bytes name, Command* command);
    void grow();

    std::vector<std::unique_ptr<Command>> commands_;
    std::vector<std::string> names_;  // names as called, beside commands_ (rename-command changes them)
    std::vector<NameSlot> slots_{1};  // open addressing, a power of two, at most a quarter full
    std::vector<std::string> slot_names_{1};
    std::size_t mask_ = 0;  // of an index of these
    std::size_t indexed_ = 0;
    std::uint32_t next_id_ = 0;
    Flag only_ = Flag::none;
};

// The words COMMAND INFO shows for the flags of the set, in its order; it has none for some (may_replicate).
std::vector<Bytes> flag_names(Flag flags);
// "@string" without the '@'.
Bytes category_name(Category one);
std::vector<Bytes> category_names(Category set);
// Category::none if there is none of that name.
Category category_of(Bytes name);
std::span<const Category> all_categories();
Bytes group_name(Group group);
std::vector<Bytes> use_names(Use use);

}  // namespace keel
