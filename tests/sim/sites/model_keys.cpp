// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sites/model_keys.h"

#include "protocol/base/number.h"

namespace keel::sites::sim {

std::string describe(const Value& value) {
    std::string text = fmt::format("(type {}, expiry {}:", static_cast<int>(value.type), value.expiry_ms);
    for (const auto& [name, content] : value.cells) text += fmt::format(" {}={}", name, content);
    return text + ")";
}

Value& ModelKeys::value_of_type(const CellRef& cell) {
    Value& value = keys_[index_of(cell.key)];
    if (value.exists() && value.type != cell.type) {
        run_.count("merges over another type");
        value = {};
    }
    return value;
}

UnixMs ModelKeys::expiry_of(Bytes key) const {
    // The controls of the clock and of expiry write their own expiry records, or none.
    const bool is_unknown =
        run_.without == Rule::merge_expiry || run_.without == Rule::hybrid_clock || run_.without == Rule::expiry_record;
    return is_unknown ? kNoExpiry : keys_[index_of(key)].expiry_ms;
}

void ModelKeys::put(const CellRef& cell, Bytes value, std::optional<UnixMs> expiry_ms) {
    Value& stored = value_of_type(cell);
    if (!expiry_ms && !stored.exists() && run_.uses_sorted_run)
        throw Violation{Check::sorted_run, "a merge creates a key without saying when it expires"};
    if (expiry_ms && run_.without != Rule::lasting_ttl) stored.expiry_ms = *expiry_ms;
    stored.type = cell.type;
    stored.cells[cell.name.empty() ? Bytes{} : kCellNames[index_of(cell.name)]] = value;
}

void ModelKeys::remove(const CellRef& cell) {
    Value& value = value_of_type(cell);
    value.cells.erase(cell.name);
    if (!value.exists()) value = {};
}

void ModelKeys::add(const CellRef& cell, std::int64_t delta, UnixMs expiry_ms) {
    const auto& cells = value_of_type(cell).cells;
    const auto before = cells.contains(cell.name) ? parse_integer(cells.at(cell.name)) : 0;
    if (!before) return set_expiry(cell.key, expiry_ms);
    std::int64_t sum = 0;
    if (__builtin_add_overflow(*before, delta, &sum)) {
        run_.count("overflows");
        if (run_.without == Rule::wrapping) return;
    }
    put(cell, integer_text(sum), expiry_ms);
}

void ModelKeys::erase(Bytes key, bool /*has_expired*/) { keys_[index_of(key)] = {}; }

void ModelKeys::set_expiry(Bytes key, UnixMs expiry_ms) {
    if (Value& value = keys_[index_of(key)]; value.exists()) value.expiry_ms = expiry_ms;
}

void ModelKeys::retain(Bytes key, CellType type, absl::FunctionRef<bool(Bytes name)> keeps) {
    if (run_.without == Rule::late_clear) return;
    for (const Bytes name : kCellNames) {
        if (!keeps(name)) remove({key, type, name});
    }
}

void ModelKeys::apply(const Change& change) {
    const CellRef cell{change.key, change.type, change.cell};
    if (change.op == Op::put && change.type == CellType::string) erase(change.key, false);
    switch (change.op) {
        case Op::put: put(cell, change.value, change.expiry_ms); break;
        case Op::add: add(cell, change.delta, change.expiry_ms); break;
        case Op::ttl: break;
        case Op::remove: return remove(cell);
        case Op::clear:
        case Op::expire: return erase(change.key, false);
    }
    set_expiry(change.key, change.expiry_ms);
}

}  // namespace keel::sites::sim
