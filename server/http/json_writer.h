// SPDX-License-Identifier: BSD-3-Clause
//
// Writes the JSON of the dashboard. Strings may contain any bytes: see append_quoted_utf8().
//
//     json.object([&] { json.key("rows").array([&] { json.value(1); json.value("two"); }); });     {"rows":[1,"two"]}
#pragma once

#include <fmt/core.h>

#include <cmath>
#include <concepts>
#include <iterator>
#include <string>
#include <utility>

#include "protocol/base/utf8.h"

namespace keel {

class JsonWriter {
  public:
    void object(const auto& write_members) { enclose('{', write_members, '}'); }
    void array(const auto& write_elements) { enclose('[', write_elements, ']'); }
    JsonWriter& key(Bytes name) {
        value(name);
        text_ += ':';
        return *this;
    }
    void member(Bytes name, const auto& content) { key(name).value(content); }

    void value(Bytes text) { append_quoted_utf8(next(), text); }
    void value(std::integral auto number) { fmt::format_to(std::back_inserter(next()), "{}", number); }  // also bool
    void value(double number) { fmt::format_to(std::back_inserter(next()), "{}", std::isfinite(number) ? number : 0); }
    void null() { next() += "null"; }

    [[nodiscard]] std::string take() { return std::move(text_); }

  private:
    std::string& next() {
        if (!text_.empty() && text_.back() != '{' && text_.back() != '[' && text_.back() != ':') text_ += ',';
        return text_;
    }
    void enclose(char open, const auto& write, char close) {
        next() += open;
        write();
        text_ += close;
    }

    std::string text_;
};

}  // namespace keel
