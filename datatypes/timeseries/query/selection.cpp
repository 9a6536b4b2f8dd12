// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/selection.h"

namespace keel::timeseries {

namespace {

constexpr ErrorText kUnreadableMatch{
    "NOPERM TSDB: current user doesn't have read permission to one or more keys that match the specified filter"};

// A position in the postings of one expression, or of the whole index. It stays valid while the index changes.
class PostingCursor {
  public:
    explicit PostingCursor(const LabelMatcher* matcher) : matcher_(matcher) { start_value(); }

    [[nodiscard]] const LabelMatcher* matcher() const { return matcher_; }
    [[nodiscard]] bool at_end() const { return value_ == (matcher_ == nullptr ? 1 : matcher_->values.size()); }

    // Visits postings until `visit` returns false or the current value has no more.
    void advance(const LabelIndex::Postings& postings, absl::FunctionRef<bool(const Series&)> visit) {
        for (auto at = postings.upper_bound(visited_); at != postings.end(); ++at) {
            if (matcher_ != nullptr && at->first != visited_.first) break;
            visited_ = *at;
            if (!visit(*at->second)) return;
        }
        ++value_;
        start_value();
    }

  private:
    void start_value() {
        if (matcher_ != nullptr && !at_end())
            visited_ = {label_hash(matcher_->name, matcher_->values[value_]), nullptr};
    }

    const LabelMatcher* matcher_;
    std::size_t value_ = 0;
    LabelIndex::Posting visited_{};
};

// The index keeps no counts. So the cursors of all expressions advance in turn, and the first to end is chosen.
Steps find_most_selective(Query& query, const LabelMatcher*& chosen) {
    constexpr std::size_t kPostingsPerTurn = 32;
    std::vector<PostingCursor> cursors;
    for (const LabelMatcher& matcher : query.options.filter.matchers) {
        if (matcher.is_indexed()) cursors.emplace_back(&matcher);
    }
    for (std::size_t turn = 0; !cursors.empty(); ++turn) {
        PostingCursor& cursor = cursors[turn % cursors.size()];
        chosen = cursor.matcher();
        if (cursors.size() == 1) break;
        std::size_t visited = 0;
        cursor.advance(query.view.postings(), [&visited](const Series&) { return ++visited < kPostingsPerTurn; });
        if (cursor.at_end()) break;
        if (query.spend(kSeriesCost)) co_await kEndOfStep;
    }
}

void add_match(Query& query, Unreadable unreadable, SeriesId id, Matches& matches) {
    const Series& series = query.view.series(id);
    if (!is_selected(query.options.selected_keys, series.key())) return;
    if (unreadable == Unreadable::is_skipped && !query.access.allows(series.key(), Use::read)) return;
    Status permitted = query.access.require(series.key(), Use::read, kUnreadableMatch);
    if (permitted) permitted = query.require_sources_of(series);
    if (!permitted) return query.fail(std::move(permitted).error());
    const auto group = query.options.reducer ? find_label(series, query.options.group_label) : Bytes{};
    if (!group) return;
    matches.insert({std::string{*group}, std::string{series.key()}, id});
    query.spend(kSeriesCost + (group->size() + series.key().size()) / kTextBytesPerCost);
}

}  // namespace

Steps select_series(Query& query, Unreadable unreadable, Matches& matches) {
    const LabelMatcher* matcher = nullptr;
    for (Steps search = find_most_selective(query, matcher); search.step();) co_await kEndOfStep;
    for (PostingCursor cursor{matcher}; !cursor.at_end();) {
        cursor.advance(query.view.postings(), [&](const Series& series) {
            if (query.view.selects(series)) add_match(query, unreadable, &series, matches);
            return !query.spend(kValueCost + series.labels().size() * query.options.filter.matchers.size());
        });
        if (query.spend(kSeriesCost)) co_await kEndOfStep;
    }
    // The set ignores those that the cursor found before they changed.
    for (std::size_t i = 0; i < query.view.changed_matches().size(); ++i) {
        add_match(query, unreadable, query.view.changed_matches()[i], matches);
        if (query.spend(kValueCost)) co_await kEndOfStep;
    }
}

void begin_labels(Reply& out, std::size_t count) { out.protocol() == 3 ? out.map(count) : out.array(count); }

std::size_t write_label(Reply& out, Bytes name, std::optional<Bytes> value) {
    if (out.protocol() == 2) out.array(2);
    out.bulk(name);
    value ? out.bulk(*value) : out.null();
    return kValueCost + (name.size() + value.value_or("").size()) / kTextBytesPerCost;
}

void write_label(Query& query, Bytes name, std::optional<Bytes> value) {
    query.spend(write_label(query.reply, name, value));
}

std::size_t begin_element(Reply& out, Bytes name, std::size_t fields) {
    if (out.protocol() == 2) out.array(1 + fields);
    out.bulk(name);
    if (out.protocol() == 3) out.array(fields);
    return name.size() / kTextBytesPerCost;
}

void begin_element(Query& query, Bytes name, std::size_t fields) {
    ++query.length;
    query.spend(begin_element(query.reply, name, fields));
}

void begin_metadata(Reply& out, Bytes name, std::size_t count) {
    out.map(1);
    out.bulk(name);
    out.array(count);
}

}  // namespace keel::timeseries
