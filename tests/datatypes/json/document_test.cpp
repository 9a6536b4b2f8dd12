// SPDX-License-Identifier: BSD-3-Clause
//
// Compares a Document with a plain tree under random changes. Sizes vary around the limits of pages, packed containers
// and inline strings.
#include "datatypes/json/document.h"

#include "datatypes/json/parser.h"
#include "datatypes/json/printer.h"
#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::json {
namespace {

struct PlainTree {
    Kind kind = Kind::null;
    std::string scalar = {};  // as JSON text
    std::string name = {};
    std::vector<PlainTree> children = {};

    [[nodiscard]] std::string text() const {
        if (kind < Kind::array) return scalar;
        std::string out = kind == Kind::array ? "[" : "{";
        for (const PlainTree& child : children) {
            if (out.size() > 1) out += ',';
            if (kind == Kind::object) out.append("\"").append(child.name).append("\":");
            out += child.text();
        }
        return out + (kind == Kind::array ? ']' : '}');
    }
    [[nodiscard]] Value value() const { return *parse(text()); }
};

// Checks access by index and by name, which printing does not use.
bool lookups_agree(Node node) {
    constexpr std::uint32_t kStride = 7;
    for (const Child& child : node) {
        if (!lookups_agree(child.value)) return false;
        if (child.index % kStride != 0) continue;
        const Child found = node.kind() == Kind::array ? child : node.find(child.name).value_or(Child{});
        if (found.name != child.name || node.at(found.index).address() != child.value.address()) return false;
    }
    return true;
}

class DocumentModel {
  public:
    explicit DocumentModel(Kind root) : tree{root} {}

    void change() {
        std::vector<std::uint32_t> location;
        PlainTree* target = &tree;
        while (!target->children.empty() && below(3) != 0) {
            location.push_back(below(target->children.size()));
            target = &target->children[location.back()];
        }
        if (target->kind == Kind::string && below(2) == 0) {
            const std::string suffix(below(3000), 's');
            document.append_text(location, suffix);
            target->scalar.insert(target->scalar.size() - 1, suffix);
        } else if (target->kind < Kind::array || (!location.empty() && below(8) == 0)) {
            std::string name = target->name;
            *target = random_tree(true);
            target->name = std::move(name);
            document.replace(location, document.at(location), target->value());
        } else if (below(2) == 0) {
            add_children(location, *target);
        } else {
            const std::uint32_t first = below(target->children.size() + 1);
            const std::uint32_t count = below(target->children.size() - first + 1);
            document.erase_children(location, first, count);
            target->children.erase(target->children.begin() + first, target->children.begin() + first + count);
        }
    }

    PlainTree tree;
    Document document{tree.value()};

  private:
    std::uint32_t below(std::size_t bound) { return static_cast<std::uint32_t>(random_.below(bound)); }
    std::string padding() { return std::string(below(150) == 0 ? 4085 + below(20) : below(70) >> below(6), 'x'); }
    std::uint32_t child_count() { return below(12) == 0 ? 250 + below(10) : below(5); }

    PlainTree random_tree(bool with_children) {
        constexpr Kind kKinds[] = {Kind::integer, Kind::string, Kind::array, Kind::object};
        PlainTree made{.kind = kKinds[below(std::size(kKinds))], .name = padding() + std::to_string(++names_)};
        if (made.kind == Kind::integer) {
            made.scalar = std::to_string(static_cast<std::int64_t>(random_.next()) >> below(64));
        } else if (made.kind == Kind::string) {
            made.scalar = '"' + padding() + '"';
        } else if (with_children) {
            for (std::uint32_t left = child_count(); left > 0; --left) made.children.push_back(random_tree(false));
        }
        return made;
    }

    void add_children(Location location, PlainTree& target) {
        std::vector<PlainTree> added(child_count());
        std::vector<Value> elements;
        for (PlainTree& child : added) {
            child = random_tree(added.size() < 3);
            if (target.kind == Kind::array) {
                elements.push_back(child.value());
            } else {
                document.append_member(location, child.name, child.value());
            }
        }
        auto index = static_cast<std::uint32_t>(target.children.size());
        if (target.kind == Kind::array) {
            index = below(index + 1);
            document.insert_elements(location, index, elements);
        }
        target.children.insert(target.children.begin() + index, added.begin(), added.end());
    }

    Random random_{test_seed()};
    std::size_t names_ = 0;
};

TEST_CASE("json: a document equals a plain tree after random changes") {
    CAPTURE(test_seed());
    for (const Kind kind : {Kind::array, Kind::object}) {
        DocumentModel model{kind};
        for (int round = 0; round < 25; ++round) {
            for (int i = 0; i < 30; ++i) model.change();
            const Node root = model.document.root();
            REQUIRE(to_text(root) == model.tree.text());
            REQUIRE(lookups_agree(root));
            REQUIRE(equal(root, Value::copy_of(root).node()));
        }
        // The root is packed again only if the memory accounting returns to exactly zero.
        model.document.erase_children({}, 0, model.document.root().size());
        CHECK(external_memory(model.document.root().encoded()) == 0);
    }
}

TEST_CASE("json: deleting most members of a large object frees its memory") {
    constexpr std::uint32_t kMembers = 4000;
    constexpr std::uint32_t kKeepEvery = 20;
    PlainTree tree{Kind::object};
    for (std::uint32_t i = 0; i < kMembers; ++i) tree.children.push_back({Kind::integer, "1", std::to_string(i)});
    Document document{tree.value()};
    const std::size_t before = memory_of(document.root());
    for (std::uint32_t i = 1; i <= kMembers / kKeepEvery; ++i) document.erase_children({}, i, kKeepEvery - 1);
    CHECK(memory_of(document.root()) < before / 8);
    CHECK(lookups_agree(document.root()));
    CHECK(!document.root().find("1"));
}

TEST_CASE("json: a double keeps its bits through encoding, printing and parsing") {
    CAPTURE(test_seed());
    Random random{test_seed()};
    for (int i = 0; i < 1000; ++i) {
        const auto mantissa = static_cast<double>(static_cast<std::int64_t>(random.next()) >> random.below(64));
        for (const double number : {std::bit_cast<double>(random.next()), mantissa / std::pow(10, i % 20),
                                    double{static_cast<float>(random.unit())}}) {
            if (!std::isfinite(number)) continue;
            const Value parsed = *parse(to_text(Value::number(number).node()));
            REQUIRE(parsed.node().kind() == Kind::number);
            REQUIRE(std::bit_cast<std::uint64_t>(parsed.node().number()) == std::bit_cast<std::uint64_t>(number));
        }
    }
}

}  // namespace
}  // namespace keel::json
