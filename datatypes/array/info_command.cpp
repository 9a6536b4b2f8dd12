// SPDX-License-Identifier: BSD-3-Clause
//
// ARINFO. It has Redis' fields; those about slices describe the leaves. FULL reads every leaf, and is precomputed.
#include "datatypes/array/commands.h"

namespace keel::array {

namespace {

void reply_field(Reply& reply, Bytes name, std::uint64_t value) {
    reply.bulk(name);
    reply_unsigned(reply, value);
}

void reply_average(Reply& reply, Bytes name, std::uint64_t sum, std::uint64_t count) {
    reply.bulk(name);
    reply.number(count == 0 ? 0 : static_cast<double>(sum) / static_cast<double>(count));
}

class LeafStatistics final : public Precomputation {
  public:
    static constexpr std::size_t kFields = 5;

    explicit LeafStatistics(const Array& array) : tree_(array.tree) {}

    [[nodiscard]] std::uint64_t estimated_ns() const override {
        constexpr std::uint64_t kLeafNs = 150;
        return kLeafNs * (tree_.memory() / kMaxLeafBytes);
    }
    Steps compute() override {
        StepMeter meter;
        for (const Leaf* leaf = &tree_.leaf_for(0); leaf != nullptr; leaf = tree_.leaf_after(leaf->view().first)) {
            Total& total = leaf->view().index_width == 0 ? dense_ : sparse_;
            ++total.leaves;
            total.elements += leaf->view().count;
            if (meter.add(0)) co_await kEndOfStep;
        }
    }
    void write_fields(Reply& reply) const {
        reply_field(reply, "dense-slices", dense_.leaves);
        reply_field(reply, "sparse-slices", sparse_.leaves);
        reply_average(reply, "avg-dense-size", dense_.elements, dense_.leaves);
        reply_average(reply, "avg-dense-fill", dense_.leaves, dense_.leaves);  // a dense leaf has no gaps
        reply_average(reply, "avg-sparse-size", sparse_.elements, sparse_.leaves);
    }

  private:
    struct Total {
        std::uint64_t leaves = 0;
        std::uint64_t elements = 0;
    };

    const Node& tree_;
    Total dense_;
    Total sparse_;
};

std::unique_ptr<Precomputation> plan_arinfo(Context& cx, PrecomputationInputs& inputs) {
    const Array* const array = array_in(inputs.read(cx.next_key()));
    if (array == nullptr || !cx.args.accept("FULL") || cx.args.more()) return nullptr;
    return std::make_unique<LeafStatistics>(*array);
}

// ARINFO key [FULL]
Status arinfo(Context& cx) {
    const Key key = cx.next_key();
    const bool is_full = cx.args.accept("FULL");
    KEEL_TRY(cx.args.done());
    KEEL_TRY(const Array* const array, extension::read<Array>(cx, key));
    if (array == nullptr) return errors::kNoSuchKey;

    const std::size_t leaves = array->tree.count_leaves();
    const std::pair<Bytes, std::uint64_t> fields[] = {
        {"count", array->count()},
        {"len", array->length()},
        {"next-insert-index", array->cursor > kMaxIndex ? 0 : array->cursor},
        {"slices", leaves},
        {"directory-size", leaves},
        {"super-dir-entries", 0},
        {"slice-size", kMaxLeafBytes / sizeof(Slot)},
    };
    cx.reply().map(std::size(fields) + (is_full ? LeafStatistics::kFields : 0));
    for (const auto& [name, value] : fields) reply_field(cx.reply(), name, value);
    if (!is_full) return {};
    auto statistics = take_precomputed<LeafStatistics>(cx);
    if (!statistics) {
        statistics = std::make_shared<LeafStatistics>(*array);
        statistics->compute().finish();
    }
    statistics->write_fields(cx.reply());
    return {};
}

constexpr CommandSpec kInfoSpecs[] = {
    array_command({.name = "arinfo",
                   .run = arinfo,
                   .arity = at_least(2),
                   .flags = Flag::readonly,
                   .keys = one_key(Use::read),
                   .precompute = plan_arinfo,
                   .complexity = "O(N)",
                   .summary = "Returns the size, cursor and storage statistics of an array.",
                   .syntax = "key [FULL]"}),
};

}  // namespace

constinit const std::span<const CommandSpec> kInfoCommands{kInfoSpecs};

}  // namespace keel::array
