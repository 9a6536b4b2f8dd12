// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/confirmed.h"

#include <fmt/core.h>

#include <utility>

namespace keel::sim {

std::string Confirmed::compare(const Write& write, std::uint64_t epoch, const Leader& leader) {
    if (leader.data.get(0, write.key) != 0) return {};
    return fmt::format("{} was confirmed in epoch {}, and server {} leads epoch {} without it", write.key, write.epoch,
                       leader.server, epoch);
}

std::string Confirmed::note_leader(std::uint64_t epoch, int server, const ModelKeys& data) {
    const auto [at, fresh] = leaders_.emplace(epoch, Leader{server, data});
    if (!fresh) return fmt::format("servers {} and {} both lead epoch {}", at->second.server, server, epoch);
    for (const Write& write : writes_) {
        if (write.epoch >= epoch) continue;
        if (std::string wrong = compare(write, epoch, at->second); !wrong.empty()) return wrong;
    }
    return {};
}

std::string Confirmed::note_write(std::uint64_t epoch, const std::string& key) {
    const Write& write = writes_.emplace_back(Write{epoch, key});
    for (auto leader = leaders_.upper_bound(epoch); leader != leaders_.end(); ++leader) {
        if (std::string wrong = compare(write, leader->first, leader->second); !wrong.empty()) return wrong;
    }
    return {};
}

}  // namespace keel::sim
