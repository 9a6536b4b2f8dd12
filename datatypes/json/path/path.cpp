// SPDX-License-Identifier: BSD-3-Clause
//
// The fast route for simple paths. It reports no errors: the compiler gets every text that is not recognized here.
#include "datatypes/json/path/path.h"

#include "datatypes/json/path/functions.h"
#include "datatypes/json/path/program.h"
#include "datatypes/json/path/scanner.h"

namespace keel::json {
namespace {

// Returned instead of the end of a step.
constexpr std::size_t kNotSimple = Bytes::npos;
constexpr std::size_t kMaxSimpleIndexDigits = 9;

constexpr ErrorText kProjectionNotAllowed{"ERR this command does not accept a JSONPath projection"};

}  // namespace

Result<Path> Path::parse(Bytes text, Limits limits) {
    Path path{text, limits};
    if (path.parse_simple()) return path;
    KEEL_TRY(jsonpath::Program program, jsonpath::compile(text, limits));
    path.step_count_ = 0;
    path.is_legacy_ = program.is_legacy;
    path.is_projection_ = !program.top().is_query();
    if (path.is_projection_ || !program.top().segments.empty()) {
        path.program_ = std::make_shared<jsonpath::Program>(std::move(program));
    }
    return path;
}

bool Path::parse_simple() {
    if (text_.empty() || text_.size() > jsonpath::kMaxPathBytes) return false;
    const char first = text_.front();
    if (first == '-' || first == '+') return false;
    is_legacy_ = first != '$';
    if (text_ == ".") return true;
    std::size_t at = is_legacy_ ? 0 : 1;
    if (is_legacy_ && first != '.' && first != '[') at = parse_simple_name(0);
    while (at < text_.size() && step_count_ < kMaxSimpleSteps) {
        if (text_[at] != '.' && text_[at] != '[') return false;
        at = text_[at] == '.' ? parse_simple_name(at + 1) : parse_simple_bracket(at + 1);
    }
    return at == text_.size();
}

std::size_t Path::parse_simple_name(std::size_t start) {
    std::size_t end = start;
    char all_bits = 0;
    for (; end < text_.size() && jsonpath::is_name_byte(text_[end]); ++end) all_bits |= text_[end];
    const Step step{static_cast<std::int32_t>(start), static_cast<std::uint32_t>(end - start)};
    if (end == start || !(jsonpath::is_ascii(all_bits) || jsonpath::is_valid_utf8(name_of(step)))) return kNotSimple;
    steps_[step_count_++] = step;
    return end;
}

std::size_t Path::parse_simple_bracket(std::size_t start) {
    const auto byte = [this](std::size_t at) { return at < text_.size() ? text_[at] : '\0'; };
    const char first = byte(start);
    if (jsonpath::is_quote(first) || first == '-') ++start;
    std::size_t end = start;
    Step step{};
    if (jsonpath::is_quote(first)) {
        while (byte(end) != first && byte(end) != '\\' && !jsonpath::is_control(byte(end))) ++end;
        step = {static_cast<std::int32_t>(start), static_cast<std::uint32_t>(end - start)};
        if (end == start || byte(end) != first || !jsonpath::is_valid_utf8(name_of(step))) return kNotSimple;
        ++end;
    } else {
        std::int32_t index = 0;
        for (; jsonpath::is_digit(byte(end)) && end - start < kMaxSimpleIndexDigits; ++end) {
            index = 10 * index + (byte(end) - '0');
        }
        if (end == start || (byte(start) == '0' && (end - start > 1 || first == '-'))) return kNotSimple;
        step.index_or_offset = first == '-' ? -index : index;
    }
    if (byte(end) != ']') return kNotSimple;
    steps_[step_count_++] = step;
    return end + 1;
}

bool Path::is_static() const { return !program_ || program_->top().is_singular; }

bool Path::has_filter() const { return program_ && program_->has_filter; }

std::optional<Bytes> Path::last_name() const {
    if (is_root() || is_projection_) return std::nullopt;
    if (!program_) {
        const Step last = steps_[step_count_ - 1U];
        return last.name_size == 0 ? std::nullopt : std::optional{name_of(last)};
    }
    const jsonpath::Segment& last = program_->top().segments.back();
    if (!last.is_singular() || last.selectors[0].type != jsonpath::Selector::Type::name) return std::nullopt;
    return last.selectors[0].name;
}

Status Path::select_prefix(Node root, std::size_t omitted_segments, Matches& matches, jsonpath::Budget* shared) const {
    if (is_projection_) return kProjectionNotAllowed;
    if (program_) {
        jsonpath::Budget own{root, program_->limits};
        if (ignores_free_memory_) own.ignore_free_memory();
        return jsonpath::select(*program_, omitted_segments, root, matches, shared != nullptr ? *shared : own);
    }
    KEEL_CHECK(omitted_segments <= step_count_);
    const std::size_t depth = step_count_ - omitted_segments;
    std::array<std::uint32_t, kMaxSimpleSteps> location;
    Node node = root;
    for (std::size_t i = 0; i < depth; ++i) {
        const Step step = steps_[i];
        const std::optional<Child> child = step.name_size == 0
                                               ? jsonpath::select_element(node, step.index_or_offset, limits_)
                                               : node.find(name_of(step));
        if (!child) return {};
        location[i] = child->index;
        node = child->value;
    }
    matches.add(node, {location.data(), depth});
    return {};
}

Result<std::string> Path::project(Node root, jsonpath::Budget* shared) const {
    KEEL_CHECK(is_projection_);
    jsonpath::Budget own{root, program_->limits};
    return jsonpath::project(*program_, root, shared != nullptr ? *shared : own);
}

}  // namespace keel::json
