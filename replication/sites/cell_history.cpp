// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/cell_history.h"

#include "protocol/base/check.h"

namespace keel::sites {

void CellHistory::update(Bytes name, absl::FunctionRef<void(Cell&)> modify) {
    auto found = cells_.lower_bound(name);
    if (found == cells_.end() || found->first != name) found = cells_.emplace_hint(found, name, Cell{});
    const Stamp before = found->second.first();
    modify(found->second);
    const Stamp after = found->second.first();
    KEEL_CHECK(after.is_set());
    if (after == before) return;
    if (before.is_set()) by_first_.erase(std::pair{before, &*found});
    by_first_.insert(by_first_.end(), std::pair{after, &*found});
}

std::size_t CellHistory::drop_through(const Stamp& stamp, std::size_t max_cells, Visitor visit) {
    std::size_t count = 0;
    for (; count < max_cells && !by_first_.empty() && by_first_.begin()->first <= stamp; ++count) {
        Cells::value_type* const node = by_first_.begin()->second;
        by_first_.erase(by_first_.begin());
        Cell& cell = node->second;
        cell.put = {};
        cell.increments.drop_through(stamp);
        visit(node->first, cell);
        if (cell.increments.empty())
            cells_.erase(cells_.find(node->first));
        else
            by_first_.emplace(cell.first(), node);
    }
    return count;
}

}  // namespace keel::sites
