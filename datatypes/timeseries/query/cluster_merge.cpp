// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/cluster_merge.h"

#include <algorithm>
#include <utility>

#include "datatypes/timeseries/query/grouping.h"
#include "datatypes/timeseries/query/partial_row.h"

namespace keel::timeseries {

namespace {

// The value can have millions of samples.
Steps forward_value(Coordinator& coordinator, ReplyCursor& in, StepMeter& meter) {
    constexpr std::size_t kPartBytes = 8192;
    for (ReplyFramer framer; !framer.is_complete();) {
        const std::size_t size = framer.feed(in.rest().substr(0, kPartBytes));
        if (size == 0) co_await coordinator.fail(kInvalidShardReply);
        coordinator.reply().raw(in.rest().substr(0, size));
        in = ReplyCursor{in.rest().substr(size)};
        if (meter.add(2 * size)) co_await kEndOfStep;
    }
}

// A position in the partial groups of one shard.
class ShardGroups {
  public:
    explicit ShardGroups(Bytes reply) : in(reply), groups_left_(in.aggregate()) { next_group(); }

    void next_group() {
        group.reset();
        if (groups_left_ == 0 || in.has_failed()) return;
        --groups_left_;
        in.aggregate();
        group = in.text();
    }
    // Of the sources, or the rows.
    void begin_list() {
        items_left_ = in.aggregate();
        next_item();
    }
    void next_item() {
        has_item = items_left_ != 0 && !in.has_failed();
        if (!has_item) return;
        --items_left_;
        item = in.text();
    }
    [[nodiscard]] PartialRow row() {
        if (const auto parsed = PartialRow::from_bytes(item)) return *parsed;
        in.fail();
        return {0, {}, Aggregator::sum};
    }

    ReplyCursor in;
    std::optional<Bytes> group;
    Bytes item;
    bool has_item = false;

  private:
    std::size_t groups_left_;
    std::size_t items_left_ = 0;
};

class GroupMerge {
  public:
    GroupMerge(Coordinator& coordinator, const QueryOptions& options, const ShardReplies& replies)
        : coordinator_(coordinator),
          out_(coordinator.reply()),
          options_(options),
          reducer_(options.reducer.value_or(Aggregator::sum)) {
        for (const ShardReply& one : replies) shards_.emplace_back(one.bytes);
    }

    Steps write() {
        std::size_t count = 0;
        for (; select_next_group(); ++count) {
            KEEL_AWAIT(write_header());
            KEEL_AWAIT(write_rows());
            for (ShardGroups* const shard : current_) shard->next_group();
            if (spend(kSeriesCost + shards_.size())) co_await kEndOfStep;
        }
        if (std::ranges::any_of(shards_, &ReplyCursor::has_failed, &ShardGroups::in))
            co_await coordinator_.fail(kInvalidShardReply);
        scratch_buffer_.append(std::move(out_.output()));
        out_.protocol() == 3 ? out_.map(count) : out_.array(count);
        out_.output().append(std::move(scratch_.output()));
    }

  private:
    bool spend(std::size_t cost) { return meter_.add(cost * kTextBytesPerCost); }

    bool select_next_group() {
        current_.clear();
        for (ShardGroups& shard : shards_) {
            if (!shard.group) continue;
            if (!current_.empty() && shard.group < current_.front()->group) current_.clear();
            if (current_.empty() || shard.group == current_.front()->group) current_.push_back(&shard);
        }
        return !current_.empty();
    }

    // Null at the end of all lists.
    template <typename Order>
    [[nodiscard]] ShardGroups* first_by(Order order) const {
        ShardGroups* first = nullptr;
        for (ShardGroups* const shard : current_) {
            if (shard->has_item && (first == nullptr || order(*shard) < order(*first))) first = shard;
        }
        return first;
    }

    Steps write_header() {
        GroupHeader header{options_, scratch_};
        for (ShardGroups* const shard : current_) shard->begin_list();
        while (ShardGroups* const first = first_by([](const ShardGroups& shard) { return shard.item; })) {
            header.add_source(first->item);
            if (spend(current_.size() + first->item.size() / kTextBytesPerCost)) co_await kEndOfStep;
            first->next_item();
        }
        std::vector<std::optional<Bytes>> labels(options_.selected_labels.size());
        for (std::optional<Bytes>& label : labels) {
            label = read_shared_label();
            if (spend(current_.size())) co_await kEndOfStep;
        }
        KEEL_AWAIT(header.write(
            out_, current_.front()->group.value_or(""), [&labels](std::size_t index) { return labels[index]; },
            [this](std::size_t cost) { return spend(cost); }));
    }

    std::optional<Bytes> read_shared_label() {
        std::optional<Bytes> shared;
        for (ShardGroups* const shard : current_) {
            const auto value = shard->in.accept_null() ? std::nullopt : std::optional{shard->in.text()};
            shared = shard == current_.front() || value == shared ? value : std::nullopt;
        }
        return shared;
    }

    Steps write_rows() {
        const auto order = [this](ShardGroups& shard) {
            return options_.is_forward() ? shard.row().time : ~shard.row().time;
        };
        std::size_t count = 0;
        for (ShardGroups* const shard : current_) shard->begin_list();
        while (ShardGroups* const first = first_by(order)) {
            const Sample row = take_row(first->row().time);
            if (count < options_.count) {
                write_sample(scratch_, &row);
                ++count;
            }
            if (spend(current_.size())) co_await kEndOfStep;
        }
        out_.array(count);
        out_.output().append(std::move(scratch_.output()));
    }

    Sample take_row(Timestamp time) {
        Summary summary;
        for (ShardGroups* const shard : current_) {
            if (!shard->has_item || shard->row().time != time) continue;
            summary.merge(shard->row().summary(reducer_));
            shard->next_item();
        }
        return {time, reduced_value(summary, reducer_)};
    }

    Coordinator& coordinator_;
    Reply& out_;
    const QueryOptions& options_;
    const Aggregator reducer_;
    std::vector<ShardGroups> shards_;
    std::vector<ShardGroups*> current_;  // those that have the group
    OutputBuffer scratch_buffer_;
    Reply scratch_{scratch_buffer_, out_.protocol()};
    StepMeter meter_;
};

}  // namespace

Steps merge_names(Coordinator& coordinator) {
    ShardReplies replies;
    KEEL_AWAIT(coordinator.ask({}, replies));
    OutputBuffer buffer;
    Reply names{buffer};
    std::size_t count = 0;
    std::optional<Bytes> last;
    StepMeter meter;
    SortedMerge merge{replies};
    while (ReplyCursor* const in = merge.next()) {
        const Bytes name = in->text();
        if (meter.add(name.size())) co_await kEndOfStep;
        if (std::exchange(last, name) == name) continue;
        names.bulk(name);
        ++count;
    }
    if (!merge.status()) co_await coordinator.fail(merge.status().error());
    coordinator.reply().set(count);
    coordinator.reply().output().append(std::move(buffer));
}

Steps merge_series(Coordinator& coordinator) {
    ShardReplies replies;
    KEEL_AWAIT(coordinator.ask({}, replies));
    SortedMerge merge{replies};
    Reply& out = coordinator.reply();
    out.protocol() == 3 ? out.map(merge.size()) : out.array(merge.size());
    StepMeter meter;
    while (ReplyCursor* const in = merge.next()) {
        if (out.protocol() == 3) KEEL_AWAIT(forward_value(coordinator, *in, meter));  // the key
        KEEL_AWAIT(forward_value(coordinator, *in, meter));
    }
    if (!merge.status()) coordinator.fail(merge.status().error());
}

Steps merge_groups(Coordinator& coordinator, const QueryOptions& options) {
    ShardReplies replies;
    KEEL_AWAIT(coordinator.ask({}, replies));
    GroupMerge merge{coordinator, options, replies};
    KEEL_AWAIT(merge.write());
}

}  // namespace keel::timeseries
