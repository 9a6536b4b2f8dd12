// SPDX-License-Identifier: BSD-3-Clause
//
// Where the sections of INFO report their metrics. InfoText turns them into INFO's text, and MetricSamples keeps them
// for Prometheus.
//
// Most metrics are one INFO field and one Prometheus sample. Where INFO packs several numbers into a line, such as
// `db0:keys=1,expires=0`, the section reports that line() and a labelled sample() for each number.
#pragma once

#include <fmt/core.h>

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <span>

#include "protocol/base/bytes.h"
#include "protocol/base/number.h"
#include "server/metrics/catalog.h"

namespace keel {

struct Label {
    Bytes name;
    Bytes value;
};
using Labels = std::initializer_list<Label>;

class MetricSink {
  public:
    // ---- INFO and Prometheus. INFO omits the labels.

    void field(MetricId id, std::integral auto value, Labels labels = {}) {
        line(id->field, "{}", value);
        sample(id, labels, value);
    }
    void field(MetricId id, Bytes text) {
        line(id->field, "{}", text);
        if (id->kind == MetricKind::state) sample(id, {{"state", text}}, 1);
    }
    // A word in INFO, and 1 or 0 in Prometheus.
    void status(MetricId id, bool is_good, Bytes good = "ok", Bytes bad = "err", Labels labels = {}) {
        line(id->field, "{}", is_good ? good : bad);
        sample(id, labels, is_good ? 1 : 0);
    }
    void decimal(MetricId id, double value, int digits) {
        line(id->field, "{:.{}f}", value, digits);
        sample(id, {}, value);
    }
    void percent(MetricId id, double value) {
        line(id->field, "{:.2f}%", value);
        sample(id, {}, value);
    }
    // INFO also gets "<field>_human:1.50M".
    void size(MetricId id, std::uint64_t bytes) {
        field(id, bytes);
        if (wants_lines_) add_line(fmt::format("{}_human", id->field), human_bytes(bytes));
    }

    // ---- INFO only

    [[nodiscard]] bool wants_lines() const { return wants_lines_; }
    // Whether a line may repeat a number under Valkey's name for it.
    [[nodiscard]] virtual bool wants_aliases() const { return true; }
    template <typename... Values>
    void line(Bytes name, fmt::format_string<const Values&...> format, const Values&... values) {
        if (wants_lines_) add_line(name, fmt::vformat(format, fmt::make_format_args(values...)));
    }

    // ---- Prometheus only

    void sample(MetricId id, Labels labels, auto value) {
        if (!wants_lines_ && !id->name.empty()) add_sample(id, labels, static_cast<double>(value));
    }
    // The execution times of a command, as the steps of a LatencyHistogram. It yields a histogram and a summary.
    virtual void latencies(Bytes /*command*/, std::span<const std::uint64_t> /*steps*/, std::uint64_t /*total_ns*/) {}
    // Likewise, the waits of requests for one reason. It yields a histogram.
    virtual void waits(Bytes /*reason*/, std::span<const std::uint64_t> /*steps*/, std::uint64_t /*total_ns*/) {}

  protected:
    explicit MetricSink(bool wants_lines) : wants_lines_(wants_lines) {}
    ~MetricSink() = default;

  private:
    virtual void add_line(Bytes /*name*/, Bytes /*value*/) {}
    virtual void add_sample(MetricId /*id*/, Labels /*labels*/, double /*value*/) {}

    bool wants_lines_;
};

}  // namespace keel
