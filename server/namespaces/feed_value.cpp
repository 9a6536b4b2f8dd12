// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/feed_value.h"

#include "datatypes/cold/store.h"
#include "datatypes/hash/hash.h"
#include "datatypes/json/document.h"
#include "datatypes/json/printer.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"

namespace keel {

namespace {

// False if a cold value is too large for certain, so that it need not be loaded.
bool may_fit_in_event(const Entry& entry, std::uint64_t max_bytes) {
    constexpr std::uint64_t kRecordOverhead = 256;
    const cold::View stored{entry.payload()};
    if (stored.is_large() && max_bytes < cold::kMaxSmallValueBytes / 2) return false;
    return stored.stored_bytes() / 2 <= max_bytes + entry.key().size() + kRecordOverhead;
}

// Stops early in a large hash.
bool hash_fits_in_event(const hash::HashView& view, std::uint64_t max_bytes) {
    std::uint64_t bytes = 0;
    if (view.form() != hash::Form::table) {
        hash::ItemText scratch{};
        view.each([&](const hash::Item& name, const hash::Item& value, UnixMs /*deadline*/) {
            bytes += name.as_text(scratch).size();
            bytes += value.as_text(scratch).size();
        });
        return bytes <= max_bytes;
    }
    std::uint64_t cursor = 0;
    do {
        cursor = view.table().fields().scan(
            cursor, [&bytes](const hash::Field* field) { bytes += field->name().size() + field->value().size(); });
    } while (cursor != 0 && bytes <= max_bytes);
    return bytes <= max_bytes;
}

}  // namespace

void FeedValue::assign(const Keyspace& keyspace, const Entry& entry, std::uint64_t max_bytes) {
    constexpr std::size_t kMaxIdleBytes = std::size_t{64} << 10;
    if (bytes_.capacity() > kMaxIdleBytes) {
        std::string{}.swap(bytes_);
        ends_ = decltype(ends_){};
    }
    bytes_.clear();
    ends_.clear();
    const Type type = entry.logical_type();
    if (type != Type::string && type != Type::hash && type != Type::json) return;
    if (entry.is_cold() && !may_fit_in_event(entry, max_bytes)) return;
    const Result<cold::LoadedValue> loaded = cold::value_of(keyspace, entry);
    if (!loaded) return;  // the tier has logged it, and the consumer gets the error when it reads the key
    const ValueRef& value = loaded->get();
    if (type == Type::hash) {
        add_hash(value, max_bytes);
    } else if (type == Type::json) {
        // Too large for certain, so that not even its start needs printing.
        constexpr std::size_t kMaxMemoryPerByte = 64;
        if (estimated_bytes(value) / kMaxMemoryPerByte > max_bytes) return;
        json::Printer printer{{}, max_bytes};
        printer.value(json::root_of(value.payload));
        add_text(printer.text(), max_bytes);
        KEEL_DCHECK(ends_.empty() == printer.overflowed());  // the invariant
    } else if (value.is_integer()) {
        add_text(integer_text(value.integer), max_bytes);
    } else {
        add_text(value.text, max_bytes);
    }
}

void FeedValue::add(Bytes word) {
    bytes_ += word;
    ends_.push_back(bytes_.size());
}

void FeedValue::add_text(Bytes text, std::uint64_t max_bytes) {
    if (text.size() > max_bytes) return;
    add("value");
    add(text);
}

// Fields that have expired are included until they are removed, which is an event of its own.
void FeedValue::add_hash(const ValueRef& value, std::uint64_t max_bytes) {
    const hash::HashView view{value};
    if (!hash_fits_in_event(view, max_bytes)) return;
    hash::ItemText scratch{};
    view.each([&](const hash::Item& name, const hash::Item& content, UnixMs /*deadline*/) {
        bytes_ += '.';
        add(name.as_text(scratch));
        add(content.as_text(scratch));
    });
}

void FeedValue::append_to(std::vector<Bytes>& words) const {
    KEEL_DCHECK(ends_.size() % 2 == 0 && bytes_.size() == (ends_.empty() ? 0 : ends_.back()));  // the invariant
    std::size_t begin = 0;
    for (const std::size_t end : ends_) {
        words.push_back(Bytes{bytes_}.substr(begin, end - begin));
        begin = end;
    }
}

}  // namespace keel
