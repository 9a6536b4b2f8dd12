// SPDX-License-Identifier: BSD-3-Clause
//
// TagIndex: a TAG field, or the values of a SORTABLE TEXT field. A column names the whole value of each document, as a term of
// the same dictionary as the tags. So a value that is one tag is stored once, and a removal can split the value again.
//
// The strings of a JSON array are one value, each with a 32-bit length in front.
#pragma once

#include "datatypes/search/index/dictionary.h"
#include "datatypes/search/parsing/definition.h"

namespace keel::search {

class TagIndex {
  public:
    // Equal values have equal cells.
    struct Cell {
        std::uint32_t bits = 0;

        [[nodiscard]] bool is_present() const { return bits != 0; }
        [[nodiscard]] bool is_list() const { return (bits & 1) != 0; }
        [[nodiscard]] TermId term() const { return bits / 2 - 1; }
    };

    explicit TagIndex(Field field) : field_(std::move(field)) {}

    [[nodiscard]] const Dictionary& dictionary() const { return dictionary_; }
    [[nodiscard]] const PagedColumn<Cell>& column() const { return column_; }
    // Of a cell that is present; of a list, its first string. In its original case, also for a SORTABLE field.
    [[nodiscard]] Bytes text_of(Cell cell) const;
    [[nodiscard]] std::size_t stored_bytes(DocId doc) const { return stored(column_.get(doc)).size(); }
    [[nodiscard]] bool holds(DocId doc, std::span<const Bytes> texts) const;
    [[nodiscard]] std::size_t memory() const { return dictionary_.memory() + column_.memory(); }

    Steps replace(DocId doc, std::span<const Bytes> texts);

  private:
    [[nodiscard]] Bytes stored(Cell cell) const {
        return cell.is_present() ? dictionary_.names().name(cell.term()) : "";
    }
    [[nodiscard]] bool is_plain(Cell cell) const;
    Steps replace_postings(DocId doc, Cell old, Cell cell);
    Cell store_value(std::span<const Bytes> texts);

    Field field_;
    Dictionary dictionary_;
    PagedColumn<Cell> column_;
};

}  // namespace keel::search
