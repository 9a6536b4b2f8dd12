// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/distributed/search_parts.h"

#include "datatypes/core/sort_in_steps.h"
#include "datatypes/search/distributed/wire.h"
#include "datatypes/search/replies/search_reply.h"

namespace keel::search {

namespace {

bool reorders_nearest(const SearchRequest& request) {
    if (!request.query.nearest || request.limit == 0) return false;
    return request.sort_by ? request.is_descending || *request.sort_by != request.query.nearest->alias
                           : request.has_scores;
}

// Reads the hits of one part.
struct HitRun {
    using Nearness = std::tuple<double, std::size_t, std::size_t>;  // distance, part, id

    HitRun(const Part& source, std::size_t position) : head(source.head), rows(source.rows), part(position) {}

    // Returns false at the end, and after invalid input.
    bool advance() {
        if (left == 0) return false;
        --left;
        key = head.number(-INFINITY, INFINITY);
        is_missing = head.count(1) != 0;
        text = head.text();
        const double distance = head.number(-INFINITY, INFINITY);
        nearness = {distance, part, head.count()};
        row = rows.take(head.count(rows.rest().size()));
        return !head.has_failed();
    }

    WireReader head;
    WireReader rows;
    std::size_t part;
    std::size_t total = head.count();
    std::size_t left = head.count(std::min(total, head.rest().size()));

    double key = 0;
    bool is_missing = false;
    Bytes text;
    Nearness nearness;
    Bytes row;
};

class HitMerge {
  public:
    HitMerge(Execution& execution, const SearchRequest& request, std::span<const Part> parts, Reply& reply)
        : execution_(execution), request_(request), reply_(reply) {
        runs_.reserve(parts.size());
        for (const Part& part : parts) {
            total_ += runs_.emplace_back(part, runs_.size()).total;
            received_ += runs_.back().left;
        }
        if (request.query.nearest) total_ = std::min(total_, request.query.nearest->count);
    }

    [[nodiscard]] std::size_t received() const { return received_; }

    Steps run() {
        if (reorders_nearest(request_) && total_ != 0 && received_ > total_) KEEL_AWAIT(find_farthest());
        for (HitRun& run : runs_) push_next(run);
        const std::size_t end = std::min({request_.offset + request_.limit, total_, received_});
        begin_results(total_, end - std::min(end, request_.offset), parts_per_hit(request_), reply_);
        for (std::size_t position = 0; position < end;) {
            if (heap_.empty()) co_await execution_.fail(kInvalidShardReply);
            std::ranges::pop_heap(heap_, is_later_);
            HitRun& run = *heap_.back();
            heap_.pop_back();
            if (run.nearness <= farthest_ && position++ >= request_.offset) forward(run.row);
            if (meter_.add(run.row.size())) co_await kEndOfStep;
            push_next(run);
        }
        end_results(total_, execution_.is_partial(), reply_);
    }

  private:
    struct IsLater {
        bool is_descending;
        bool operator()(const HitRun* a, const HitRun* b) const {
            if (a->key != b->key) return a->key > b->key;
            if (a->is_missing != b->is_missing) return a->is_missing;
            const int order = a->text.compare(b->text);
            return order == 0 ? a->part > b->part : (order < 0) == is_descending;
        }
    };

    // Of the nearest of all shards.
    Steps find_farthest() {
        std::vector<HitRun::Nearness> all;
        all.reserve(received_);
        for (HitRun run : runs_) {
            while (run.advance()) {
                all.push_back(run.nearness);
                if (meter_.add(0)) co_await kEndOfStep;
            }
        }
        if (all.size() != received_) co_await execution_.fail(kInvalidShardReply);
        KEEL_AWAIT(sort_in_steps(std::span{all}, total_ - 1, 1, std::less{}));
        farthest_ = all[total_ - 1];
    }

    void push_next(HitRun& run) {
        if (run.advance()) {
            heap_.push_back(&run);
            std::ranges::push_heap(heap_, is_later_);
        }
        if (run.head.has_failed()) execution_.fail(kInvalidShardReply);
    }

    void forward(Bytes row) {
        ReplyCursor in{row};
        for (std::size_t left = reply_.protocol() == 3 ? 1 : parts_per_hit(request_); left != 0; --left) in.raw();
        if (in.has_failed() || !in.rest().empty()) execution_.fail(kInvalidShardReply);
        execution_.charge(row.size());
        reply_.raw(row);
    }

    Execution& execution_;
    const SearchRequest& request_;
    Reply& reply_;
    const IsLater is_later_{request_.is_descending};
    std::vector<HitRun> runs_;
    std::vector<HitRun*> heap_;
    std::size_t total_ = 0;
    std::size_t received_ = 0;
    HitRun::Nearness farthest_{INFINITY, SIZE_MAX, 0};
    StepMeter meter_;
};

}  // namespace

Steps write_search_part(Execution& execution, SearchRequest request, PartOutput& out) {
    const VectorClause* const nearest = reorders_nearest(request) ? &*request.query.nearest : nullptr;
    if (request.limit != 0) request.limit = nearest != nullptr ? nearest->count : request.offset + request.limit;
    request.offset = 0;
    ResultPage page;
    const std::deque<std::string>& texts = page.sort_texts.emplace();
    KEEL_AWAIT(rank(execution, request, page));
    execution.reader().unfreeze();

    put_count(out.head, page.total);
    put_count(out.head, page.hits.size());
    const auto describe = [&](std::size_t position, std::size_t bytes) {
        const Hit& hit = page.hits[position];
        put_number(out.head, hit.key);
        put_count(out.head, hit.text == kNoSortValue ? 1 : 0);
        put_text(out.head, texts.empty() ? Bytes{} : texts[position]);
        put_number(out.head, nearest != nullptr ? page.distances[nearest][hit.doc] : 0);
        put_count(out.head, hit.doc);
        put_count(out.head, bytes);
    };
    Reply rows{out.rows, out.protocol};
    KEEL_AWAIT(write_hits(execution, request, page, rows, describe));
}

Steps merge_search_parts(Execution& execution, const SearchRequest& request, std::span<const Part> parts,
                         Reply& reply) {
    HitMerge merge{execution, request, parts, reply};
    KEEL_AWAIT(as_processor(execution.profile, "Sorter", merge.received(), merge.run()));
}

}  // namespace keel::search
