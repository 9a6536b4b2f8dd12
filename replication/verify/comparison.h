// SPDX-License-Identifier: BSD-3-Clause
//
// The comparison of one replica with its primary: evaluates each round, and decides on the next step.
//
//     sum_all ─ differs ─> sum_ranges ─ few enough keys ─> list_keys ─ with REPAIR ─> repair ─> sum_all
//        `─ equal ─> done     `─ again ─^                      `─> done                 `─ too much ─> resync ─> done
//
// Invariants:
//   1. `equal` and `repaired` come only from a round over all keys. Writes between rounds may move a difference.
//   2. `different` means that such a round differed. It stays if a later round fails.
//   3. The number of rounds is bounded: sum_ranges repeats only while it halves the keys, and repairs are counted.
//   4. A primary that has failed to read a value neither repairs nor resynchronizes: the replica may have the only intact
//      copy, and the snapshot would fail. The verdict is `primary_faulty`, with the other keys that differ.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "replication/verify/summary.h"

namespace keel::repl::verify {

enum class Verdict : std::uint8_t {
    checking,
    equal,
    different,
    repaired,
    resyncing,
    busy,
    unsupported,
    aborted,
    primary_faulty
};
[[nodiscard]] Bytes verdict_name(Verdict verdict);

class Comparison {
  public:
    enum class Step : std::uint8_t { sum_all, sum_ranges, list_keys, repair, resync, done };

    explicit Comparison(bool repairs) : repairs_(repairs) {}

    [[nodiscard]] Step step() const { return step_; }
    // For the next round.
    [[nodiscard]] const Ranges& ranges() const { return ranges_; }
    void on_round(const Summary& primary, const Summary& replica);

    // In Step::repair.
    [[nodiscard]] const KeyName& key_to_repair() const { return unrepaired_.back(); }
    // `bytes`: what the repair added to the replication stream; none if the key cannot be repaired that way.
    void on_key_repaired(std::optional<std::uint64_t> bytes);
    // The primary could not read a value.
    void on_primary_faulty();

    void end(Verdict verdict);
    // Has no effect once the comparison is done.
    void abort(Bytes reason);

    [[nodiscard]] Verdict verdict() const { return verdict_; }
    // Why it was aborted, or needs a full resynchronization.
    [[nodiscard]] const std::string& reason() const { return reason_; }
    [[nodiscard]] const std::set<KeyName>& keys() const { return keys_; }
    // keys() lacks some differing keys.
    [[nodiscard]] bool is_truncated() const { return is_truncated_; }

  private:
    void narrow(unsigned bits, std::vector<Summary::DifferingPart> parts);
    void on_keys_found(std::vector<KeyName> keys);
    void continue_repair();
    void require_resync(Bytes reason);

    bool repairs_;
    Step step_ = Step::sum_all;
    Verdict verdict_ = Verdict::checking;
    std::string reason_;
    Ranges ranges_;
    std::uint64_t list_bytes_ = 0;  // of the keys in ranges_
    std::set<KeyName> keys_;
    bool is_truncated_ = false;
    bool is_primary_faulty_ = false;
    std::vector<KeyName> unrepaired_;
    int repair_attempts_ = 0;
    std::uint64_t repair_bytes_ = 0;
};

}  // namespace keel::repl::verify
