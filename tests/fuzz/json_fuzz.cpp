// SPDX-License-Identifier: BSD-3-Clause
//
// JSON text and paths. An input is a path, a newline and a document.
//
// Invariants:
//   1. Printing a document and parsing the text gives an equal document, which prints the same text.
//   2. The location of a match leads to its node, and a static path has at most one match.
//   3. A replica selects the nodes that its primary selected.
//   4. A trailing space, which keeps a path off the route for simple paths, changes nothing.
//   5. A projection gives a JSON array.
#include <algorithm>
#include <cstdint>
#include <string>

#include "datatypes/json/parser.h"
#include "datatypes/json/path/path.h"
#include "datatypes/json/printer.h"
#include "protocol/base/check.h"

namespace keel::json {
namespace {

void check_round_trip(Node root) {
    const std::string text = to_text(root);
    const Result<Value> again = parse(text);
    KEEL_CHECK(again && equal(again->node(), root) && to_text(again->node()) == text);
}

void check_same_matches(const Path& path, const Matches& matches, Bytes other_text, Node root) {
    const Result<Path> other = Path::parse(other_text, Limits::primary);
    Matches others;
    KEEL_CHECK(other && other->select(root, others));
    KEEL_CHECK(other->is_legacy() == path.is_legacy() && other->is_static() == path.is_static());
    KEEL_CHECK(other->last_name() == path.last_name());
    const auto address = [](const Match& match) { return match.node.address(); };
    KEEL_CHECK(std::ranges::equal(matches, others, {}, address, address));
}

void check_query(const Path& path, Node root) {
    Matches matches;
    if (!path.select(root, matches)) return;
    KEEL_CHECK(!path.is_static() || matches.size() <= 1);
    for (const Match& match : matches) {
        Node node = root;
        for (const std::uint32_t index : matches.location(match)) node = node.at(index);
        KEEL_CHECK(node.address() == match.node.address());
    }
    check_same_matches(path, matches, path.text(), root);
    if (path.is_static() && !path.is_root()) check_same_matches(path, matches, std::string{path.text()} + ' ', root);
}

void check_input(Bytes input) {
    const Bytes text = input.substr(0, input.find('\n'));
    static_cast<void>(Path::parse(text, Limits::primary));
    const Result<Path> path = Path::parse(text, Limits::client);
    const Result<Value> document = parse(input.substr(text.size()));
    if (!document) return;
    check_round_trip(document->node());
    if (!path) return;
    if (!path->is_projection()) return check_query(*path, document->node());
    if (const Result<std::string> result = path->project(document->node())) {
        const Result<Value> array = parse(*result, 2 * kClientLimits.depth);
        KEEL_CHECK(array && array->node().kind() == Kind::array);
    }
}

}  // namespace
}  // namespace keel::json

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    keel::json::check_input({reinterpret_cast<const char*>(data), size});
    return 0;
}
