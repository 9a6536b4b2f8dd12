// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/paged_container.h"

#include <algorithm>
#include <limits>

#include "datatypes/encodings/relocate.h"
#include "datatypes/json/member_index.h"
#include "protocol/base/check.h"
#include "protocol/base/size_class.h"

namespace keel::json {

namespace {

// New pages leave space, so that the next change does not split them again.
constexpr std::size_t kNewPageBytes = encoding::kMaxPackedBytes * 3 / 4;
constexpr std::size_t kNewPageEntries = encoding::kMaxPackedEntries * 3 / 4;
// A stack is shrunk when its capacity exceeds this multiple of the number of pages.
constexpr std::size_t kMaxSpareFactor = 4;

bool fits_half_page(std::size_t bytes, std::size_t count) {
    return bytes <= encoding::kMaxPackedBytes / 2 && count <= encoding::kMaxPackedEntries / 2;
}

Entries first_page_of(Kind kind, Entries entries) {
    if (entries.fit_page()) return entries;
    const char* const begin = entries.bytes.data();
    const char* end = begin;
    std::uint32_t count = 0;
    for (; count < entries.count && count < kNewPageEntries; ++count) {
        const char* const next = encoding::skip_entries(kind, end, 1);
        if (count > 0 && static_cast<std::size_t>(next - begin) > kNewPageBytes) break;
        end = next;
    }
    return {{begin, end}, count};
}

template <typename Visit>
void for_each_name(Bytes members, Visit visit) {
    const char* const end = members.data() + members.size();
    for (const char* at = members.data(); at != end; at = encoding::skip_entries(Kind::object, at, 1)) {
        visit(Node{at}.string());
    }
}

// Binary search for the last number below `count` that satisfies the predicate. 0 must satisfy it.
template <typename Predicate>
std::size_t last_satisfying(std::size_t count, Predicate predicate) {
    std::size_t low = 0;
    for (std::size_t high = count; high - low > 1;) {
        const std::size_t middle = (low + high) / 2;
        (predicate(middle) ? low : high) = middle;
    }
    return low;
}

}  // namespace

std::string spliced(Bytes whole, Bytes part, Bytes replacement) {
    const auto offset = static_cast<std::size_t>(part.data() - whole.data());
    std::string result;
    result.reserve(whole.size() - part.size() + replacement.size());
    result.append(whole.substr(0, offset)).append(replacement).append(whole.substr(offset + part.size()));
    return result;
}

Bytes entry_range(Kind kind, Bytes entries, std::uint32_t first, std::uint32_t count) {
    const char* const begin = encoding::skip_entries(kind, entries.data(), first);
    return {begin, encoding::skip_entries(kind, begin, count)};
}

PagedContainer::PagedContainer(Kind kind, Entries entries)
    : kind_(kind), size_(entries.count), child_memory_(external_memory(entries.bytes)) {
    push_pages(entries, 0, 0);
    build_index();
}

PagedContainer::PagedContainer(const PagedContainer& other)
    : kind_(other.kind_), size_(other.size_), child_memory_(other.child_memory_) {
    for (std::size_t number = 0; number < other.page_count(); ++number) {
        const PageView source = other.view(number);
        push_page(source.entries, source.first, 0);
        const Page& copy = front_.back();
        if (!copy.has_externals) continue;
        clone_externals({copy.data.get(), copy.size});
        account_for_child(external_memory(source.entries.bytes), external_memory(copy.bytes()));
    }
    build_index();
}

PagedContainer::~PagedContainer() {
    for (std::size_t number = 0; number < page_count(); ++number) {
        if (page(number).has_externals) free_externals(page(number).bytes());
    }
}

std::size_t PagedContainer::memory() const {
    const std::size_t stacks =
        round_to_size_class(front_.capacity() * sizeof(Page)) + round_to_size_class(back_.capacity() * sizeof(Page));
    return round_to_size_class(sizeof *this) + stacks + page_memory_ + child_memory_ + (index_ ? index_->memory() : 0);
}

bool PagedContainer::should_be_packed() const { return child_memory_ == 0 && fits_half_page(page_memory_, size_); }

std::optional<Child> PagedContainer::find(Bytes name) const {
    return index_->find(name, [&](std::uint32_t label) {
        const PageView found =
            view(last_satisfying(page_count(), [&](std::size_t number) { return page(number).label <= label; }));
        return find_member(found.entries.bytes, found.first, name);
    });
}

void PagedContainer::insert(std::uint32_t index, Entries entries) {
    KEEL_CHECK(size_ > 0 && (kind_ == Kind::array || index == size_));
    const Page& current = make_current(page_number_of(index));
    if (index_) {
        const std::uint64_t labels_needed = std::uint64_t{current.label} + current.count + entries.count;
        if (labels_needed > std::numeric_limits<std::uint32_t>::max()) build_index();
        for_each_name(entries.bytes, [&](Bytes name) { index_->add(name, current.label); });
    }
    rewrite_current({entry_range(kind_, current.bytes(), index - current.distance, 0), 0}, entries);
}

void PagedContainer::erase(std::uint32_t index, std::uint32_t count) {
    while (count > 0) {
        const Page& current = make_current(page_number_of(index));
        const std::uint32_t offset = index - current.distance;
        const std::uint32_t in_page = std::min(count, current.count - offset);
        const Bytes removed = entry_range(kind_, current.bytes(), offset, in_page);
        if (index_) for_each_name(removed, [&](Bytes name) { index_->remove(name, current.label); });
        rewrite_current({removed, in_page}, {});
        count -= in_page;
    }
}

void PagedContainer::replace(std::uint32_t index, Node old, Bytes encoded) {
    make_current(page_number_of(index));
    rewrite_current({old.encoded(), 1}, {encoded, 1});
}

const PagedContainer::Page& PagedContainer::page(std::size_t number) const {
    return number < front_.size() ? front_[number] : back_[page_count() - 1 - number];
}

PageView PagedContainer::view(std::size_t number) const {
    const Page& found = page(number);
    return {{found.bytes(), found.count}, number < front_.size() ? found.distance : size_ - found.distance};
}

std::size_t PagedContainer::page_number_of(std::uint32_t index) const {
    return last_satisfying(page_count(), [&](std::size_t number) { return view(number).first <= index; });
}

const PagedContainer::Page& PagedContainer::make_current(std::size_t number) {
    const bool forward = front_.size() <= number;
    std::vector<Page>& from = forward ? back_ : front_;
    std::vector<Page>& to = forward ? front_ : back_;
    const std::size_t new_size = forward ? number + 1 : page_count() - number - 1;
    if (new_size > to.capacity()) to.reserve(std::bit_ceil(new_size));
    for (; to.size() < new_size; from.pop_back()) {
        Page& moved = to.emplace_back(std::move(from.back()));
        moved.distance = size_ - moved.distance;
    }
    return front_.back();
}

void PagedContainer::push_page(Entries entries, std::uint32_t first, std::uint32_t label) {
    const Bytes bytes = entries.bytes;
    front_.push_back({.data = std::make_unique_for_overwrite<char[]>(bytes.size()),
                      .distance = first,
                      .label = label,
                      .size = static_cast<std::uint16_t>(bytes.size()),
                      .count = static_cast<std::uint8_t>(entries.count),
                      .has_externals = child_memory_ > 0 && external_memory(bytes) > 0});
    bytes.copy(front_.back().data.get(), bytes.size());
    page_memory_ += round_to_size_class(bytes.size());
}

PagedContainer::Page PagedContainer::pop_page() {
    Page popped = std::move(front_.back());
    front_.pop_back();
    page_memory_ -= round_to_size_class(popped.size);
    return popped;
}

// If there is an index, it must have all the entries under `label`.
void PagedContainer::push_pages(Entries entries, std::uint32_t first, std::uint32_t label) {
    for (std::uint32_t done = 0; entries.count > 0;) {
        const Entries part = first_page_of(kind_, entries);
        push_page(part, first + done, label + done);
        relabel(part.bytes, label, label + done);
        done += part.count;
        entries = {entries.bytes.substr(part.bytes.size()), entries.count - part.count};
    }
}

// `removed` points into the current page.
void PagedContainer::rewrite_current(Entries removed, Entries added) {
    account_for_child(external_memory(removed.bytes), external_memory(added.bytes));
    free_externals(removed.bytes);
    size_ += added.count - removed.count;

    const Page old = pop_page();
    const std::size_t number = front_.size();
    push_pages({spliced(old.bytes(), removed.bytes, added.bytes), old.count + added.count - removed.count},
               old.distance, old.label);
    merge_with_previous(front_.size());
    merge_with_previous(number);
    for (std::vector<Page>* stack : {&front_, &back_}) {
        if (stack->capacity() > kMaxSpareFactor * page_count()) stack->shrink_to_fit();
    }
}

// Does nothing unless both pages exist and are small.
void PagedContainer::merge_with_previous(std::size_t number) {
    if (number == 0 || number >= page_count()) return;
    const std::uint32_t count = std::uint32_t{page(number - 1).count} + page(number).count;
    if (!fits_half_page(std::size_t{page(number - 1).size} + page(number).size, count)) return;
    make_current(number);
    const Page second = pop_page();
    const Page first = pop_page();
    relabel(second.bytes(), second.label, first.label);
    push_page({std::string{first.bytes()}.append(second.bytes()), count}, first.distance, first.label);
}

// Also assigns new labels. The last page must be current.
void PagedContainer::build_index() {
    if (kind_ != Kind::object) return;
    std::vector<MemberIndex::Record> records;
    records.reserve(size_);
    for (Page& each : front_) {
        each.label = each.distance;
        for_each_name(each.bytes(), [&](Bytes name) { records.push_back(MemberIndex::record(name, each.label)); });
    }
    std::sort(records.begin(), records.end());
    index_ = std::make_unique<MemberIndex>(records);
}

void PagedContainer::relabel(Bytes entries, std::uint32_t from, std::uint32_t to) {
    if (!index_ || from == to) return;
    for_each_name(entries, [&](Bytes name) {
        index_->remove(name, from);
        index_->add(name, to);
    });
}

// ---- Compaction

std::uint64_t PagedContainer::compact(CompactionPart::Range range, CompactionPart& part) {
    constexpr std::uint32_t kMaxCopiedMembers = 2048;
    constexpr std::uint32_t kMembersPerAllocation = 32;
    if (part.cursor <= range.first) {
        relocate_vector(front_);
        relocate_vector(back_);
        if (index_ && size_ <= kMaxCopiedMembers) {
            index_ = std::make_unique<MemberIndex>(*index_);
            part.allocations_left -= static_cast<int>(size_ / kMembersPerAllocation);
        }
    }
    const std::uint64_t share = range.width / (std::uint64_t{size_} + 1);
    if (share == 0) return 0;
    const std::uint64_t children = range.first + share;
    const std::uint64_t index = part.cursor <= children ? 0 : (part.cursor - children) / share;
    if (index >= size_) return 0;
    for (std::size_t number = page_number_of(static_cast<std::uint32_t>(index)); number < page_count(); ++number) {
        const std::uint64_t position = children + view(number).first * share;
        if (part.ends_before(position)) return position;
        auto& current = const_cast<Page&>(page(number));
        relocate_bytes(current.data, current.size);
        if (!current.has_externals) continue;
        if (const std::uint64_t next = compact_children(view(number), {position, share}, part)) return next;
    }
    return 0;
}

std::uint64_t PagedContainer::compact_children(PageView page, CompactionPart::Range first_child, CompactionPart& part) {
    const char* entry = page.entries.bytes.data();
    CompactionPart::Range range = first_child;
    for (std::uint32_t i = 0; i < page.entries.count; ++i, range.first += range.width) {
        const Node child{kind_ == Kind::object ? encoding::skip(entry) : entry};
        entry = encoding::skip(child.address());
        if (!encoding::is_external(child.address()) || range.first + range.width <= part.cursor) continue;
        if (part.ends_before(range.first)) return range.first;
        const std::size_t before = memory_of(child);
        const std::uint64_t next = compact_external(child, range, part);
        account_for_child(before, memory_of(child));
        if (next != 0) return next;
    }
    return 0;
}

}  // namespace keel::json
