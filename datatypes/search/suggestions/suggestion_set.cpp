// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/suggestions/suggestion_set.h"

#include <cmath>
#include <cstring>

#include "datatypes/encodings/relocate.h"
#include "datatypes/extension/extension.h"
#include "datatypes/search/suggestions/type.h"
#include "datatypes/search/text/tokenizer.h"
#include "protocol/base/check.h"
#include "protocol/base/size_class.h"
#include "protocol/base/utf8.h"

namespace keel::suggestions {
namespace {

constexpr Bytes kModuleNames[] = {"trietype0"};
constexpr unsigned kPayloadVersion = 1;
constexpr unsigned kCounterVersion = 2;
constexpr ErrorText kCorruptSuggestion{"a suggestion is corrupt or too long"};

Node* make_node(Bytes text, float score, Bytes payload) {
    std::string scratch;
    Bytes folded = search::fold_case(text, scratch);
    if (folded == text) folded = {};
    Node header{.score = score,
                .priority = static_cast<std::uint32_t>(hash_key(text)),
                .payload_bytes = payload.size(),
                .length = count_characters(text),
                .text_bytes = static_cast<std::uint16_t>(text.size()),
                .folded_bytes = static_cast<std::uint16_t>(folded.size())};
    Node* const node = new (::operator new(header.bytes())) Node{header};
    char* end = reinterpret_cast<char*>(node + 1);
    for (const Bytes part : {text, payload, folded}) end = std::ranges::copy(part, end).out;
    return node;
}

Node* update_bounds(Node* node) {
    KEEL_DCHECK(node->left == nullptr || node->left->order() < node->order());    // invariant 1
    KEEL_DCHECK(node->right == nullptr || node->order() < node->right->order());  // invariant 1
    KEEL_DCHECK(!std::isnan(node->score));                                        // invariant 3
    Bounds bounds = node->own_bounds();
    for (const Node* const child : {node->left, node->right}) {
        if (child == nullptr) continue;
        KEEL_DCHECK(child->priority <= node->priority);  // invariant 2
        bounds = {std::max(bounds.max_score, child->subtree.max_score),
                  std::min(bounds.min_length, child->subtree.min_length),
                  std::max(bounds.max_length, child->subtree.max_length),
                  std::max(bounds.max_weight, child->subtree.max_weight)};
    }
    node->subtree = bounds;
    return node;
}

void split(Node* tree, const Node::Order& order, Node*& before, Node*& after) {
    before = after = nullptr;
    if (tree == nullptr) return;
    if (tree->order() < order) {
        split(tree->right, order, tree->right, after);
        before = update_bounds(tree);
    } else {
        split(tree->left, order, before, tree->left);
        after = update_bounds(tree);
    }
}

Node* join(Node* before, Node* after) {
    if (before == nullptr || after == nullptr) return before == nullptr ? after : before;
    if (before->priority >= after->priority) {
        before->right = join(before->right, after);
        return update_bounds(before);
    }
    after->left = join(before, after->left);
    return update_bounds(after);
}

Node* copy_tree(const Node* tree) {
    if (tree == nullptr) return nullptr;
    auto* const copy = static_cast<Node*>(std::memcpy(::operator new(tree->bytes()), tree, tree->bytes()));
    copy->left = copy_tree(tree->left);
    copy->right = copy_tree(tree->right);
    return copy;
}

void free_tree(Node* tree) {
    if (tree == nullptr) return;
    free_tree(tree->left);
    free_tree(tree->right);
    ::operator delete(tree);
}

// A cursor is a position: the root is in the middle of all 64-bit numbers, and a child is `step` away from its parent.
// Returns the position at which `nodes_left` ran out, or 0. The rare nodes below 64 levels stay where they are.
std::uint64_t compact_tree(Node*& tree, std::uint64_t position, std::uint64_t step, std::uint64_t cursor,
                           int& nodes_left) {
    if (tree == nullptr) return 0;
    if (step != 0 && cursor < position) {
        if (const auto next = compact_tree(tree->left, position - step, step / 2, cursor, nodes_left)) return next;
    }
    if (cursor <= position) {
        if (nodes_left-- == 0) return position;
        relocate(tree, tree->bytes());
    }
    return step == 0 ? 0 : compact_tree(tree->right, position + step, step / 2, cursor, nodes_left);
}

template <typename Visit>
Steps visit_in_order(const Node* node, Visit visit) {
    StepMeter meter;
    for (std::vector<const Node*> path; node != nullptr || !path.empty(); node = node->right) {
        for (; node != nullptr; node = node->left) path.push_back(node);
        node = path.back();
        path.pop_back();
        visit(*node);
        if (meter.add(node->bytes())) co_await kEndOfStep;
    }
}

// Without the NUL at its end.
Result<std::string> load_text(ModuleLoader& in) {
    KEEL_TRY(const Bytes text, in.string());
    if (text.empty()) return kCorruptSuggestion;
    return std::string{text.substr(0, text.size() - 1)};
}

}  // namespace

Bytes first_character(Bytes text) { return text.substr(0, std::max<std::size_t>(utf8_character_size(text), 1)); }

std::uint16_t count_characters(Bytes text) {
    std::uint16_t count = 0;
    for (; !text.empty(); ++count) text.remove_prefix(first_character(text).size());
    return count;
}

SuggestionSet::SuggestionSet(const SuggestionSet& other)
    : root_(copy_tree(other.root_)), count_(other.count_), node_bytes_(other.node_bytes_) {}

SuggestionSet::SuggestionSet(SuggestionSet&& other) noexcept
    : root_(std::exchange(other.root_, nullptr)), count_(other.count_), node_bytes_(other.node_bytes_) {}

SuggestionSet::~SuggestionSet() { free_tree(root_); }

std::size_t SuggestionSet::memory() const { return allocation_size(sizeof(*this)) + node_bytes_; }

std::uint64_t SuggestionSet::compact(std::uint64_t cursor) {
    constexpr std::uint64_t kRootPosition = std::uint64_t{1} << 63;
    int nodes_left = 64;
    return compact_tree(root_, kRootPosition, kRootPosition / 2, cursor, nodes_left);
}

const Node* SuggestionSet::find(Bytes text) const {
    std::string scratch;
    const Node::Order order{search::fold_case(text, scratch), text};
    const Node* node = root_;
    while (node != nullptr && node->text() != text) node = order < node->order() ? node->left : node->right;
    return node;
}

void SuggestionSet::put(Bytes text, float score, Bytes payload) {
    Node* const added = make_node(text, std::isnan(score) ? 0 : score, payload);
    ++count_;
    node_bytes_ += allocation_size(added->bytes());
    insert(root_, added);
}

// A node with the same text has the same priority, so it is reached before any split.
void SuggestionSet::insert(Node*& tree, Node* added) {
    if (tree == nullptr || added->priority > tree->priority) {
        split(std::exchange(tree, added), added->order(), added->left, added->right);
    } else if (added->text() == tree->text()) {
        added->left = tree->left;
        added->right = tree->right;
        release(std::exchange(tree, added));
    } else {
        insert(added->order() < tree->order() ? tree->left : tree->right, added);
    }
    update_bounds(tree);
}

bool SuggestionSet::remove(Bytes text) {
    std::string scratch;
    return text.size() <= kMaxTextBytes && erase(root_, {search::fold_case(text, scratch), text});
}

bool SuggestionSet::erase(Node*& tree, const Node::Order& order) {
    if (tree == nullptr) return false;
    if (tree->order() == order) {
        release(std::exchange(tree, join(tree->left, tree->right)));
        return true;
    }
    if (!erase(order < tree->order() ? tree->left : tree->right, order)) return false;
    update_bounds(tree);
    return true;
}

void SuggestionSet::release(Node* node) {
    --count_;
    node_bytes_ -= allocation_size(node->bytes());
    ::operator delete(node);
}

Steps SuggestionSet::hash_content(HashChain& chain) const {
    return visit_in_order(root_, [&chain](const Node& node) {
        chain.add(node.text()).add(std::uint64_t{std::bit_cast<std::uint32_t>(node.score)}).add(node.payload());
    });
}

Steps SuggestionSet::save(Saver& saver) const {
    ModuleSaver out{saver, kModuleNames[0], kPayloadVersion};
    out.number(count_);
    const auto save_node = [&out](const Node& node) {
        out.string(std::string{node.text()} + '\0');
        out.real(node.score);
        out.string(std::string{node.payload()} + '\0');
    };
    KEEL_AWAIT(visit_in_order(root_, save_node));
    out.end();
}

Result<std::unique_ptr<SuggestionSet>> SuggestionSet::load(ModuleLoader& in) {
    if (in.version() != kPayloadVersion && in.version() != kCounterVersion) return in.unsupported_version();
    auto set = std::make_unique<SuggestionSet>();
    KEEL_TRY(const std::uint64_t count, in.count(sizeof(double)));
    for (std::uint64_t i = 0; i < count; ++i) {
        KEEL_TRY(const std::string text, load_text(in));
        KEEL_TRY(const double score, in.real());
        KEEL_TRY(const std::string payload, load_text(in));
        if (in.version() == kCounterVersion) {
            KEEL_TRY(in.number());
        }
        if (text.size() > kMaxTextBytes) return kCorruptSuggestion;
        set->put(text, static_cast<float>(score), payload);
    }
    return set;
}

const TypeOps kOps = extension::default_ops<SuggestionSet>(kModuleNames);

}  // namespace keel::suggestions
