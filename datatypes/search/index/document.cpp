// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/document.h"

#include "datatypes/command/slicer.h"
#include "datatypes/json/document.h"
#include "datatypes/json/path/budget.h"
#include "datatypes/json/printer.h"
#include "protocol/base/number.h"

namespace keel::search {

FieldPath::FieldPath(Bytes text, bool is_json) : text_(std::make_shared<const std::string>(text)) {
    if (!is_json) return;
    Result<json::Path> path = json::Path::parse(*text_, json::Limits::client);
    if (!path || path->is_projection()) return;
    path->ignore_free_memory();
    json_ = std::move(*path);
}

bool Document::check_live(UnixMs expiry) const {
    if (expiry != kNoDeadline && expiry <= now_) {
        valid_from_ = std::max(valid_from_, expiry);
        return false;
    }
    valid_until_ = earlier_expiry(valid_until_, expiry);
    return true;
}

Status Document::select(const FieldPath& path, json::Matches& matches) const {
    constexpr std::size_t kIndexBytesPerValue = 48;
    if (!path.json()) return {};
    const json::Node root = json::root_of(value_.payload);
    if (!limits_memory_) return path.json()->select(root, matches);
    json::jsonpath::Budget budget{root, json::Limits::client};
    Status selected = path.json()->select(root, matches, &budget);
    for (const json::Match& match : matches)
        selected_values_ += match.node.is_container() ? json::jsonpath::weight_of(match.node) : 1;
    if (selected && !budget.allow_memory(selected_values_ * kIndexBytesPerValue)) selected = budget.status();
    has_lacked_memory_ = has_lacked_memory_ || (!selected && selected.error().is(kNoMemoryForRead));
    return selected;
}

bool Document::allows_copy(std::size_t bytes) const {
    constexpr std::size_t kCopies = 2;  // a row or the highlighter's input, and the reply
    if (!limits_text_ || (copied_bytes_ += bytes) <= PoolRoom::kMinRequestBytes) return true;
    has_lacked_memory_ = has_lacked_memory_ || kCopies * bytes > PoolRoom::free_bytes() || exceeds_pool(copied_bytes_);
    return !has_lacked_memory_;
}

bool Document::allows_filter_copy(std::size_t total_bytes) const {
    constexpr std::size_t kCopies = 2;  // the properties, and the values of the expression
    has_lacked_memory_ = has_lacked_memory_ || (total_bytes > PoolRoom::kMinRequestBytes &&
                                                kCopies * total_bytes > allocatable_with_reserve());
    return !has_lacked_memory_;
}

// A text that is longer than kMaxQueryBytes is truncated, and makes its query fail.
std::optional<Bytes> Document::print(std::string& scratch, absl::FunctionRef<void(json::Printer&)> write) const {
    constexpr std::size_t kCopies = json::Printer::kCopies + 1;  // with `scratch`
    const std::size_t room =
        limits_text_ ? std::max(PoolRoom::free_bytes() / kCopies, PoolRoom::kMinRequestBytes) : kMaxQueryBytes;
    json::Printer printer{{}, std::min(room, kMaxQueryBytes)};
    write(printer);
    if (!printer.overflowed() || room >= kMaxQueryBytes) {
        scratch = printer.text();
        return limited(scratch);
    }
    has_lacked_memory_ = true;
    return std::nullopt;
}

std::optional<Bytes> Document::text(const FieldPath& path, std::string& scratch) const {
    if (!is_json()) {
        const hash::HashView view{value_};
        const hash::Spot spot = view.locate(path.text());
        if (!spot.there() || !check_live(view.deadline(spot))) return std::nullopt;
        const hash::Item item = view.value(spot);
        hash::ItemText digits;
        return item.is_integer ? Bytes{scratch.assign(item.as_text(digits))} : limited(item.text);
    }
    json::Matches matches{json::Matches::Locations::omitted};
    if (!select(path, matches) || matches.empty()) return std::nullopt;
    return text(matches[0].node, scratch);
}

std::optional<Bytes> Document::text(json::Node node, std::string& scratch) const {
    switch (node.kind()) {
        case json::Kind::null: return std::nullopt;
        case json::Kind::string: return limited(node.string());
        case json::Kind::boolean: return node.boolean() ? "1" : "0";
        case json::Kind::number:
            return scratch = node.large_unsigned() ? json::to_text(node) : double_text(node.number());
        default: return print(scratch, [node](json::Printer& printer) { printer.value(node); });
    }
}

std::optional<Bytes> Document::all_as_text(const FieldPath& path, std::string& scratch) const {
    if (!is_json()) return text(path, scratch);
    json::Matches matches{json::Matches::Locations::omitted};
    if (!select(path, matches) || matches.empty()) return std::nullopt;
    return print(scratch, [&matches](json::Printer& printer) {
        printer.open(json::Kind::array);
        for (std::size_t i = 0; i < matches.size() && !printer.overflowed(); ++i) {
            printer.element();
            printer.value(matches[i].node);
        }
        printer.close(json::Kind::array);
    });
}

void Document::each_field(absl::FunctionRef<void(Bytes, Bytes)> visit) const {
    hash::ItemText name_digits;
    hash::ItemText value_digits;
    hash::HashView{value_}.each([&](const hash::Item& name, const hash::Item& value, UnixMs expiry) {
        if (check_live(expiry) && allows_copy(name.text.size() + value.text.size()))
            visit(name.as_text(name_digits), value.as_text(value_digits));
    });
}

bool Document::exists() const {
    const hash::HashView view{value_};
    bool is_found = is_json() || check_live(view.earliest());
    if (is_found) return true;
    if (view.form() != hash::Form::table) {
        each_field([&is_found](Bytes, Bytes) { is_found = true; });
        return is_found;
    }
    std::uint64_t cursor = 0;
    do {
        cursor = view.table().fields().scan(
            cursor, [&](const hash::Field* field) { is_found = is_found || check_live(field->deadline()); });
    } while (cursor != 0 && !is_found);
    return is_found;
}

}  // namespace keel::search
