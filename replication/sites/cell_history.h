// SPDX-License-Identifier: BSD-3-Clause
//
// The stamps of the recently changed fields or members of one key. Most keys have few, which are in a list. More are
// indexed by name and by age.
//
// Invariant: a cell has a put or increments, and its increments follow its put.
#pragma once

#include <absl/container/inlined_vector.h>
#include <absl/functional/function_ref.h>

#include <memory>
#include <string>

#include "protocol/base/bytes.h"
#include "replication/sites/increments.h"

namespace keel::sites {

class CellHistory {
  public:
    struct Cell {
        Stamp put;  // or removal. Not set if only increments are left
        Increments increments;

        [[nodiscard]] Stamp first() const { return put.is_set() ? put : increments.first(); }
        [[nodiscard]] Stamp last() const { return std::max(put, increments.last()); }
    };
    using Visitor = absl::FunctionRef<void(Bytes name, const Cell&)>;

    CellHistory();
    ~CellHistory();
    CellHistory(const CellHistory&) = delete;
    CellHistory& operator=(const CellHistory&) = delete;

    // Creates the cell if needed, which `modify` must not leave empty.
    void update(Bytes name, absl::FunctionRef<void(Cell&)> modify);
    // Drops the changes up to `stamp` from at most `max_cells`, and shows what remains of each. Returns their number.
    std::size_t drop_through(const Stamp& stamp, std::size_t max_cells, Visitor visit);

    [[nodiscard]] std::size_t size() const;
    // An estimate.
    [[nodiscard]] std::size_t memory_bytes() const { return memory_bytes_; }
    [[nodiscard]] const Cell* find(Bytes name) const;
    void each(Visitor visit) const;

  private:
    struct Node {
        using Item = Node;
        static Bytes key(const Node* node) { return node->name; }

        std::string name;
        Cell cell{};
    };
    struct Index;

    [[nodiscard]] std::size_t memory_of(const Node& node) const;
    void update_indexed(Bytes name, absl::FunctionRef<void(Cell&)> modify);
    void build_index();
    [[nodiscard]] Node* oldest();

    absl::InlinedVector<Node, 1> list_;  // empty once there is an index
    std::unique_ptr<Index> index_;
    std::size_t memory_bytes_ = sizeof(CellHistory) - sizeof(Node);
};

}  // namespace keel::sites
