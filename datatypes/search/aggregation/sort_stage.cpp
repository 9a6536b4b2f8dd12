// SPDX-License-Identifier: BSD-3-Clause
//
// SORTBY. Rows are stored in numbered slots. If only a few are wanted, a heap finds the slot of the worst one, which
// a better row overwrites. Equal rows keep their order.
#include <algorithm>
#include <cmath>

#include "datatypes/core/sort_in_steps.h"
#include "datatypes/search/aggregation/stage.h"

namespace keel::search::aggregation {
namespace {

constexpr std::size_t kMaxHeapRows = 16384;

// If the abbreviations of two values differ, they decide compare_by(). That saves most cache misses.
// All strings must have the same first `prefix_bytes`.
std::uint64_t abbreviate(const SortKey& key, const Value& value, std::size_t prefix_bytes) {
    constexpr int kKindBits = 3;
    constexpr std::uint64_t kSignBit = std::uint64_t{1} << 63;
    std::uint64_t bits = ~std::uint64_t{0};
    if (!value.exists()) return bits;
    if (value.is_string()) {
        for (std::size_t i = prefix_bytes; i < prefix_bytes + sizeof bits; ++i) {
            bits = bits << 8 | (i < value.bytes() ? static_cast<unsigned char>(value.string()[i]) : 0U);
        }
    } else if (value.is_number() && !std::isnan(value.number())) {
        bits = std::bit_cast<std::uint64_t>(value.number() + 0.0);  // -0 becomes 0
        bits = (bits & kSignBit) != 0 ? ~bits : bits | kSignBit;
    }
    bits = static_cast<std::uint64_t>(value.kind()) << (64 - kKindBits) | bits >> kKindBits;
    return key.is_descending ? ~bits : bits;
}

class SortStage final : public Stage {
  public:
    SortStage(const Sort& sort, Stage& input, Workspace& work)
        : sort_(sort), input_(input), work_(work), columns_(work.batch.columns.size()) {}

    [[nodiscard]] bool has_ended() const override { return is_sorted_ && next_ == result_count(); }

    Steps pull(std::size_t max_rows) override {
        while (!input_.has_ended()) {
            KEEL_AWAIT(input_.pull(kAllRows));
            for (std::size_t row = 0; row < work_.batch.size; ++row) {
                if (offer(row) && work_.meter_values(columns_.size())) co_await kEndOfStep;
            }
        }
        if (!is_sorted_) KEEL_AWAIT(sort_slots());
        work_.batch.size = work_.start_batch(std::min(max_rows, result_count() - next_));
        for (std::size_t row = 0; row < work_.batch.size; ++row) {
            emit(order_[next_++].slot);
            if (work_.meter_values(columns_.size())) co_await kEndOfStep;
        }
    }

  private:
    struct Item {
        std::uint64_t abbreviation;  // of the first key
        std::uint32_t slot;
        std::uint32_t arrival;
    };

    [[nodiscard]] std::size_t result_count() const { return std::min<std::size_t>(sort_.count, slot_count_); }

    // value_of(column) returns the values of `left`.
    template <typename ValueOf>
    [[nodiscard]] bool precedes(const Item& left, const Item& right, ValueOf value_of) const {
        if (left.abbreviation != right.abbreviation) return left.abbreviation < right.abbreviation;
        for (const SortKey& key : sort_.keys) {
            const int order = compare_by(key, value_of(key.column), columns_[key.column][right.slot]);
            if (order != 0) return order < 0;
        }
        return left.arrival < right.arrival;
    }

    [[nodiscard]] auto stored_order() const {
        return [this](const Item& left, const Item& right) {
            return precedes(left, right, [&](ColumnId column) -> const Value& { return columns_[column][left.slot]; });
        };
    }

    [[nodiscard]] Item make_item(const Value& first_key, std::uint32_t slot, std::uint32_t arrival) const {
        return {abbreviate(sort_.keys.front(), first_key, prefix_.value_or("").size()), slot, arrival};
    }

    void narrow_prefix(const Value& first_key) {
        constexpr std::size_t kMaxPrefixBytes = 256;
        if (!first_key.is_string()) return;
        const Bytes text = first_key.string().substr(0, kMaxPrefixBytes);
        const Bytes known = prefix_.value_or(text);
        prefix_ = Bytes{known.begin(), std::ranges::mismatch(known, text).in1};
    }

    // Returns true if the row was stored.
    bool offer(std::size_t row) {
        if (sort_.count > kMaxHeapRows) {
            narrow_prefix(work_.batch.columns[sort_.keys.front().column][row]);
            store_row(row, slot_count_);
            return true;
        }
        const auto value_of = [&](ColumnId column) -> const Value& { return work_.batch.columns[column][row]; };
        Item item = make_item(value_of(sort_.keys.front().column), slot_count_, arrivals_++);
        if (order_.size() == sort_.count) {
            if (order_.empty() || !precedes(item, order_.front(), value_of)) return false;
            item.slot = order_.front().slot;
            std::ranges::pop_heap(order_, stored_order());
            order_.pop_back();
        }
        store_row(row, item.slot);
        order_.push_back(item);
        std::ranges::push_heap(order_, stored_order());
        return true;
    }

    void store_row(std::size_t row, std::uint32_t slot) {
        const auto transfer = [&](auto& from, auto& to) {
            if (from.empty()) return;
            if (slot == slot_count_)
                to.push_back(std::move(from[row]));
            else
                to[slot] = std::move(from[row]);
        };
        transfer(work_.batch.matches, matches_);
        for (ColumnId column = 0; column < columns_.size(); ++column)
            transfer(work_.batch.columns[column], columns_[column]);
        if (slot == slot_count_) ++slot_count_;
    }

    Steps sort_slots() {
        order_.reserve(slot_count_);
        for (auto slot = static_cast<std::uint32_t>(order_.size()); slot < slot_count_; ++slot) {
            order_.push_back(make_item(columns_[sort_.keys.front().column][slot], slot, slot));
            if (work_.meter.add(0)) co_await kEndOfStep;
        }
        KEEL_AWAIT(sort_in_steps(std::span{order_}, 0, result_count(), stored_order()));
        is_sorted_ = true;
    }

    void emit(std::uint32_t slot) {
        if (slot < matches_.size()) work_.batch.matches.push_back(matches_[slot]);
        for (ColumnId column = 0; column < columns_.size(); ++column) {
            if (slot < columns_[column].size())
                work_.batch.columns[column].push_back(std::move(columns_[column][slot]));
        }
    }

    const Sort& sort_;
    Stage& input_;
    Workspace& work_;
    std::vector<PagedVector<Value>> columns_;  // by slot, like a Batch
    PagedVector<MatchId> matches_;
    std::uint32_t slot_count_ = 0;
    std::uint32_t arrivals_ = 0;
    std::vector<Item> order_;      // the heap, and later the result
    std::optional<Bytes> prefix_;  // of all strings in the first key; a view of a stored one. Not with the heap
    bool is_sorted_ = false;
    std::size_t next_ = 0;
};

}  // namespace

StagePointer make_stage(const Sort& sort, Stage& input, Workspace& work) {
    return std::make_unique<SortStage>(sort, input, work);
}

}  // namespace keel::search::aggregation
