// SPDX-License-Identifier: BSD-3-Clause
//
// Text in INFO's form: sections with a heading, a field a line, each line ended by CR LF, a blank line between
// sections.
//
//     # Clients
//     connected_clients:1
//     maxclients:10000
#pragma once

#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/single_line.h"
#include "server/metrics/metric_sink.h"

namespace keel {

class InfoText final : public MetricSink {
  public:
    explicit InfoText(bool wants_aliases = true) : MetricSink(true), wants_aliases_(wants_aliases) {}

    [[nodiscard]] bool wants_aliases() const override { return wants_aliases_; }

    void heading(Bytes title) {
        if (!text_.empty()) text_ += "\r\n";
        append("# ", title);
    }

    [[nodiscard]] const std::string& text() const { return text_; }

  private:
    void add_line(Bytes name, Bytes value) override { append(name, ":", value); }
    void append(const auto&... parts) {
        (append_single_line(text_, parts), ...);
        text_ += "\r\n";
    }

    bool wants_aliases_;
    std::string text_;
};

// Text of others as one line: what would end it, or disturb a terminal, becomes '?'.
[[nodiscard]] inline std::string one_line(Bytes text) {
    std::string out{text};
    for (char& c : out) c = static_cast<unsigned char>(c) < ' ' || c == '\x7f' ? '?' : c;
    return out;
}

// Per cent or ratio of two counts; 0 when there is no whole.
[[nodiscard]] inline double share(double part, double whole) { return whole == 0 ? 0 : part / whole; }

}  // namespace keel
