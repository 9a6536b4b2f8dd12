// SPDX-License-Identifier: BSD-3-Clause
//
// The part of the limits that depends on the size of the document.
#include "datatypes/json/path/budget.h"

#include <utility>

#include "datatypes/command/slicer.h"

namespace keel::json::jsonpath {

std::size_t weight_of(Node node) {
    if (!node.is_container()) return 1 + (node.kind() == Kind::string ? node.string().size() / kBytesPerStep : 0);
    std::size_t weight = 1;
    for (const Child& child : node) weight += child.name.size() / kBytesPerStep + weight_of(child.value);
    return weight;
}

bool Budget::check(std::size_t excess, std::size_t allowed_per_weight, const ErrorText& error) {
    if (!is_limited()) return true;
    if (excess <= allowed_per_weight * root_weight()) return true;
    fail(error);
    return false;
}

bool Budget::check_memory(std::size_t bytes) {
    if (!is_limited() || ignores_free_memory_ || bytes <= allocatable_bytes()) return true;
    fail(kNoMemoryForRead);
    return false;
}

bool Budget::raise_max_steps() {
    if (!is_limited()) return true;
    if (!std::exchange(has_credited_root_, true) && (!key_ || ++credits_by_key_[*key_] <= kMaxCreditsPerKey))
        max_steps_ += kStepsPerWeight * root_weight() + (key_ ? kStepsPerKey : 0);
    if (steps_ > max_steps_) fail(kTooMuchWork);
    return steps_ <= max_steps_;
}

std::size_t Budget::root_weight() {
    if (root_weight_ == 0) root_weight_ = weight_of(root_);
    return root_weight_;
}

}  // namespace keel::json::jsonpath
