// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/array/serde.h"

#include <string>

#include "datatypes/array/array.h"

namespace keel::array {

namespace {

constexpr std::uint64_t kSavedString = 0;
constexpr std::uint64_t kSavedInteger = 1;
constexpr std::uint64_t kSavedDouble = 2;
constexpr std::uint64_t kSavedShortString = 3;
constexpr std::size_t kMaxShortString = 7;

constexpr ErrorText kNoArrays{"an array needs the RDB format of Redis 8.8; see 'rdb-compatible-with'"};
constexpr ErrorText kBadSavedCursor{"the insert cursor of an array is invalid"};
constexpr ErrorText kBadSavedIndex{"an index of an array is out of order or too large"};
constexpr ErrorText kBadSavedElement{"an element of an array has an invalid encoding"};

void save_element(const Element& element, Saver& out) {
    if (element.integer) {
        out.length(kSavedInteger);
        out.u64(static_cast<std::uint64_t>(*element.integer));
    } else {
        out.length(element.text.size() <= kMaxShortString ? kSavedShortString : kSavedString);
        out.string(element.text);
    }
}

// Redis stores an element as a double only if it has this spelling.
std::string text_of_saved_double(double number) {
    std::string text = double_text(number);
    if (text.find_first_not_of("-0123456789") == std::string::npos) text += ".0";
    return text;
}

// The result points into `scratch` or into the loader.
Result<Element> load_element(Loader& in, std::string& scratch) {
    KEEL_TRY(const std::uint64_t kind, in.length());
    if (kind == kSavedInteger) {
        KEEL_TRY(const std::uint64_t bits, in.u64());
        return Element{.integer = static_cast<std::int64_t>(bits)};
    }
    if (kind == kSavedDouble) {
        KEEL_TRY(const double number, in.binary_double());
        scratch = text_of_saved_double(number);
        return Element::of(scratch);
    }
    if (kind != kSavedString && kind != kSavedShortString) return kBadSavedElement;
    KEEL_TRY(const Bytes text, in.string());
    if (kind == kSavedShortString && text.size() > kMaxShortString) return kBadSavedElement;
    return Element::of(text);
}

Result<Index> load_cursor(Loader& in) {
    KEEL_TRY(const std::uint64_t has_cursor, in.length());
    if (has_cursor == 0) return Index{0};
    KEEL_TRY(const Index last_inserted, in.length());
    if (has_cursor != 1 || last_inserted > kMaxIndex) return kBadSavedCursor;
    return last_inserted + 1;
}

}  // namespace

Result<RdbTag> tag_in(const RdbDialect& dialect) {
    if (!dialect.arrays) return kNoArrays;
    return RdbTag::array;
}

Steps save_array(const Array& array, Saver& out) {
    out.length(array.count());
    out.length(array.cursor == 0 ? 0 : 1);
    if (array.cursor != 0) out.length(array.cursor - 1);
    StepMeter meter;
    for (Scan scan{array, {}}; scan.next();) {
        const Element element = scan.element();
        out.length(scan.index());
        save_element(element, out);
        if (meter.add(element.text.size())) co_await kEndOfStep;
    }
}

Result<std::unique_ptr<Array>> load_array(Loader& in) {
    constexpr std::uint64_t kMinElementBytes = 3;
    KEEL_TRY(const std::uint64_t count, in.count(kMinElementBytes));
    auto array = std::make_unique<Array>();
    KEEL_TRY(array->cursor, load_cursor(in));
    if (count == 0) return kEmptyValue;
    Writer writer{*array};
    std::string scratch;
    for (std::uint64_t i = 0; i < count; ++i) {
        KEEL_TRY(const Index index, in.length());
        if (index < writer.length() || index > kMaxIndex) return kBadSavedIndex;
        KEEL_TRY(const Element element, load_element(in, scratch));
        writer.set(index, element);
    }
    writer.flush();
    return array;
}

}  // namespace keel::array
