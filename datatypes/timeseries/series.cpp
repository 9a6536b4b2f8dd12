// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/series.h"

#include <algorithm>
#include <bit>

#include "datatypes/digest/value_digest.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/timeseries/rules/links.h"
#include "datatypes/timeseries/rules/packed_state.h"
#include "protocol/base/size_class.h"
#include "protocol/base/string_memory.h"

namespace keel::timeseries {

namespace {

Steps hash_samples(const Samples& samples, HashChain& chain, Timestamp from = 0) {
    StepMeter meter;
    for (auto cursor = samples.range(from, kMaxTimestamp); const Sample* sample = cursor.next();) {
        chain.add(sample->time).add(std::bit_cast<std::uint64_t>(sample->value));
        if (meter.add(0)) co_await kEndOfStep;
    }
    chain.add(Timestamp{-1});
}

void hash_rule(const Rule& rule, HashChain& chain) {
    chain.add(rule.destination).add(aggregator_name(rule.aggregator));
    chain.add(rule.bucketing.duration_text()).add(rule.bucketing.alignment()).add(rule.bucketing.zone());
    chain.add(rule.open ? rule.open->start : -1).add(rule.settled_before).add(std::uint64_t{rule.inputs.size()});
    if (!rule.state.has_value(rule.aggregator)) return;
    for (const double number : pack_state(rule.aggregator, rule.state)) chain.add(std::bit_cast<std::uint64_t>(number));
}

// The inputs of a chained rule are short, so one part covers them.
void relocate_links(Links& links) {
    if (links.source) relocate_text(*links.source);
    relocate_vector(links.rules);
    for (Rule& rule : links.rules) {
        relocate_text(rule.destination);
        relocate_vector(rule.cache.prefixes);
        relocate_vector(rule.inputs);
        for (Samples& column : rule.inputs) column.compact(0);
    }
}

}  // namespace

Series::Series() = default;
Series::Series(Series&& other) noexcept = default;
Series::~Series() = default;

Series::Series(const Series& other)
    : options(other.options),
      samples(other.samples),
      is_trim_deferred(other.is_trim_deferred),
      key_(other.key_),
      links_(other.links() == nullptr ? nullptr : std::make_unique<Links>(*other.links())) {
    set_labels(other.labels_);
}

void Series::set_key(Bytes key) {
    if (key == key_) return;
    if (is_renamed_) links_.reset();
    key_ = std::string{key};
    is_renamed_ = links_ != nullptr;
}

void Series::follow_rename() { is_renamed_ = false; }

void Series::set_labels(Labels labels) {
    labels_ = std::move(labels);
    labels_.shrink_to_fit();
    label_bytes_ = vector_allocation_size(labels_);
    for (const Label& label : labels_) label_bytes_ += allocation_size(label.name) + allocation_size(label.value);
}

Timestamp Series::retained_from() const {
    const Sample* const newest = options.retention_ms == 0 ? nullptr : last();
    return newest == nullptr ? 0 : std::max<Timestamp>(newest->time - options.retention_ms, 0);
}

Samples::Cursor Series::range(Timestamp from, Timestamp to, Direction direction) const {
    return samples.range(std::max(from, retained_from()), to, direction);
}

std::optional<Bytes> Series::source_key() const {
    return links() == nullptr ? std::nullopt : std::optional<Bytes>{links()->source};
}

bool Series::is_standalone() const { return links() == nullptr || (!links()->source && links()->rules.empty()); }

Links& Series::edit_links() {
    if (links() == nullptr) links_ = std::make_unique<Links>();
    is_renamed_ = false;
    return *links_;
}

std::size_t Series::memory() const {
    std::size_t bytes = allocation_size(sizeof(Series)) + allocation_size(key_) + label_bytes_ + samples.memory();
    if (links_ == nullptr) return bytes;
    bytes += allocation_size(sizeof(Links)) + vector_allocation_size(links_->rules);
    if (links_->source) bytes += allocation_size(*links_->source);
    for (const Rule& rule : links_->rules) {
        bytes += allocation_size(rule.destination) + rule.cache.memory() + vector_allocation_size(rule.inputs);
        for (const Samples& column : rule.inputs) bytes += column.memory();
    }
    return bytes;
}

std::size_t Series::allocations() const {
    std::size_t chunks = samples.chunks().size();
    for (const Rule& rule : rules_of(*this))
        for (const Samples& column : rule.inputs) chunks += column.chunks().size();
    return 1 + labels_.size() + 2 * chunks;
}

Steps Series::hash_content(HashChain& chain) const {
    chain.add(options.retention_ms).add(options.ignore_time_ms).add(std::bit_cast<std::uint64_t>(options.ignore_value));
    chain.add(std::uint64_t{options.format.max_bytes}).add(std::uint64_t{options.format.is_compressed});
    chain.add(static_cast<std::uint64_t>(options.duplicate_policy)).add(std::uint64_t{labels_.size()});
    for (const Label& label : labels_) chain.add(label.name).add(label.value);
    if (const auto source = source_key()) chain.add(*source);
    const Timestamp from = is_standalone() ? retained_from() : 0;  // invariant 1
    for (Steps steps = hash_samples(samples, chain, from); steps.step();) co_await kEndOfStep;
    for (const Rule& rule : rules_of(*this)) {
        hash_rule(rule, chain);
        for (const Samples& column : rule.inputs)
            for (Steps steps = hash_samples(column, chain); steps.step();) co_await kEndOfStep;
    }
}

std::uint64_t Series::compact(std::uint64_t cursor) {
    if (cursor != 0) return samples.compact(cursor);
    relocate_text(key_);
    relocate_vector(labels_);
    for (Label& label : std::span{labels_}.first(std::min(labels_.size(), kMaxRelocatedLabels))) {
        relocate_text(label.name);
        relocate_text(label.value);
    }
    relocate_object(links_);
    if (links_ != nullptr) relocate_links(*links_);
    return samples.compact(0);
}

}  // namespace keel::timeseries
