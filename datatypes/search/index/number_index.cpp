// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/number_index.h"

namespace keel::search {

std::span<const double> NumberIndex::values(DocId doc) const {
    if (std::isnan(column_.get(doc).value)) return {};
    const auto list = lists_.find(doc);
    return list != lists_.end() ? std::span{list->second} : std::span{&column_[doc].value, 1};
}

Steps NumberIndex::replace(DocId doc, std::span<const double> numbers) {
    const std::span<const double> old = values(doc);
    if (is_ordered_) {
        StepMeter meter;
        for (const double value : old) {
            ordered_.erase({value, doc});
            if (meter.add(0)) co_await kEndOfStep;
        }
        for (const double value : numbers) {
            ordered_.insert({value, doc});
            if (meter.add(0)) co_await kEndOfStep;
        }
    }
    if (old.size() > 1) {
        list_bytes_ -= old.size_bytes();
        lists_.erase(doc);
    }
    if (numbers.size() > 1) {
        list_bytes_ += numbers.size_bytes();
        lists_[doc].assign(numbers.begin(), numbers.end());
    }
    column_.edit(doc) = numbers.empty() ? Cell{} : Cell{numbers.front()};
}

}  // namespace keel::search
