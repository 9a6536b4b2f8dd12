// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/grouping.h"

#include "datatypes/timeseries/query/row_merge.h"
#include "datatypes/timeseries/query/selection.h"

namespace keel::timeseries {

namespace {

constexpr Bytes kReducerLabel = "__reducer__";
constexpr Bytes kSourceLabel = "__source__";

class SeriesGroup {
  public:
    SeriesGroup(Query& query, const Match& first)
        : query_(query),
          options_(query.options),
          header_(query.options, query.nested),
          value_(first.group),
          first_(first.id),
          is_shared_(options_.selected_labels.size(), true) {}

    [[nodiscard]] bool includes(const Match& match) const { return match.group == value_; }

    void add(const Match& match) {
        header_.add_source(match.key);
        compare_labels(query_.view.series(match.id));
        series_.push_back(match.id);
    }

    Steps write() {
        ++query_.length;
        KEEL_AWAIT(header_.write(
            query_.reply, value_, [this](std::size_t index) { return shared_label(index); },
            [this](std::size_t cost) { return query_.spend(cost); }));
        std::size_t rows = 0;
        for (Steps merge = write_reduced_rows(query_, series_, query_.nested, rows); merge.step();) co_await kEndOfStep;
        query_.end_nested(rows);
    }

  private:
    void compare_labels(const Series& series) {
        for (std::size_t i = 0; i < is_shared_.size(); ++i) {
            const Bytes name = options_.selected_labels[i];
            if (find_label(series, name) != find_label(query_.view.series(first_), name)) is_shared_[i] = false;
            query_.spend(series.labels().size());
        }
    }

    [[nodiscard]] std::optional<Bytes> shared_label(std::size_t index) const {
        return is_shared_[index] ? find_label(query_.view.series(first_), options_.selected_labels[index])
                                 : std::nullopt;
    }

    Query& query_;
    const QueryOptions& options_;
    GroupHeader header_;
    const std::string value_;
    const SeriesId first_;
    std::vector<bool> is_shared_;  // per selected label: whether all series have the same value
    std::vector<SeriesId> series_;
};

}  // namespace

void GroupHeader::add_source(Bytes key) {
    if (!is_resp3() && !options_.with_labels && options_.selected_labels.empty()) return;
    if (is_resp3() || options_.is_for_coordinator)
        scratch_.bulk(key);
    else
        joined_sources_.append(source_count_ == 0 ? "" : ",").append(key);
    ++source_count_;
}

Steps GroupHeader::write(Reply& out, Bytes value, SharedLabel shared_label, Spend spend) {
    if (options_.is_for_coordinator) {
        KEEL_AWAIT(write_partial(out, value, shared_label, spend));
        co_return;
    }
    spend(begin_element(out, (options_.group_label + '=').append(value), is_resp3() ? 4 : 2));
    if (options_.with_labels)
        spend(write_all_labels(out, value));
    else
        begin_labels(out, options_.selected_labels.size());
    for (std::size_t i = 0; i < options_.selected_labels.size(); ++i) {
        if (spend(write_label(out, options_.selected_labels[i], selected_value(i, shared_label)))) co_await kEndOfStep;
    }
    if (!is_resp3()) co_return;
    begin_metadata(out, "reducers", 1);
    out.bulk(reducer_name());
    out.map(1);
    out.bulk("sources");
    write_sources(out);
}

std::optional<Bytes> GroupHeader::selected_value(std::size_t index, const SharedLabel& shared_label) const {
    const Bytes name = options_.selected_labels[index];
    if (!is_resp3() && name == kReducerLabel) return reducer_name();
    if (!is_resp3() && name == kSourceLabel) return joined_sources_;
    return shared_label(index);
}

std::size_t GroupHeader::write_all_labels(Reply& out, Bytes value) const {
    begin_labels(out, is_resp3() ? 1 : 3);
    std::size_t cost = write_label(out, options_.group_label, value);
    if (is_resp3()) return cost;
    cost += write_label(out, kReducerLabel, reducer_name());
    return cost + write_label(out, kSourceLabel, joined_sources_);
}

Steps GroupHeader::write_partial(Reply& out, Bytes value, const SharedLabel& shared_label, const Spend& spend) {
    out.array(3 + options_.selected_labels.size());
    out.bulk(value);
    write_sources(out);
    spend(value.size() / kTextBytesPerCost);
    for (std::size_t i = 0; i < options_.selected_labels.size(); ++i) {
        const std::optional<Bytes> label = shared_label(i);
        label ? out.bulk(*label) : out.null();
        if (spend(kValueCost + label.value_or("").size() / kTextBytesPerCost)) co_await kEndOfStep;
    }
}

void GroupHeader::write_sources(Reply& out) {
    out.array(source_count_);
    out.output().append(std::move(scratch_.output()));
}

Steps write_groups(Query& query) {
    Matches matches;
    for (Steps search = select_series(query, Unreadable::fails, matches); search.step();) co_await kEndOfStep;
    while (!matches.empty()) {
        SeriesGroup group{query, *matches.begin()};
        for (; !matches.empty() && group.includes(*matches.begin()); matches.erase(matches.begin())) {
            group.add(*matches.begin());
            if (query.spend(kSeriesCost)) co_await kEndOfStep;
        }
        for (Steps output = group.write(); output.step();) co_await kEndOfStep;
    }
}

}  // namespace keel::timeseries
