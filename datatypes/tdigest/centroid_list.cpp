// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/tdigest/centroid_list.h"

#include <cmath>
#include <utility>

#include "datatypes/encodings/relocate.h"
#include "protocol/base/size_class.h"

namespace keel::tdigest {

namespace {

using Page = CentroidList::Page;

// The most that splitting or joining puts into a page.
constexpr std::size_t kNewPageCentroids = CentroidList::kMaxPageCentroids * 3 / 4;

// Fills a size class, so that the capacity gives the allocated bytes.
std::size_t page_capacity_for(std::size_t count) {
    return round_to_size_class(count * sizeof(Centroid)) / sizeof(Centroid);
}

void absorb(Centroid& into, Centroid other) {
    into.weight += other.weight;
    into.mean = interpolate(into.mean, other.mean, static_cast<double>(other.weight), static_cast<double>(into.weight));
}

// std::partition_point with conditional moves, since the outcome of each comparison is unpredictable.
template <typename Iterator, typename IsBefore>
Iterator end_of_prefix(Iterator first, Iterator end, IsBefore is_before) {
    for (auto left = end - first + 1; left > 1;) {
        const auto half = left / 2;
        first += is_before(first[half - 1]) ? half : 0;
        left -= half;
    }
    return first;
}

// The last page that starts at or below the value, or else the first one.
Page* page_for(double value, Page* first, Page* end) {
    const auto starts_at_or_below = [value](const Page& page) { return page.centroids.front().mean <= value; };
    return end_of_prefix(first + 1, end, starts_at_or_below) - 1;
}

// Moves forward through the centroids, and sums the weights that it passes.
class CentroidCursor {
  public:
    CentroidCursor(Page* first, Page* end) : page_(first), end_(end), centroid_(first->centroids.data()) {}

    [[nodiscard]] Page& page() const { return *page_; }
    [[nodiscard]] Centroid& centroid() const { return *centroid_; }
    [[nodiscard]] std::uint64_t before() const { return before_page_ + before_in_page_; }

    [[nodiscard]] bool is_nearer_than_next(double value) const {
        if (is_last_in_page() && page_ + 1 == end_) return true;
        const double next = is_last_in_page() ? page_[1].centroids.front().mean : centroid_[1].mean;
        return value < next && value - centroid_->mean <= next - value;
    }

    void advance() {
        if (is_last_in_page()) return advance_to(page_ + 1);
        before_in_page_ += centroid_++->weight;
    }

    void advance_to_nearest(double value) {
        if (page_ + 1 != end_ && page_[1].centroids.front().mean <= value) advance_to(page_for(value, page_ + 1, end_));
        while (!is_last_in_page() && centroid_[1].mean <= value) before_in_page_ += centroid_++->weight;
        if (!is_nearer_than_next(value)) advance();
    }

  private:
    [[nodiscard]] bool is_last_in_page() const { return centroid_ == &page_->centroids.back(); }

    void advance_to(Page* page) {
        for (; page_ != page; ++page_) before_page_ += page_->weight;
        centroid_ = page_->centroids.data();
        before_in_page_ = 0;
    }

    Page* page_;
    Page* end_;
    Centroid* centroid_;
    std::uint64_t before_page_ = 0;
    std::uint64_t before_in_page_ = 0;
};

// The greedy pass over the centroids of a page.
class GreedyPass {
  public:
    // `before` is the weight to the left of the first centroid that may absorb others.
    GreedyPass(const SizeLimit& limit, std::uint64_t before, std::uint64_t total)
        : limit_(limit), before_(before), total_(total) {}

    [[nodiscard]] bool try_merge(Centroid& last, Centroid next) {
        const std::uint64_t joined = last.weight + next.weight;
        const std::uint64_t after = total_ - before_ - joined;
        if (limit_.allows(before_, joined, after)) [[unlikely]] {
            absorb(last, next);
            return true;
        }
        max_lightness_ = std::max(max_lightness_, SizeLimit::lightness(before_, joined, after));
        before_ += last.weight;
        return false;
    }

    // Of the refused pairs. A later merge makes a pair heavier, so this remains an upper bound.
    [[nodiscard]] double max_lightness() const { return max_lightness_; }

  private:
    SizeLimit limit_;
    std::uint64_t before_;
    std::uint64_t total_;
    double max_lightness_ = 0;
};

std::uint64_t fraction_of(std::uint64_t weight, double fraction) {
    return static_cast<std::uint64_t>(static_cast<double>(weight) * fraction);
}

}  // namespace

double interpolate(double from, double to, double part, double whole) {
    if (part == 0) return from;
    const double divisor = whole / part;
    const double distance = to - from;
    const double point = std::isfinite(distance) ? from + distance / divisor : from - from / divisor + to / divisor;
    return std::clamp(point, std::min(from, to), std::max(from, to));
}

CentroidList::CentroidList(std::span<const Centroid> sorted) : size_(static_cast<std::uint32_t>(sorted.size())) {
    append_pages(sorted);
    for (const Page& page : pages_) weight_ += page.weight;
}

CentroidList::CentroidList(const CentroidList& other) : weight_(other.weight_), size_(other.size_) {
    pages_.reserve(other.pages_.size());
    for (const Page& page : other.pages_) append_pages(page.centroids);
}

std::vector<Centroid> CentroidList::to_vector() const {
    std::vector<Centroid> all;
    all.reserve(size_);
    for (const Page& page : pages_) all.insert(all.end(), page.centroids.begin(), page.centroids.end());
    return all;
}

std::size_t CentroidList::memory() const { return vector_allocation_size(pages_) + capacity_ * sizeof(Centroid); }

// ---- Adding

std::span<double> CentroidList::absorb_into_nearest(std::span<double> sorted, std::uint64_t compression) {
    const SizeLimit limit{compression, weight_};
    CentroidCursor cursor{pages_.data(), pages_.data() + pages_.size()};
    std::size_t remaining = 0;
    for (std::size_t next = 0; next < sorted.size();) {
        const std::size_t first = next++;
        cursor.advance_to_nearest(sorted[first]);
        while (next < sorted.size() && cursor.is_nearer_than_next(sorted[next])) ++next;
        const std::span<const double> run = sorted.subspan(first, next - first);
        Centroid& centroid = cursor.centroid();
        if (limit.allows(cursor.before(), centroid.weight + run.size(), weight_ - cursor.before() - centroid.weight)) {
            for (const double value : run) absorb(centroid, {value, 1});
            cursor.page().weight += run.size();
            add_weight(run.size());
        } else {
            for (const double value : run) sorted[remaining++] = value;
        }
        if (next < sorted.size()) cursor.advance();
    }
    return sorted.first(remaining);
}

void CentroidList::insert(std::span<const double> sorted) {
    if (sorted.empty()) return;
    if (pages_.empty()) pages_.emplace_back();
    size_ += static_cast<std::uint32_t>(sorted.size());
    add_weight(sorted.size());
    Page* const end = pages_.data() + pages_.size();
    bool needs_split = false;
    for (Page* page = pages_.data(); !sorted.empty(); ++page) {
        page = page_for(sorted.front(), page, end);
        auto last = sorted.end();
        if (page + 1 != end) {
            last = std::lower_bound(sorted.begin(), last, page[1].centroids.front().mean);
            if (last[-1] >= page->centroids.back().mean) page[1].max_through = 0;  // its first pair changes
        }
        insert_into(*page, {sorted.begin(), last});
        needs_split |= page->centroids.size() > kMaxPageCentroids;
        sorted = {last, sorted.end()};
    }
    if (needs_split) split_large_pages();
}

// Merges from the back, so that each centroid moves once.
void CentroidList::insert_into(Page& page, std::span<const double> sorted) {
    std::vector<Centroid>& centroids = page.centroids;
    const std::size_t size = centroids.size() + sorted.size();
    if (size > centroids.capacity()) set_capacity(page, page_capacity_for(size));
    centroids.resize(size);
    auto unmoved_end = centroids.end() - std::ssize(sorted);
    auto moved = centroids.end();
    for (auto value = sorted.rbegin(); value != sorted.rend(); ++value) {
        const auto greater = end_of_prefix(centroids.begin(), unmoved_end,
                                           [&](const Centroid& centroid) { return centroid.mean <= *value; });
        moved = std::move_backward(greater, unmoved_end, moved);
        *--moved = {*value, 1};
        unmoved_end = greater;
    }
    page.weight += sorted.size();
    page.max_through = 0;
}

void CentroidList::add_weight(std::uint64_t weight) {
    if (!SizeLimit::is_same_for(weight_, weight_ + weight)) {
        for (Page& page : pages_) page.max_through = 0;
    }
    weight_ += weight;
}

// ---- Compressing

void CentroidList::compress(std::uint64_t compression) {
    const SizeLimit limit{compression, weight_};
    Page* previous = nullptr;
    std::uint64_t before = 0;
    bool has_empty_page = false;
    for (Page& page : pages_) {
        const std::uint64_t through = before + page.weight;
        if (through > page.max_through || weight_ - before > page.max_onward) [[unlikely]] {
            compress_page(page, previous, before, limit);
            release_unused(page, previous);
            has_empty_page |= page.centroids.empty();
        }
        if (page.weight != 0) previous = &page;
        before = through;
    }
    if (!has_empty_page) return;
    const auto is_empty = [](const Page& page) { return page.centroids.empty(); };
    pages_.erase(std::remove_if(pages_.begin(), pages_.end(), is_empty), pages_.end());
    if (pages_.capacity() > 2 * pages_.size()) pages_.shrink_to_fit();
}

void CentroidList::compress_page(Page& page, Page* previous, std::uint64_t before, const SizeLimit& limit) {
    std::vector<Centroid>& centroids = page.centroids;
    const std::uint64_t through = before + page.weight;
    const std::uint64_t min_before = previous == nullptr ? 0 : before - previous->centroids.back().weight;
    GreedyPass pass{limit, min_before, weight_};
    auto next = centroids.begin();
    if (previous != nullptr) {
        for (; next != centroids.end() && pass.try_merge(previous->centroids.back(), *next); ++next) {
            previous->weight += next->weight;
            page.weight -= next->weight;
        }
    }
    auto kept_end = centroids.begin();
    if (next != centroids.end()) {
        Centroid last = *next;
        while (++next != centroids.end()) {
            if (!pass.try_merge(last, *next)) *kept_end++ = std::exchange(last, *next);
        }
        *kept_end++ = last;
    }
    size_ -= static_cast<std::uint32_t>(centroids.end() - kept_end);
    centroids.erase(kept_end, centroids.end());

    const std::uint64_t min_after = weight_ - through;
    const double growth = limit.safe_growth(pass.max_lightness(), through - min_before, weight_);
    page.max_through = through + fraction_of(min_before, growth);
    page.max_onward = page.weight + min_after + fraction_of(min_after, growth);
}

// ---- Pages

// Leaves the page empty if its centroids fit into the previous one.
void CentroidList::release_unused(Page& page, Page* previous) {
    std::vector<Centroid>& centroids = page.centroids;
    if (previous != nullptr && previous->centroids.size() + centroids.size() <= kNewPageCentroids) {
        set_capacity(*previous, page_capacity_for(previous->centroids.size() + centroids.size()));
        previous->centroids.insert(previous->centroids.end(), centroids.begin(), centroids.end());
        previous->weight += std::exchange(page.weight, 0);
        previous->max_through = 0;
        centroids.clear();
    }
    if (2 * centroids.capacity() > 3 * centroids.size()) set_capacity(page, page_capacity_for(centroids.size()));
}

void CentroidList::set_capacity(Page& page, std::size_t capacity) {
    std::vector<Centroid> moved;
    moved.reserve(capacity);
    moved.assign(page.centroids.begin(), page.centroids.end());
    capacity_ += static_cast<std::uint32_t>(moved.capacity() - page.centroids.capacity());
    page.centroids = std::move(moved);
}

// Divides the centroids evenly. Does not change the size or the weight of the list.
void CentroidList::append_pages(std::span<const Centroid> sorted) {
    const std::size_t per_page = sorted.size() <= kMaxPageCentroids ? kMaxPageCentroids : kNewPageCentroids;
    for (std::size_t left = (sorted.size() + per_page - 1) / per_page; left > 0; --left) {
        const std::span<const Centroid> part = sorted.first(sorted.size() / left);
        Page& page = pages_.emplace_back();
        set_capacity(page, page_capacity_for(part.size()));
        page.centroids.assign(part.begin(), part.end());
        for (const Centroid& centroid : part) page.weight += centroid.weight;
        sorted = sorted.subspan(part.size());
    }
}

void CentroidList::split_large_pages() {
    Pages old = std::exchange(pages_, {});
    pages_.reserve(old.size() + 1);
    for (Page& page : old) {
        if (page.centroids.size() <= kMaxPageCentroids) {
            pages_.push_back(std::move(page));
        } else {
            append_pages(page.centroids);
            capacity_ -= static_cast<std::uint32_t>(page.centroids.capacity());
        }
    }
}

std::uint64_t CentroidList::compact(std::uint64_t cursor) {
    if (cursor == 0) relocate_vector(pages_);
    return compact_some(cursor, pages_.size(), [this](std::size_t i) { relocate_vector(pages_[i].centroids); });
}

}  // namespace keel::tdigest
