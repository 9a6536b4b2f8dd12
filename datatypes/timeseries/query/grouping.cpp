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
          reducer_(options_.reducer.value_or(Aggregator::sum)),
          value_(first.group),
          first_(first.id),
          is_shared_(options_.selected_labels.size(), true) {}

    [[nodiscard]] bool includes(const Match& match) const { return match.group == value_; }

    void add(const Match& match) {
        add_source(match.key);
        compare_labels(query_.view.series(match.id));
        series_.push_back(match.id);
    }

    Steps write() {
        Reply& out = query_.reply;
        begin_element(query_, options_.group_label + '=' + value_, is_resp3() ? 4 : 2);
        for (Steps labels = write_labels(); labels.step();) co_await kEndOfStep;
        if (is_resp3()) {
            begin_metadata(out, "reducers", 1);
            out.bulk(aggregator_name(reducer_));
            out.map(1);
            out.bulk("sources");
            query_.end_nested(series_.size());
        }
        std::size_t rows = 0;
        for (Steps merge = write_reduced_rows(query_, series_, query_.nested, rows); merge.step();) co_await kEndOfStep;
        query_.end_nested(rows);
    }

  private:
    [[nodiscard]] bool is_resp3() const { return query_.reply.protocol() == 3; }

    void add_source(Bytes key) {
        if (is_resp3())
            query_.nested.bulk(key);
        else if (options_.with_labels || !options_.selected_labels.empty())
            sources_.append(series_.empty() ? "" : ",").append(key);
    }

    void compare_labels(const Series& series) {
        for (std::size_t i = 0; i < is_shared_.size(); ++i) {
            const Bytes name = options_.selected_labels[i];
            if (find_label(series, name) != find_label(query_.view.series(first_), name)) is_shared_[i] = false;
            query_.spend(series.labels().size());
        }
    }

    [[nodiscard]] std::optional<Bytes> selected_value(std::size_t index) const {
        const Bytes name = options_.selected_labels[index];
        if (!is_resp3() && name == kReducerLabel) return aggregator_name(reducer_);
        if (!is_resp3() && name == kSourceLabel) return sources_;
        return is_shared_[index] ? find_label(query_.view.series(first_), name) : std::nullopt;
    }

    Steps write_labels() {
        if (options_.with_labels) {
            begin_labels(query_.reply, is_resp3() ? 1 : 3);
            write_label(query_, options_.group_label, value_);
            if (is_resp3()) co_return;
            write_label(query_, kReducerLabel, aggregator_name(reducer_));
            write_label(query_, kSourceLabel, sources_);
            co_return;
        }
        begin_labels(query_.reply, is_shared_.size());
        for (std::size_t i = 0; i < is_shared_.size(); ++i) {
            write_label(query_, options_.selected_labels[i], selected_value(i));
            if (query_.spend(0)) co_await kEndOfStep;
        }
    }

    Query& query_;
    const QueryOptions& options_;
    const Aggregator reducer_;
    const std::string value_;
    const SeriesId first_;
    std::vector<bool> is_shared_;  // per selected label: whether all series have the same value
    std::string sources_;
    std::vector<SeriesId> series_;
};

}  // namespace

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
