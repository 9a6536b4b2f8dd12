// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/record.h"

#include <xxhash.h>

#include "protocol/base/number.h"

namespace keel::sites {

namespace {

// The flags of a change.
constexpr unsigned kOpMask = 7;
constexpr unsigned kTypeShift = 3;
constexpr unsigned kSameKey = 0x20;
constexpr unsigned kHasExpiry = 0x40;
constexpr unsigned kSetsExpiry = 0x80;

bool is_possible(const Change& change, const Stamp& stamp, Time frontier) {
    switch (change.op) {
        case Op::put: return change.type != CellType::zset || parse_double(change.value).has_value();
        case Op::remove: return change.type != CellType::string;
        case Op::add: return change.type <= CellType::hash;
        case Op::clear: return true;
        case Op::expire: return change.place >= Stamp::end_of(frontier) && change.place <= stamp;
        case Op::ttl: return change.sets_expiry;
    }
    return false;
}

}  // namespace

Result<Record> Record::take(Bytes& input) {
    WireReader in{input};
    Record record{in.stamp(), in.fixed<std::uint32_t>(), static_cast<RecordKind>(in.byte()), in.text()};
    if (!in.is_valid() || record.kind > RecordKind::decision) return kInvalidRecord;
    record.bytes = input.substr(0, input.size() - in.rest().size());
    input = in.rest();
    return record;
}

void Record::append_to(std::string& out) {
    const std::size_t begin = out.size();
    WireWriter writer{out};
    writer.stamp(stamp);
    writer.fixed(previous_hash);
    writer.byte(static_cast<std::uint8_t>(kind));
    writer.text(body);
    bytes = Bytes{out}.substr(begin);
}

std::uint32_t Record::hash() const { return static_cast<std::uint32_t>(XXH3_64bits(bytes.data(), bytes.size())); }

bool Record::has_valid_changes(Time frontier) const {
    ChangeReader reader{*this};
    while (const Change* const change = reader.next()) {
        if (!is_possible(*change, stamp, frontier)) return false;
    }
    return reader.is_complete();
}

void ChangeWriter::add(const Change& change, Time record_time) {
    const bool is_same_key = change.key == Bytes{body_}.substr(key_at_, key_size_);
    const bool has_expiry = change.expiry_ms != kNoExpiry;
    WireWriter out{body_};
    out.byte(static_cast<std::uint8_t>(static_cast<unsigned>(change.op) |
                                       static_cast<unsigned>(change.type) << kTypeShift | (is_same_key ? kSameKey : 0) |
                                       (has_expiry ? kHasExpiry : 0) | (change.sets_expiry ? kSetsExpiry : 0)));
    if (!is_same_key) {
        out.text(change.key);
        key_size_ = change.key.size();
        key_at_ = body_.size() - key_size_;
    }
    if (has_expiry) out.varint(static_cast<std::uint64_t>(change.expiry_ms));
    out.varint(change.replaced == 0 ? 0 : record_time - change.replaced + 1);
    if (change.has_cell() && change.type != CellType::string) out.text(change.cell);
    if (change.op == Op::put) out.text(change.value);
    if (change.op == Op::add) out.zigzag(change.delta);
    if (change.op == Op::expire) out.stamp(change.place);
}

void ChangeWriter::clear() {
    clear_buffer(body_);
    key_at_ = key_size_ = 0;
}

const Change* ChangeReader::next() {
    if (in_.rest().empty()) return nullptr;
    const unsigned flags = in_.byte();
    change_ = {.op = static_cast<Op>(flags & kOpMask),
               .type = static_cast<CellType>(flags >> kTypeShift & 3),
               .key = (flags & kSameKey) != 0 ? change_.key : in_.text(),
               .sets_expiry = (flags & kSetsExpiry) != 0};
    if ((flags & kHasExpiry) != 0) {
        change_.expiry_ms = static_cast<UnixMs>(in_.varint());
        in_.require(change_.expiry_ms >= 0);
    }
    if (const Time age = in_.varint(); age != 0) change_.replaced = stamp_.time - age + 1;
    if (change_.has_cell() && change_.type != CellType::string) change_.cell = in_.text();
    if (change_.op == Op::put) change_.value = in_.text();
    if (change_.op == Op::add) change_.delta = in_.zigzag();
    if (change_.op == Op::expire) change_.place = in_.stamp();
    return in_.is_valid() ? &change_ : nullptr;
}

void clear_buffer(std::string& buffer) {
    constexpr std::size_t kMaxIdleBytes = std::size_t{512} << 10;
    if (buffer.capacity() > kMaxIdleBytes) std::string{}.swap(buffer);
    buffer.clear();
}

}  // namespace keel::sites
