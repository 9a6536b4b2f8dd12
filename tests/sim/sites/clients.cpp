// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sites/clients.h"

#include "protocol/base/number.h"

namespace keel::sites::sim {

namespace {

constexpr std::array kPeriods{4, 10, 60};
constexpr std::array kTypes{CellType::string, CellType::string, CellType::hash,
                            CellType::hash,   CellType::set,    CellType::zset};
constexpr std::array<Event, 4> kChangesOfType{"string changes", "hash changes", "set changes", "sorted set changes"};
constexpr std::array<Bytes, 8> kValues{"0",   "1000", "-2000", "30000", "9223372036854775800", "-9223372036854775800",
                                       "007", "1.5"};

bool can_increment(const Value& value, const Change& change) {
    const auto before = value.cells.contains(change.cell) ? parse_integer(value.cells.at(change.cell)) : 0;
    std::int64_t sum = 0;
    return change.type <= CellType::hash && before && !__builtin_add_overflow(*before, change.delta, &sum);
}

}  // namespace

Clients::Clients(Run& run)
    : run_(run),
      key_count_(1 + run.random.below(kKeyNames.size())),
      deletion_period_(run.pick(kPeriods)),
      ttl_period_(run.pick(kPeriods)),
      other_type_period_(run.pick(kPeriods)),
      max_ttl_ms_(20 << run.below(6)),
      journal_bytes_(run.one_in(6) ? 2000 : 1 << 20) {
    for (CellType& type : usual_types_) type = run.pick(kTypes);
}

Bytes Clients::draw_value(CellType type) { return type == CellType::set ? Bytes{} : run_.pick(kValues); }

UnixMs Clients::draw_expiry(UnixMs now_ms) { return run_.one_in(3) ? kNoExpiry : now_ms + 1 + run_.below(max_ttl_ms_); }

Keys Clients::make_initial_keys() {
    Keys keys;
    for (std::size_t key = 0; key < key_count_; ++key) {
        if (run_.one_in(2) || (run_.adds_prefixes && key != 0)) continue;
        run_.count("keys before the group");
        const CellType type = usual_types_[key];
        keys[key] = {.type = type, .expiry_ms = draw_expiry(run_.now_ms)};
        for (const Bytes name : kCellNames)
            keys[key].cells[type == CellType::string ? Bytes{} : name] = draw_value(type);
    }
    return keys;
}

void Clients::send_request(Node& node) {
    if (is_journal_full(node)) return run_.count("writes refused by a full journal");
    const int commands = run_.one_in(5) ? 2 + run_.below(4) : 1;
    if (commands > 1) run_.count("transactions");
    for (int i = 0; i < commands; ++i) run_command(node);
    node.commit();
}

void Clients::run_command(Node& node) {
    const Bytes key = kKeyNames[run_.random.below(key_count_)];
    if (!node.may_write(key)) return;
    node.expire_before_write(key);
    const Value& value = node.keys()[index_of(key)];
    if (run_.one_in(deletion_period_)) {
        run_.count("deletions");
        return node.write({.op = Op::clear, .key = key});
    }
    if (value.exists() && run_.one_in(ttl_period_)) {
        run_.count("TTL changes");
        return node.write({.op = Op::ttl, .key = key, .expiry_ms = draw_expiry(node.now_ms()), .sets_expiry = true});
    }
    const CellType type = run_.one_in(other_type_period_) ? run_.pick(kTypes) : usual_types_[index_of(key)];
    change_cell(node, key, value.exists() && type != CellType::string ? value.type : type);  // only SET replaces a type
}

void Clients::change_cell(Node& node, Bytes key, CellType type) {
    run_.count(kChangesOfType[static_cast<std::size_t>(type)]);
    const Value& value = node.keys()[index_of(key)];
    const Bytes cell = type == CellType::string ? Bytes{} : run_.pick(kCellNames);
    if (type != CellType::string && run_.one_in(3))
        return node.write({.op = Op::remove, .type = type, .key = key, .cell = cell});
    Change change{.op = Op::add,
                  .type = type,
                  .key = key,
                  .cell = cell,
                  .delta = run_.one_in(6) ? static_cast<std::int64_t>(run_.random.next()) : run_.below(20) - 8,
                  .expiry_ms = value.expiry_ms,
                  .sets_expiry = !value.exists() && run_.without != Rule::creation_ttl};
    if ((!value.exists() || value.type == type) && can_increment(value, change) && !run_.one_in(3)) {
        run_.count("increments");
        return node.write(change);
    }
    change.op = Op::put;
    change.value = draw_value(type);
    if (type == CellType::string) {
        change.sets_expiry = true;
        if (run_.one_in(2)) change.expiry_ms = draw_expiry(node.now_ms());  // or else KEEPTTL
    }
    node.write(change);
}

}  // namespace keel::sites::sim
