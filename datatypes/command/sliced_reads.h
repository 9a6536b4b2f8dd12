// SPDX-License-Identifier: BSD-3-Clause
//
// What the sliced forms of HSCAN, SSCAN and ZSCAN share, and those of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "datatypes/command/scan_args.h"
#include "datatypes/command/slicer.h"
#include "datatypes/encodings/table.h"
#include "protocol/base/number.h"
#include "protocol/base/random.h"

namespace keel {

[[nodiscard]] inline bool is_long_scan(const Context& cx, const Entry& entry, const ScanOptions& options,
                                       std::size_t total) {
    return is_long_reply(cx, entry, std::min(static_cast<std::size_t>(options.count), total), total);
}

// For ReplyKind::whole. show(Reply&, const Item&) writes a matching item, and returns the number of elements that it took.
template <typename Traits, typename Show>
Steps scan_in_steps(const Table<Traits>& table, std::uint64_t cursor, ScanOptions options, SlicedOutput& out,
                    Show show) {
    constexpr std::int64_t kPlacesPerItem = 10;  // where the table is nearly empty
    const std::string pattern{options.pattern.value_or(Bytes{})};
    if (options.pattern) options.pattern = pattern;
    OutputBuffer page;  // the cursor precedes it
    Reply reply{page, out.reply.protocol()};
    std::size_t elements = 0;
    std::int64_t seen = 0;
    StepMeter meter;
    bool ends_step = false;
    const auto visit = [&](const typename Traits::Item* item) {
        const std::size_t before = page.bytes();
        ++seen;
        if (options.matches(Traits::key(item))) elements += show(reply, *item);
        ends_step = meter.add(page.bytes() - before + Traits::key(item).size()) || ends_step;
    };
    for (std::int64_t places = 1;; ++places) {
        cursor = table.scan(cursor, visit);
        if (cursor == 0 || seen >= options.count || places / kPlacesPerItem >= options.count) break;
        if (std::exchange(ends_step, false) || meter.add(0)) co_await kEndOfStep;
    }
    std::array<char, kIntegerChars> digits{};
    out.reply.array(2);
    out.reply.bulk(Bytes{digits.data(), write_unsigned(digits.data(), cursor)});
    out.reply.array(elements);
    if (!out.reply.muted()) out.reply.output().append(std::move(page));
}

// Chooses `wanted` of `total` elements in one walk over all of them, with Knuth's algorithm S.
class RandomSubset {
  public:
    // Whether that walk takes not much longer than drawing so many elements one by one.
    [[nodiscard]] static bool is_worthwhile(std::size_t wanted, std::size_t total) {
        constexpr std::size_t kMaxWalkedPerChosen = 128;
        return wanted >= total / kMaxWalkedPerChosen;
    }

    RandomSubset(Random& seeds, std::size_t wanted, std::size_t total)
        : random_(seeds.next()), wanted_(wanted), left_(total) {}

    [[nodiscard]] bool takes_next() {
        const bool takes = wanted_ == left_ || random_.below(left_) < wanted_;
        --left_;
        wanted_ -= takes ? 1 : 0;
        return takes;
    }

  private:
    Random random_;
    std::size_t wanted_;
    std::size_t left_;
};

[[nodiscard]] inline bool is_long_draw(const Context& cx, const Entry& entry, std::size_t wanted, std::size_t total) {
    return RandomSubset::is_worthwhile(wanted, total) && is_long_reply(cx, entry, wanted, total);
}

}  // namespace keel
