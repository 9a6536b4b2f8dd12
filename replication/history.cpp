// SPDX-License-Identifier: BSD-3-Clause
#include "replication/history.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace keel::repl {

namespace {

constexpr std::size_t kIdDigits = 40;

}  // namespace

Bytes take_word(Bytes& text, char end) {
    const std::size_t size = std::min(text.find(end), text.size());
    const Bytes word = text.substr(0, size);
    text.remove_prefix(std::min(size + 1, text.size()));
    return word;
}

bool read_hex(Bytes text, std::uint64_t& value) {
    const auto [end, wrong] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
    return wrong == std::errc{} && end == text.data() + text.size();
}

bool is_id(Bytes text) {
    return text.size() == kIdDigits && std::all_of(text.begin(), text.end(), [](char c) {
               return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
           });
}

void History::begin(std::string id, std::uint64_t offset, std::uint64_t epoch) {
    parts_.clear();
    parts_.push_back({std::move(id), offset, epoch});
    offset_ = offset;
}

void History::branch(std::string id, std::uint64_t epoch) {
    if (id == parts_.back().id) return;
    if (parts_.size() == kMaxParts) parts_.erase(parts_.begin());
    parts_.push_back({std::move(id), offset_, epoch});
}

void History::note_part(const std::string& id, std::uint64_t epoch, std::uint64_t first) {
    const std::uint64_t least = parts_.size() < 2 ? 0 : parts_[parts_.size() - 2].first;
    parts_.back().epoch = epoch;
    if (first < least || first > offset_) return;
    if (id != parts_.back().id) {
        parts_.back().first = offset_;
        parts_.insert(parts_.end() - 1, Part{id, first, epoch});
        if (parts_.size() > kMaxParts) parts_.erase(parts_.begin());
    } else {
        parts_.back().first = first;
    }
}

std::optional<std::uint64_t> History::end_of(const std::string& id) const {
    std::uint64_t end = offset_;
    for (auto part = parts_.rbegin(); part != parts_.rend(); ++part) {
        if (part->id == id) return end;
        end = part->first;
    }
    return std::nullopt;
}

std::optional<std::uint64_t> History::end_of_epoch(std::uint64_t epoch) const {
    std::uint64_t end = offset_;
    for (auto part = parts_.rbegin(); part != parts_.rend(); ++part) {
        if (part->epoch == epoch) return end;
        end = part->first;
    }
    return std::nullopt;
}

bool History::contains(const Position& position) const {
    const auto end = end_of(position.id);
    return end && position.offset <= *end;
}

std::uint64_t History::common_offset(const History& other) const {
    std::uint64_t common = 0;
    for (const Part& part : parts_)
        common = std::max(common, std::min(end_of(part.id).value_or(0), other.end_of(part.id).value_or(0)));
    return common;
}

std::string History::text() const {
    std::string out;
    for (const Part& part : parts_)
        out += fmt::format("{}{},{:x},{:x}", out.empty() ? "" : ";", part.id, part.first, part.epoch);
    return out;
}

std::string History::ids() const {
    std::string out;
    for (auto part = parts_.rbegin(); part != parts_.rend(); ++part) (out += out.empty() ? "" : ",") += part->id;
    return out;
}

std::optional<History> History::parse(Bytes text, std::uint64_t offset) {
    std::vector<Part> parts;
    while (!text.empty()) {
        Bytes one = take_word(text, ';');
        Part part;
        part.id = take_word(one, ',');
        const bool good = is_id(part.id) && read_hex(take_word(one, ','), part.first) && read_hex(one, part.epoch);
        const std::uint64_t least = parts.empty() ? 0 : parts.back().first;
        if (!good || part.first < least || part.first > offset || parts.size() == kMaxParts) return std::nullopt;
        parts.push_back(std::move(part));
    }
    if (parts.empty()) return std::nullopt;
    History history{parts.back().id};
    history.parts_ = std::move(parts);
    history.offset_ = offset;
    return history;
}

std::string modified_text(const History& history) {
    return fmt::format("modified:{:x}:{}", history.offset(), history.text());
}

std::optional<Place> parse_modified(Bytes text, std::uint64_t later_bytes, int db) {
    std::uint64_t offset = 0;
    if (take_word(text, ':') != "modified" || !read_hex(take_word(text, ':'), offset)) return std::nullopt;
    auto history = History::parse(text, offset + later_bytes);
    if (!history) return std::nullopt;
    return Place{*std::move(history), db, true};
}

}  // namespace keel::repl
