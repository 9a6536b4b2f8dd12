// SPDX-License-Identifier: BSD-3-Clause
//
// KeySizes: how many keys have a value of which size, by database and type, for INFO keysizes. Commands do not count
// anything. A walk over all keys does, when a client asks, and only then.
//
//     ask() -> a pass: db 0 -> db 1 -> ... -> the new counts take the place of the old
//                `- a slice at a time: the first one inside ask(), the others in work()
//
//     size     0   1   2-3   4-7   8-15  ...
//     class    0   1    2     3     4           a class goes by its smallest size
//
// The size of a string is its length, that of other values the number of their members. Streams are not counted.
// The same pass finds the largest keys of all types (big_keys.h).
//
// Always true:
//   1. counts() are those of one whole pass. They are exact if nothing changed since it began (age_us). Otherwise they
//      may miss or repeat keys that changed meanwhile, and no others.
//   2. A data set that fits in the first slice (some thousand keys) is counted anew by each ask(), before that returns.
//   3. A larger one is counted anew after each ask(), too, in slices with pauses between them: a million keys in a second.
//      A client that asks by the way (a monitor that reads all of INFO) may have to wait for that, so that the walk never
//      takes more than a hundredth of the processor.
//   4. A pass only reads: it goes on beside a forked child.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <map>
#include <vector>

#include "datatypes/keyspace/big_keys.h"
#include "datatypes/keyspace/keyspace.h"

namespace keel {

class KeySizes {
  public:
    static constexpr std::size_t kClasses = 49;  // the last begins at 2^47
    // Of one database: keys by Type and by class.
    using Counts = std::array<std::array<std::uint64_t, kClasses>, kFirstExtension>;

    KeySizes(const Keyspace& keyspace, const Clock& clock) : keyspace_(keyspace), clock_(clock) {}

    enum class Wish : std::uint8_t { by_the_way, now };
    // A client wants to see the counts. Takes a slice of time at most.
    void ask(Wish wish);
    // There is something left to count. To be asked in every turn.
    [[nodiscard]] bool wanted() const { return asked_ || running_; }
    // Counts for a slice, if it is time to.
    void work();
    // Microseconds until work() has something to do, if anything is wanted.
    [[nodiscard]] std::int64_t wait_us() const;

    // By the number of the database; those without a key are left out.
    [[nodiscard]] const std::map<int, Counts>& counts() const { return counts_; }
    // The largest keys of the same pass, in descending order of bytes. They may have changed or gone since.
    [[nodiscard]] const std::vector<BigKey>& big_keys() const { return big_keys_.keys(); }
    // How long ago the pass began that they come from; below 0 if there was none.
    [[nodiscard]] std::int64_t age_us() const { return counted_us_ < 0 ? -1 : clock_.steady_us() - counted_us_; }

    [[nodiscard]] static constexpr std::size_t class_of(std::uint64_t size) {
        return std::min<std::size_t>(static_cast<std::size_t>(std::bit_width(size)), kClasses - 1);
    }
    [[nodiscard]] static constexpr std::uint64_t smallest_of(std::size_t size_class) {
        return size_class == 0 ? 0 : std::uint64_t{1} << (size_class - 1);
    }

  private:
    void begin();
    void end();
    void count_some();

    const Keyspace& keyspace_;
    const Clock& clock_;
    bool asked_ = false;    // since the pass began
    bool at_once_ = false;  // ... and with Wish::now
    bool running_ = false;
    int db_ = 0;
    std::uint64_t cursor_ = 0;
    std::int64_t began_us_ = 0;
    std::int64_t took_us_ = 0;  // of the processor, by this pass
    std::int64_t next_us_ = 0;  // not before
    std::vector<const Entry*> batch_;
    std::map<int, Counts> fresh_;  // by this pass
    std::map<int, Counts> counts_;
    BigKeys fresh_big_keys_;
    BigKeys big_keys_;
    std::int64_t counted_us_ = -1;
};

}  // namespace keel
