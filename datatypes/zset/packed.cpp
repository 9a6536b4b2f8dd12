// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/zset/packed.h"

#include <charconv>

#include "protocol/base/check.h"
#include "protocol/base/number.h"

namespace keel::zset::packed {

namespace {

// A score as it is stored.
struct Stored {
    std::optional<std::int64_t> integer;
    std::array<char, kDoubleChars> digits{};
    std::size_t length = 0;

    explicit Stored(double score) : integer(whole(score)) {
        if (integer) return;
        const auto written = std::to_chars(digits.data(), digits.data() + digits.size(), score);
        length = static_cast<std::size_t>(written.ptr - digits.data());
    }
    [[nodiscard]] Bytes text() const { return {digits.data(), length}; }

    Place insert(Listpack& list, Place before) const {
        return integer ? list.insert(before, *integer) : list.insert(before, text());
    }
    void replace(Listpack& list, Place at) const {
        if (integer)
            list.replace(at, *integer);
        else
            list.replace(at, text());
    }
};

// Whether the pair at a place sorts before this one.
bool precedes(const ListpackView& list, Place at, Bytes member, double score) {
    const double other = score_of(list, at);
    Scratch scratch;
    return other < score || (other == score && list.get(at).as_text(scratch) < member);
}

// The member before which a pair belongs; the end if behind all. The last pair is tested first, because scores such as
// timestamps arrive in order.
Place place_for(const ListpackView& list, Bytes member, double score) {
    const auto before = [&](Place at) { return precedes(list, at, member, score); };
    if (list.empty() || before(prev(list, list.end()))) return list.end();
    return skip_sorted(list, {list.first(), 0}, before).at;
}

void insert_before(Listpack& list, Place before, Bytes member, double score) {
    const Stored stored{score};
    const Place at = list.insert(before, member);
    stored.insert(list, at + ListpackView::entry_bytes(at));
}

}  // namespace

double parse_score(Bytes text) {
    if (const auto decimal = parse_short_decimal(text)) return *decimal;
    double score = 0;
    const char* const end = text.data() + text.size();
    const auto read = std::from_chars(text.data(), end, score);
    if (read.ec == std::errc{} && read.ptr == end) [[likely]]
        return score;
    return parse_double(text).value_or(0);  // a spelling of others that from_chars does not take, or zero
}

void insert(Listpack& list, Bytes member, double score) {
    insert_before(list, place_for(list, member, score), member, score);
}

void append(Listpack& list, Bytes member, double score) { insert_before(list, list.end(), member, score); }

void rescore(Listpack& list, Place at, Bytes member, double score) {
    const Place before = prev(list, at);
    const Place after = next(list, at);
    const auto lies_before = [&](Place other) { return precedes(list, other, member, score); };
    if ((before == nullptr || lies_before(before)) && (after == nullptr || !lies_before(after))) {
        Stored{score}.replace(list, list.next(at));
        return;
    }
    list.erase(at, 2);
    insert(list, member, score);
}

}  // namespace keel::zset::packed
