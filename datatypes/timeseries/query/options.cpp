// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/options.h"

#include <algorithm>

#include "protocol/base/number.h"
#include "protocol/resp/errors.h"

namespace keel::timeseries {

namespace {

constexpr std::size_t kMaxAggregators = 16;
constexpr std::size_t kMaxSelectedLabels = 256;

// These end a list of labels or filter expressions.
constexpr Bytes kQueryKeywords[] = {"LATEST", "FILTER_BY_TS", "FILTER_BY_VALUE", "WITHLABELS",     "SELECTED_LABELS",
                                    "COUNT",  "ALIGN",        "AGGREGATION",     "FILTER",         "GROUPBY",
                                    "REDUCE", "EXCLUDEEMPTY", "EMPTY",           "BUCKETTIMESTAMP"};

Error option_error(Bytes text) { return Error{std::string{"ERR TSDB: "}.append(text)}; }

std::optional<Timestamp> timestamp_in(Bytes text) {
    const auto time = parse_integer(text);
    return time && *time >= 0 ? time : std::nullopt;
}

bool means_start(Bytes word) { return word == "-" || equal_nocase(word, "start"); }
bool means_end(Bytes word) { return word == "+" || equal_nocase(word, "end"); }

class QueryParser {
  public:
    QueryParser(Args& args, QueryGrammar grammar) : args_(args), grammar_(grammar) {}

    Result<QueryOptions> parse() {
        if (grammar_.has_range) {
            KEEL_TRY(parse_bounds());
        }
        while (args_.more()) KEEL_TRY(parse_option());
        KEEL_TRY(args_.done());
        KEEL_TRY(options_.aggregators.empty() ? check_no_bucket_options() : make_bucketing());
        KEEL_TRY(check_combinations());
        return std::move(options_);
    }

  private:
    Status parse_bounds() {
        from_ = args_.next<Bytes>();
        to_ = args_.next<Bytes>();
        const auto from = from_ == "-" ? 0 : timestamp_in(from_);
        const auto to = to_ == "+" ? kMaxTimestamp : timestamp_in(to_);
        if (!from) return option_error("wrong fromTimestamp");
        if (!to) return option_error("wrong toTimestamp");
        options_.from = *from;
        options_.to = *to;
        return {};
    }

    Status parse_option() {
        if (args_.accept("LATEST")) return enable(options_.latest);
        if (grammar_.has_filter) {
            if (args_.accept("FILTER")) return parse_filter();
            if (args_.accept("WITHLABELS")) return enable(options_.with_labels);
            if (args_.accept("SELECTED_LABELS")) return parse_selected_labels();
        }
        if (!grammar_.has_range) return errors::kSyntax;
        if (args_.accept("FILTER_BY_TS")) return parse_timestamps();
        if (args_.accept("FILTER_BY_VALUE")) return parse_value_bounds();
        if (args_.accept("COUNT")) return parse_count();
        if (args_.accept("AGGREGATION")) return parse_aggregation();
        if (args_.accept("ALIGN")) return take_word(align_);
        if (args_.accept("TIMEZONE")) return take_word(zone_);
        if (args_.accept("BUCKETTIMESTAMP")) return take_word(bucket_timestamp_);
        if (args_.accept("EMPTY")) return enable(options_.reports_empty_buckets);
        if (!grammar_.has_filter) return errors::kSyntax;
        if (args_.accept("GROUPBY")) return parse_grouping();
        if (args_.accept("EXCLUDEEMPTY")) return enable(options_.excludes_empty_series);
        return errors::kSyntax;
    }

    static Status enable(bool& flag) {
        flag = true;
        return {};
    }

    Status take_word(Bytes& word) {
        word = args_.next<Bytes>();
        return word.empty() ? Status{errors::kSyntax} : Status{};
    }

    std::span<const Bytes> take_list() {
        const std::size_t first = args_.position();
        const auto is_next = [this](Bytes keyword) { return equal_nocase(args_.peek(), keyword); };
        while (args_.more() && std::ranges::none_of(kQueryKeywords, is_next)) args_.skip(1);
        return args_.words().subspan(first, args_.position() - first);
    }

    Status parse_filter() {
        if (!options_.filter.matchers.empty()) return errors::kSyntax;
        const auto expressions = take_list();
        if (expressions.empty()) return option_error("missing labels for filter argument");
        KEEL_TRY(options_.filter, LabelFilter::parse(expressions));
        return {};
    }

    Status parse_selected_labels() {
        const auto names = take_list();
        if (names.empty()) return option_error("SELECTED_LABELS should have at least 1 parameter");
        if (names.size() > kMaxSelectedLabels) return option_error("SELECTED_LABELS takes at most 256 labels");
        options_.selected_labels.assign(names.begin(), names.end());
        return {};
    }

    Status parse_timestamps() {
        options_.timestamps.clear();
        while (const auto time = timestamp_in(args_.peek())) {
            options_.timestamps.push_back(*time);
            args_.skip(1);
        }
        if (options_.timestamps.empty()) return option_error("FILTER_BY_TS one or more arguments are missing");
        std::ranges::sort(options_.timestamps);
        return {};
    }

    Status parse_value_bounds() {
        if (args_.left() < 2) return option_error("FILTER_BY_VALUE one or more arguments are missing");
        const auto min = parse_double(args_.next<Bytes>());
        const auto max = parse_double(args_.next<Bytes>());
        if (!min) return option_error("Couldn't parse MIN");
        if (!max) return option_error("Couldn't parse MAX");
        options_.value_bounds = ValueBounds{*min, *max};
        return {};
    }

    Status parse_count() {
        const auto count = parse_integer(args_.next<Bytes>());
        if (!count) return option_error("Couldn't parse COUNT");
        if (*count <= 0) return option_error("Invalid COUNT value");
        options_.count = static_cast<std::uint64_t>(*count);
        return {};
    }

    Status parse_aggregation() {
        if (args_.left() <= grammar_.aggregator_lists) return option_error("Couldn't parse AGGREGATION");
        options_.aggregators.assign(grammar_.aggregator_lists, {});
        for (std::vector<Aggregator>& list : options_.aggregators) {
            const auto names = split_list(args_.next<Bytes>(), kMaxAggregators);
            if (!names) return option_error("AGGREGATION takes at most 16 aggregators per key");
            for (const Bytes name : *names) {
                const auto aggregator = parse_aggregator(name);
                if (!aggregator) return option_error("Unknown aggregation type");
                list.push_back(*aggregator);
            }
        }
        return take_word(duration_);
    }

    Status parse_grouping() {
        options_.group_label = args_.next<Bytes>();
        if (!args_.accept_with_value("REDUCE")) return errors::kSyntax;
        const auto reducer = parse_aggregator(args_.next<Bytes>());
        if (!reducer || reducer == Aggregator::first || reducer == Aggregator::last || reducer == Aggregator::twa)
            return option_error("Invalid reducer type");
        options_.reducer = reducer;
        return {};
    }

    [[nodiscard]] Result<Timestamp> alignment() const {
        if (align_.empty()) return 0;
        if (means_start(align_)) {
            if (from_ == "-") return option_error("start alignment can only be used with explicit start timestamp");
            return options_.from;
        }
        if (means_end(align_)) {
            if (to_ == "+") return option_error("end alignment can only be used with explicit end timestamp");
            return options_.to;
        }
        if (const auto time = timestamp_in(align_)) return *time;
        return option_error("unknown ALIGN parameter");
    }

    Status make_bucketing() {
        KEEL_TRY(const Timestamp aligned_to, alignment());
        KEEL_TRY(options_.bucketing, Bucketing::parse(duration_, aligned_to, zone_));
        // Client libraries also send `low` and `high`.
        const Bytes word = bucket_timestamp_;
        if (word == "~" || equal_nocase(word, "mid"))
            options_.bucket_timestamp = BucketTimestamp::mid;
        else if (means_end(word) || equal_nocase(word, "high"))
            options_.bucket_timestamp = BucketTimestamp::end;
        else if (!word.empty() && !means_start(word) && !equal_nocase(word, "low"))
            return option_error("unknown BUCKETTIMESTAMP parameter");
        return {};
    }

    [[nodiscard]] Status check_no_bucket_options() const {
        if (!align_.empty()) return option_error("ALIGN parameter can only be used with AGGREGATION");
        if (!zone_.empty() || !bucket_timestamp_.empty() || options_.reports_empty_buckets)
            return option_error("TIMEZONE, BUCKETTIMESTAMP and EMPTY can only be used with AGGREGATION");
        return {};
    }

    [[nodiscard]] Status check_combinations() const {
        if (grammar_.has_filter && options_.filter.matchers.empty()) return option_error("missing FILTER argument");
        if (options_.with_labels && !options_.selected_labels.empty())
            return option_error("cannot accept WITHLABELS and SELECTED_LABELS together");
        if (!options_.reducer) return {};
        if (options_.aggregators_of(0).size() > 1)
            return option_error("GROUPBY is not allowed when multiple aggregators are specified");
        if (options_.excludes_empty_series) return option_error("EXCLUDEEMPTY is not allowed with GROUPBY");
        return {};
    }

    Args& args_;
    const QueryGrammar grammar_;
    QueryOptions options_;
    // Words that are interpreted once all options are known. Empty if absent.
    Bytes from_;
    Bytes to_;
    Bytes duration_;
    Bytes align_;
    Bytes zone_;
    Bytes bucket_timestamp_;
};

}  // namespace

Result<QueryOptions> parse_query(Args& args, QueryGrammar grammar) { return QueryParser{args, grammar}.parse(); }

}  // namespace keel::timeseries
