// SPDX-License-Identifier: BSD-3-Clause
#include "conf/near_name.h"

#include <algorithm>
#include <vector>

#include "conf/parameters.h"

namespace keel {

namespace {

// Optimal string alignment distance. Three rows of the table are enough: a swap looks two rows up.
std::size_t distance(Bytes a, Bytes b) {
    std::vector<std::size_t> two_up(b.size() + 1);
    std::vector<std::size_t> up(b.size() + 1);
    std::vector<std::size_t> row(b.size() + 1);
    for (std::size_t j = 0; j <= b.size(); ++j) row[j] = j;
    for (std::size_t i = 1; i <= a.size(); ++i) {
        two_up.swap(up);
        up.swap(row);
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const std::size_t changed = up[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
            row[j] = std::min({changed, up[j] + 1, row[j - 1] + 1});
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = std::min(row[j], two_up[j - 2] + 1);
        }
    }
    return row[b.size()];
}

}  // namespace

Bytes near_name(Bytes name) {
    constexpr std::size_t kLongest = 64;  // no name is longer, and a line may hold anything
    constexpr std::size_t kMostEdits = 2;
    if (name.size() > kLongest) return {};
    const std::string wanted = lower(name);
    std::size_t best = std::min(kMostEdits, wanted.size() / 4) + 1;
    Bytes found;
    const auto look_at = [&](Bytes known) {
        if (std::max(wanted.size(), known.size()) - std::min(wanted.size(), known.size()) >= best) return;
        const std::size_t edits = distance(wanted, known);
        if (edits >= best) return;
        best = edits;
        found = known;
    };
    for (const auto& [known, parameter] : parameter_names()) {
        if (!parameter->is(ParameterFlag::hidden) || parameter->is_secret()) look_at(known);
    }
    for (const Bytes directive : {"include", "user", "rename-command", "loadmodule"}) look_at(directive);
    return found;
}

}  // namespace keel
