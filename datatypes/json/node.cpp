// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/node.h"

#include <algorithm>

#include "datatypes/json/paged_container.h"

namespace keel::json {

namespace {

long double exact_value(Node number) {
    if (number.kind() == Kind::integer) return static_cast<long double>(number.integer());
    if (const auto large = number.large_unsigned()) return static_cast<long double>(*large);
    return number.number();
}

// A packed container counts as one page.
PageView page_with_child(Node container, std::uint32_t index) {
    if (const PagedContainer* paged = container.paged()) return paged->page_of(index);
    return {{container.body(), container.size()}, 0};
}

bool equal_children(Node a, Node b, NumberEquality numbers) {
    if (a.size() != b.size()) return false;
    ChildIterator parallel = b.begin();
    for (const Child& child : a) {
        const auto other = parallel->name == child.name ? *parallel : b.find(child.name);
        if (!other || !equal(child.value, other->value, numbers)) return false;
        ++parallel;
    }
    return true;
}

}  // namespace

std::int64_t Node::integer() const {
    if (tag() < encoding::kDecimal) return tag() - encoding::kSmallInteger;
    return encoding::signed_field(at_, tag() - encoding::kInteger + 1);
}

double Node::number() const {
    if (kind() == Kind::integer) return static_cast<double>(integer());
    if (tag() == encoding::kDouble) return encoding::field_of<double>(at_);
    if (tag() == encoding::kFloat) return encoding::field_of<float>(at_);
    if (const auto large = large_unsigned()) return static_cast<double>(*large);
    const auto [mantissa, scale] = encoding::decimal_of(at_);
    return static_cast<double>(mantissa) / encoding::kDecimalScales[scale];
}

std::optional<std::uint64_t> Node::large_unsigned() const {
    if (tag() != encoding::kUnsigned) return std::nullopt;
    return encoding::field_of<std::uint64_t>(at_);
}

Bytes Node::long_text() const { return tag() == encoding::kString16 ? body() : Bytes{*long_string_of(*this)}; }

std::uint32_t Node::size() const {
    if (const PagedContainer* container = paged()) return container->size();
    return is_container() ? static_cast<std::uint8_t>(at_[encoding::kTags[tag()].fixed_bytes - 1]) : 0;
}

Node Node::at(std::uint32_t index) const {
    return ChildIterator { *this, index } -> value;
}

std::optional<Child> Node::find(Bytes name) const {
    if (kind() != Kind::object) return std::nullopt;
    if (const PagedContainer* container = paged()) return container->find(name);
    return find_member(body(), 0, name);
}

ChildIterator::ChildIterator(Node container, std::uint32_t first) : container_(container), size_(container.size()) {
    child_.index = first;
    seek();
}

ChildIterator& ChildIterator::operator++() {
    if (++child_.index < page_end_) {
        read_entry(encoding::skip(child_.value.address()));
    } else {
        seek();
    }
    return *this;
}

void ChildIterator::seek() {
    if (child_.index >= size_) return;
    const PageView page = page_with_child(container_, child_.index);
    page_end_ = page.first + page.entries.count;
    read_entry(encoding::skip_entries(container_.kind(), page.entries.bytes.data(), child_.index - page.first));
}

void ChildIterator::read_entry(const char* entry) {
    if (container_.kind() == Kind::object) {
        child_.name = Node{entry}.string();
        entry = encoding::skip(entry);
    }
    child_.value = Node{entry};
}

std::optional<Child> find_member(Bytes entries, std::uint32_t first, Bytes name) {
    std::uint32_t index = first;
    for (const char* entry = entries.data(); entry != entries.data() + entries.size(); ++index) {
        const Bytes stored = Node{entry}.string();
        const char* const value = encoding::skip(entry);
        if (equal_short(stored, name)) return Child{index, stored, Node{value}};
        entry = encoding::skip(value);
    }
    return std::nullopt;
}

bool equal(Node a, Node b, NumberEquality numbers) {
    const bool both_numeric = a.is_numeric() && b.is_numeric();
    if (a.kind() != b.kind() && !(both_numeric && numbers == NumberEquality::by_value)) return false;
    if (both_numeric) return exact_value(a) == exact_value(b);
    if (a.kind() == Kind::string) return a.string() == b.string();
    return a.is_container() ? equal_children(a, b, numbers) : a.boolean() == b.boolean();
}

std::size_t depth_of(Node node) {
    if (!node.is_container()) return 0;
    std::size_t deepest = 0;
    for (const Child& child : node) deepest = std::max(deepest, depth_of(child.value));
    return deepest + 1;
}

}  // namespace keel::json
