// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/durable_journal.h"

#include "replication/node.h"
#include "server/core/scheduler.h"
#include "server/replication/replicator.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"

namespace keel::sites {

repl::Watermark DurableJournal::reached() {
    if (!deps_.replicator.node().voters().active()) return {.disk = deps_.append_log.durable_offset()};
    repl::Watermarks& watermarks = deps_.replicator.node().consistency().watermarks();
    watermarks.flush();  // counts the acknowledgements of this iteration
    return watermarks.committed();
}

bool DurableJournal::update(const Site& site, std::int64_t now_us) {
    constexpr std::int64_t kIntervalUs = 5000;  // the records of this period share an fsync and a frame
    if (!requests_.empty()) {
        const repl::Watermark has = reached();
        std::erase_if(requests_, [&has](const Request& one) { return one.needed.epoch != has.epoch; });
        for (; !requests_.empty() && requests_.front().needed.disk <= has.disk; requests_.pop_front())
            durable_ = std::move(requests_.front().mark);
    }
    if (now_us < next_work_us(site)) return false;
    next_request_us_ = now_us + kIntervalUs;
    return request(site);
}

std::int64_t DurableJournal::next_work_us(const Site& site) const {
    const JournalMark& newest = requests_.empty() ? durable_ : requests_.back().mark;
    return site.journal().end() > newest.position ? next_request_us_ : kNeverUs;
}

bool DurableJournal::request(const Site& site) {
    constexpr std::size_t kMaxRequests = 256;
    repl::Node& node = deps_.replicator.node();
    repl::Watermarks& watermarks = node.consistency().watermarks();
    obstacle_ = {};
    if (node.voters().active() && watermarks.obstacle(ConsistencyLevel::strong) != repl::Watermarks::Obstacle::none) {
        obstacle_ = "no majority of the site's voters is connected and has appendonly yes";
        return false;
    }
    if (requests_.size() == kMaxRequests) requests_.pop_back();  // the new one implies it
    deps_.stream.hand_over();
    deps_.append_log.request_fsync(/*is_frequent=*/true);
    Request& request = requests_.emplace_back(Request{JournalMark::end_of(site), {}});
    if (node.voters().active()) {
        request.needed = watermarks.need_for_write(ConsistencyLevel::strong, node.history().offset());
        watermarks.flush(false);
    } else {
        request.needed.disk = deps_.append_log.said_offset();
    }
    return true;
}

}  // namespace keel::sites
