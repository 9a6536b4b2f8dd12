// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/printer.h"

#include <utility>

#include "datatypes/json/compact_text.h"
#include "datatypes/json/paged_container.h"

namespace keel::json {

void Printer::value(Node node) {
    if (overflowed()) return;
    const bool is_external = encoding::is_external(node.address());
    if (node.is_container() && (is_external || !is_compact())) return container(node);
    if (is_external) return quoted(node.string());
    commit(write_compact(reserve(node.encoded().size()), node));
}

Steps Printer::value_in_steps(Node node) {
    if (node.paged() != nullptr) return children_in_steps(node);
    if (encoding::is_external(node.address())) return quoted_in_steps(node.string());
    value(node);
    return {};
}

void Printer::open(Kind kind) {
    out_.push_back(kind == Kind::array ? '[' : '{');
    ++depth_;
    is_empty_ = true;
}

void Printer::element() {
    if (!std::exchange(is_empty_, false)) out_.push_back(',');
    line_break();
}

void Printer::member(Bytes name) {
    element();
    quoted(name);
    colon();
}

void Printer::close(Kind kind) {
    --depth_;
    if (!std::exchange(is_empty_, false)) line_break();
    out_.push_back(kind == Kind::array ? ']' : '}');
}

void Printer::consume(std::size_t bytes) {
    std::memmove(out_.data(), out_.data() + bytes, out_.size() - bytes);
    out_.resize(out_.size() - bytes);
}

// Space for the text of this many encoded bytes.
char* Printer::reserve(std::size_t encoded_bytes) {
    out_.reserve(out_.size() + max_text_bytes(encoded_bytes));
    return out_.end();
}

void Printer::commit(const char* end) { out_.resize(static_cast<std::size_t>(end - out_.data())); }

void Printer::put(Bytes bytes) {
    const std::size_t offset = out_.size();
    out_.resize(offset + bytes.size());
    copy_short(out_.data() + offset, bytes);
}

void Printer::line_break() {
    if (!layout_.newline.empty() && !overflowed()) put(layout_.newline);
    if (layout_.indent.empty()) return;
    for (std::size_t level = 0; level < depth_ && !overflowed(); ++level) put(layout_.indent);
}

void Printer::colon() {
    out_.push_back(':');
    if (!layout_.space.empty() && !overflowed()) put(layout_.space);
}

void Printer::escaped(Bytes text) {
    for (std::size_t offset = 0; offset < text.size() && !overflowed(); offset += kStepBytes) {
        const Bytes part = text.substr(offset, kStepBytes);
        commit(write_escaped(reserve(part.size()), part));
    }
}

void Printer::quoted(Bytes text) {
    out_.push_back('"');
    escaped(text.substr(0, max_bytes_));  // with its quotes, a text that is cut overflows
    out_.push_back('"');
}

Steps Printer::quoted_in_steps(Bytes text) {
    out_.push_back('"');
    for (std::size_t offset = 0; offset < text.size(); offset += kStepBytes) {
        escaped(text.substr(offset, kStepBytes));
        if (out_.size() >= kStepBytes) co_await kEndOfStep;
    }
    out_.push_back('"');
}

// If `child` is the first of a page, prints that page up to its first external value, and advances `child`. Returns
// false if it has printed nothing.
bool Printer::compact_page(Node container, ChildIterator& child) {
    if (!is_compact() || container.paged() == nullptr) return false;
    const PageView page = container.paged()->page_of(child->index);
    if (page.first != child->index) return false;
    char* out = reserve(page.entries.bytes.size());
    if (!is_empty_) *out++ = ',';
    const WrittenEntries written = write_compact_entries(out, container.kind(), page.entries);
    if (written.count == 0) return false;
    commit(written.end - 1);
    is_empty_ = false;
    child = {container, page.first + written.count};
    return true;
}

Steps Printer::children_in_steps(Node node) {
    open(node.kind());
    for (ChildIterator child = node.begin(); child != Node::end();) {
        if (out_.size() >= kStepBytes) co_await kEndOfStep;
        if (compact_page(node, child)) continue;
        if (node.kind() == Kind::array) {
            element();
        } else if (child->name.size() <= kStepBytes) {
            member(child->name);
        } else {
            element();
            for (Steps name = quoted_in_steps(child->name); name.step();) co_await kEndOfStep;
            colon();
        }
        for (Steps inner = value_in_steps(child->value); inner.step();) co_await kEndOfStep;
        ++child;
    }
    close(node.kind());
}

void Printer::container(Node node) {
    open(node.kind());
    for (ChildIterator child = node.begin(); child != Node::end() && !overflowed();) {
        if (compact_page(node, child)) continue;
        if (node.kind() == Kind::array) {
            element();
        } else {
            member(child->name);
        }
        value(child->value);
        ++child;
    }
    close(node.kind());
}

std::string to_text(Node node) {
    Printer printer;
    printer.value(node);
    return std::string{printer.text()};
}

}  // namespace keel::json
