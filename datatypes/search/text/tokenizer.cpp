// SPDX-License-Identifier: BSD-3-Clause
//
// One pass over a word collects the classes of its bytes. A lowercase ASCII word is not copied.
#include "datatypes/search/text/tokenizer.h"

#include <utf8proc.h>

#include <array>
#include <cstdint>

namespace keel::search {
namespace {

// Separators have no class.
constexpr std::uint8_t kFoldedByte = 1;
constexpr std::uint8_t kUppercaseByte = 2;
constexpr std::uint8_t kNonAsciiByte = 4;

constexpr auto kByteClasses = [] {
    std::array<std::uint8_t, 256> classes{};
    for (std::size_t c = 0; c < classes.size(); ++c) {
        if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_') classes[c] = kFoldedByte;
        if (c >= 'A' && c <= 'Z') classes[c] = kUppercaseByte;
        if (c >= 0x80) classes[c] = kNonAsciiByte;
    }
    return classes;
}();

unsigned class_of(char byte) { return kByteClasses[static_cast<unsigned char>(byte)]; }

// Appends the first character of `text` in lower case. Returns its size in `text`.
std::size_t append_folded(std::string& out, Bytes text) {
    utf8proc_int32_t code = 0;
    const auto* bytes = reinterpret_cast<const utf8proc_uint8_t*>(text.data());
    const auto size = class_of(text[0]) == kNonAsciiByte ? utf8proc_iterate(bytes, std::ssize(text), &code) : 0;
    if (size <= 0) {
        out += to_lower(text[0]);
        return 1;
    }
    std::array<utf8proc_uint8_t, 4> encoded{};
    const auto encoded_size = utf8proc_encode_char(utf8proc_tolower(code), encoded.data());
    out.append(reinterpret_cast<const char*>(encoded.data()), static_cast<std::size_t>(encoded_size));
    return static_cast<std::size_t>(size);
}

Bytes folded_copy(Bytes text, unsigned classes, std::string& out) {
    if ((classes & kNonAsciiByte) == 0) {
        out.assign(text);
        for (char& c : out) c = to_lower(c);
        return out;
    }
    out.clear();
    while (!text.empty()) text.remove_prefix(append_folded(out, text));
    return out;
}

}  // namespace

bool is_word_byte(char byte) { return class_of(byte) != 0; }

void remove_escapes(std::string& text) {
    std::size_t size = text.find('\\');
    if (size == std::string::npos) return;
    for (std::size_t i = size; i < text.size(); ++i) {
        if (text[i] == '\\' && ++i == text.size()) break;
        text[size++] = text[i];
    }
    text.resize(size);
}

Bytes fold_case(Bytes text, std::string& scratch) {
    unsigned classes = 0;
    for (const char c : text) classes |= class_of(c);
    return classes <= kFoldedByte ? text : folded_copy(text, classes, scratch);
}

bool Tokenizer::next() {
    const Bytes text = text_;
    std::size_t at = end_;
    while (at < text.size() && !is_word_byte(text[at]) && text[at] != '\\') ++at;
    start_ = at;
    unsigned classes = 0;
    for (; at < text.size() && is_word_byte(text[at]); ++at) classes |= class_of(text[at]);
    end_ = at;
    word_ = {text.data() + start_, at - start_};
    if (at < text.size() && text[at] == '\\')
        read_escaped_word();
    else if (classes > kFoldedByte)
        word_ = folded_copy(word_, classes, folded_);
    return !word_.empty();
}

void Tokenizer::read_escaped_word() {
    for (; end_ < text_.size(); ++end_) {
        if (text_[end_] == '\\' && end_ + 1 < text_.size())
            ++end_;
        else if (!is_word_byte(text_[end_]))
            break;
    }
    unescaped_.assign(source());
    remove_escapes(unescaped_);
    word_ = fold_case(unescaped_, folded_);
}

}  // namespace keel::search
