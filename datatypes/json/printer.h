// SPDX-License-Identifier: BSD-3-Clause
//
// Writes JSON text, with the number formats and escapes of Redis. Parsing the text gives the same value again.
#pragma once

#include <fmt/format.h>

#include <limits>
#include <string>

#include "datatypes/core/steps.h"
#include "datatypes/json/node.h"

namespace keel::json {

// The options of JSON.GET.
struct Layout {
    Bytes indent;
    Bytes newline;
    Bytes space;
};

class Printer {
  public:
    // Output stops soon after it exceeds `max_bytes`: see overflowed().
    explicit Printer(const Layout& layout = {}, std::size_t max_bytes = std::numeric_limits<std::size_t>::max())
        : layout_(layout), max_bytes_(max_bytes) {}

    void value(Node node);
    // The same, but a step ends whenever kStepBytes of text are pending. The caller must then consume() them.
    Steps value_in_steps(Node node);
    static constexpr std::size_t kStepBytes = 8192;
    // A text is in memory so many times: its buffer is copied as it grows, and the reply is another copy.
    static constexpr std::size_t kCopies = 3;

    // For a container that is not a Node. Call element() or member() before each of its values.
    void open(Kind kind);
    void element();
    void member(Bytes name);
    void close(Kind kind);

    [[nodiscard]] Bytes text() const { return {out_.data(), out_.size()}; }
    [[nodiscard]] bool overflowed() const { return out_.size() > max_bytes_; }
    // Removes the start of text().
    void consume(std::size_t bytes);

  private:
    [[nodiscard]] bool is_compact() const {
        return layout_.indent.empty() && layout_.newline.empty() && layout_.space.empty();
    }
    char* reserve(std::size_t encoded_bytes);
    void commit(const char* end);
    void put(Bytes bytes);
    void line_break();
    void colon();
    void escaped(Bytes text);
    void quoted(Bytes text);
    Steps quoted_in_steps(Bytes text);
    Steps children_in_steps(Node node);
    bool compact_page(Node container, ChildIterator& child);
    void container(Node node);

    static constexpr std::size_t kInlineBytes = 2048;  // a document of 300 bytes needs no allocation

    Layout layout_;
    std::size_t max_bytes_;
    std::size_t depth_ = 0;
    bool is_empty_ = false;  // the innermost open container has no child yet
    fmt::basic_memory_buffer<char, kInlineBytes> out_;
};

[[nodiscard]] std::string to_text(Node node);

}  // namespace keel::json
