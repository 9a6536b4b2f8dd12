// SPDX-License-Identifier: BSD-3-Clause
//
// VSIM. A search begins in the handler, because most end sooner than a thread could be woken. A longer one continues on a
// worker, while its set is pinned.
#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "conf/settings/observation.h"
#include "conf/settings/search.h"
#include "datatypes/hnsw/query.h"
#include "datatypes/vector_set/commands.h"
#include "datatypes/vector_set/element_filter.h"

namespace keel::vector_set {
namespace {

constexpr std::size_t kDefaultCount = 10;
constexpr std::size_t kDefaultSearchWidth = 100;
constexpr std::int64_t kInlineSearchUs = 300;
constexpr std::int64_t kNoLimit = std::numeric_limits<std::int64_t>::max();

constexpr ErrorText kNoSuchElement{"ERR element not found in set"};
constexpr ErrorText kInvalidCount{"ERR invalid COUNT"};
constexpr ErrorText kInvalidEpsilon{"ERR invalid EPSILON"};
constexpr ErrorText kInvalidFilterEffort{"ERR invalid FILTER-EF"};
constexpr ErrorText kInvalidSearchOption{"ERR syntax error in VSIM command"};
constexpr ErrorText kSearchTimedOut{"ERR the query exceeded search-time-limit-ms"};

Result<std::string> read_query_point(Context& cx, const VectorSet& set) {
    if (cx.args.accept("ELE")) {
        const Element* const element = set.elements().find(cx.args.next<Bytes>());
        if (element == nullptr) return kNoSuchElement;
        return set.space().encode(set.space().decode(set.graph().point(element->node)));  // as with the reply of VEMB
    }
    KEEL_TRY(std::vector<float> values, read_vector(cx.args));
    const std::size_t input_dimension = set.projection().input_dimension;
    if (values.size() != set.space().dimension() && values.size() != input_dimension)
        return input_dimension == 0 ? dimension_mismatch(set, values.size())
                                    : input_dimension_mismatch(set, values.size());
    return encode_vector(cx, set, std::move(values));
}

// One VSIM, from its arguments to its reply. It refers to the set, but not to the request.
class SimilaritySearch {
  public:
    explicit SimilaritySearch(const VectorSet& set) : set_(set) {}

    Status start(Context& cx) {
        KEEL_TRY(query_.point, read_query_point(cx, set_));
        may_use_worker_ = !cx.settings.search.vector_sets_avoid_workers;
        while (cx.args.more()) KEEL_TRY(read_option(cx.args));
        steps_ = search(cx.clock, cx.settings.search.time_limit_ms);
        return {};
    }

    // Returns whether the search has ended.
    bool run_for(std::int64_t time_us) {
        while (steps_.step() && elapsed_us_ < time_us) {
        }
        return steps_.has_ended();
    }

    [[nodiscard]] std::size_t result_count() const { return found_.size(); }
    [[nodiscard]] ReplyKind reply_kind(const Reply& reply) const {
        return reply.protocol() == 3 && fields_per_result() > 1 ? ReplyKind::map : ReplyKind::array;
    }

    Status reply_at_once(Reply& reply) const {
        if (has_timed_out_) return kSearchTimedOut;
        reply_kind(reply) == ReplyKind::map ? reply.map(reply_length(reply)) : reply.array(reply_length(reply));
        for (const hnsw::Neighbor result : found_) prefetch(&set_.elements()[result.node()]);
        for (const hnsw::Neighbor result : found_) write_result(reply, result);
        return {};
    }

    static Steps reply_in_steps(std::unique_ptr<SimilaritySearch> self, SlicedOutput& out) {
        out.worker_steps = std::move(self->steps_);
        out.avoids_workers = !self->may_use_worker_;
        co_await kEndOfStep;
        if (self->has_timed_out_) co_return out.reply.error(kSearchTimedOut);
        out.length = self->reply_length(out.reply);
        StepMeter meter;
        for (const hnsw::Neighbor result : self->found_) {
            self->write_result(out.reply, result);
            if (meter.add(self->set_.elements()[result.node()].size())) co_await kEndOfStep;
        }
    }

  private:
    Status read_option(Args& args) {
        if (args.accept("WITHSCORES")) {
            with_scores_ = true;
        } else if (args.accept("WITHATTRIBS")) {
            with_attributes_ = true;
        } else if (args.accept("TRUTH")) {
            query_.is_exact = true;
        } else if (args.accept("NOTHREAD")) {
            may_use_worker_ = false;
        } else if (args.accept_with_value("COUNT")) {
            KEEL_TRY(query_.count, read_bounded(args, 1, kNoLimit, kInvalidCount));
        } else if (args.accept_with_value("EF")) {
            KEEL_TRY(query_.width, read_width(args));
        } else if (args.accept_with_value("EPSILON")) {
            epsilon_ = parse_double(args.next<Bytes>()).value_or(0);
            if (epsilon_ <= 0) return kInvalidEpsilon;
        } else if (args.accept_with_value("FILTER")) {
            KEEL_TRY(std::unique_ptr<Filter> filter, Filter::parse(args.next<Bytes>()));
            filter_ = std::make_unique<ElementFilter>(set_.elements(), std::move(filter));
            query_.filter = filter_.get();
        } else if (args.accept_with_value("FILTER-EF")) {
            KEEL_TRY(const std::size_t effort, read_bounded(args, 1, kNoLimit, kInvalidFilterEffort));
            query_.max_tested = std::min(effort, set_.count()) * set_.graph().max_links(0);
        } else {
            return kInvalidSearchOption;
        }
        return {};
    }

    Steps search(const Clock& clock, std::int64_t limit_ms) {
        const std::int64_t started_us = clock.steady_us();
        for (Steps steps = find_nearest(set_.graph(), query_, found_); steps.step();) {
            elapsed_us_ = clock.steady_us() - started_us;
            has_timed_out_ = limit_ms != 0 && elapsed_us_ > 1000 * limit_ms;
            if (has_timed_out_) co_return found_.clear();
            co_await kEndOfStep;
        }
        const auto is_near = [this](hnsw::Neighbor result) {
            return result.distance() / 2 <= static_cast<float>(epsilon_);
        };
        found_.erase(std::partition_point(found_.begin(), found_.end(), is_near), found_.end());
    }

    [[nodiscard]] std::size_t fields_per_result() const {
        return 1U + (with_scores_ ? 1 : 0) + (with_attributes_ ? 1 : 0);
    }
    [[nodiscard]] std::size_t reply_length(const Reply& reply) const {
        return found_.size() * (reply.protocol() == 3 ? 1 : fields_per_result());
    }

    void write_result(Reply& reply, hnsw::Neighbor result) const {
        const Element& element = set_.elements()[result.node()];
        reply.bulk(element.name());
        if (with_scores_ && with_attributes_ && reply.protocol() == 3) reply.array(2);
        if (with_scores_) reply.number(score_of(result.distance()));
        if (with_attributes_) reply_with_attributes(reply, &element);
    }

    const VectorSet& set_;
    hnsw::Query query_{.point = {}, .count = kDefaultCount, .width = kDefaultSearchWidth};
    std::unique_ptr<ElementFilter> filter_;
    double epsilon_ = 1;
    bool with_scores_ = false;
    bool with_attributes_ = false;
    bool may_use_worker_ = true;

    hnsw::Neighbors found_;
    std::int64_t elapsed_us_ = 0;
    bool has_timed_out_ = false;
    Steps steps_;
};

Status vsim(Context& cx) {
    const Entry* const entry = cx.read(cx.next_key());
    KEEL_TRY(expect_type(entry, Type::vector_set));
    if (entry == nullptr) {
        cx.reply().empty_array();
        return {};
    }
    const auto& set = extension::payload_of<VectorSet>(entry->value());
    auto search = std::make_unique<SimilaritySearch>(set);
    KEEL_TRY(search->start(cx));
    const std::int64_t inline_us = cx.settings.debug.slice_delay_us != 0 ? 0 : kInlineSearchUs;
    const bool is_short = search->run_for(may_slice(cx) ? inline_us : kNoLimit) &&
                          !is_long_reply(cx, *entry, search->result_count(), set.count());
    const auto reply_in_steps = [&](SlicedOutput& out) {
        return SimilaritySearch::reply_in_steps(std::move(search), out);
    };
    KEEL_TRY(is_short ? search->reply_at_once(cx.reply())
                      : cx.slicer->reply(cx, search->reply_kind(cx.reply()), entry, reply_in_steps));
    yield_to_other_clients(cx);
    return {};
}

constexpr CommandSpec kSimilarityRows[] = {
    {.name = "vsim",
     .run = vsim,
     .arity = at_least(4),
     .flags = Flag::readonly,
     .keys = one_key(Use::read),
     .group = Group::vector_set,
     .since = "8.0.0",
     .complexity = "O(log(N)), or O(N) with TRUTH or a selective filter",
     .summary = "Returns the elements of a vector set that are most similar to a vector or an element.",
     .syntax = "key (ELE element|FP32 blob|VALUES num:integer value:double [value:double ...]) [WITHSCORES] "
               "[WITHATTRIBS] [COUNT count:integer] [EPSILON delta:double] [EF effort:integer] [FILTER expression] "
               "[FILTER-EF filter-effort:integer] [TRUTH] [NOTHREAD]"},
};

}  // namespace

void add_similarity_command(Registry& registry) { registry.add(kSimilarityRows); }

}  // namespace keel::vector_set
