// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/slowest_requests.h"

#include <algorithm>
#include <functional>

namespace keel {

bool SlowestRequests::accepts(std::uint64_t active_ns, std::int64_t now_us) const {
    const std::int64_t number = now_us / kWindowUs;
    const Window& window = windows_[static_cast<std::size_t>(number) % 2];
    return window.number != number || window.heap.size() < kCapacity || active_ns > window.heap.front().active_ns;
}

void SlowestRequests::add(const RequestTrace& trace, std::int64_t now_us) {
    if (!accepts(trace.active_ns, now_us)) return;
    const std::int64_t number = now_us / kWindowUs;
    Window& window = windows_[static_cast<std::size_t>(number) % 2];
    if (window.number != number) window = {.number = number, .heap = {}};
    if (window.heap.size() == kCapacity) {
        std::ranges::pop_heap(window.heap, std::greater{}, &RequestTrace::active_ns);
        window.heap.pop_back();
    }
    window.heap.push_back(trace);
    std::ranges::push_heap(window.heap, std::greater{}, &RequestTrace::active_ns);
}

std::vector<const RequestTrace*> SlowestRequests::list(std::size_t count, std::int64_t now_us) const {
    std::vector<const RequestTrace*> traces;
    for (const Window& window : windows_) {
        if (window.number < now_us / kWindowUs - 1) continue;
        for (const RequestTrace& trace : window.heap) traces.push_back(&trace);
    }
    std::ranges::sort(traces, std::greater{}, &RequestTrace::active_ns);
    traces.resize(std::min({traces.size(), count, kCapacity}));
    return traces;
}

}  // namespace keel
