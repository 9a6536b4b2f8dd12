// SPDX-License-Identifier: BSD-3-Clause
//
// Text in INFO's form: sections with a heading, a field a line, each line ended by CR LF, a blank line between
// sections.
//
//     # Clients
//     connected_clients:1
//     maxclients:10000
#pragma once

#include <fmt/core.h>

#include <concepts>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/number.h"
#include "protocol/base/single_line.h"

namespace keel {

class InfoText {
  public:
    void heading(Bytes title) {
        if (!text_.empty()) text_ += "\r\n";
        line("# ", title);
    }
    void field(Bytes name, Bytes value) { line(name, ":", value); }
    void field(Bytes name, const char* value) { line(name, ":", Bytes{value}); }
    void field(Bytes name, std::integral auto value) { line(name, ":", fmt::format("{}", value)); }
    // With a fixed number of digits behind the point.
    void decimal(Bytes name, double value, int digits) { line(name, ":", fmt::format("{:.{}f}", value, digits)); }
    void percent(Bytes name, double value) { line(name, ":", fmt::format("{:.2f}%", value)); }
    // "<name>:<bytes>" and "<name>_human:1.50M"
    void size(Bytes name, std::uint64_t bytes) {
        field(name, bytes);
        line(name, "_human:", human_bytes(bytes));
    }

    [[nodiscard]] const std::string& text() const { return text_; }

  private:
    void line(const auto&... parts) {
        (append_single_line(text_, parts), ...);
        text_ += "\r\n";
    }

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
