// SPDX-License-Identifier: BSD-3-Clause
#include "replication/verify/responder.h"

#include <algorithm>

namespace keel::repl::verify {

void Responder::on_query(Bytes text) {
    const std::optional<Query> query = Query::parse(text);
    if (!query || query->primary.empty() || query->primary != host_.connected_primary()) return;
    stop();  // the primary has ended the previous round
    if (std::find(query->replicas.begin(), query->replicas.end(), run_id_) == query->replicas.end()) return;
    primary_ = query->primary;
    round_ = query->round;
    if (query->kind == Query::Kind::resync)
        must_resync_ = true;
    else if (query->kind != Query::Kind::cancel)
        scanner_.begin_scan(query->salt, summary_.emplace(*query));
}

void Responder::on_scanned() {
    if (summary_ && host_.connected_primary() == primary_) {
        const std::string encoded = summary_->encode();
        host_.send_answer(Answer{round_, encoded}.text());
    }
    stop();
}

void Responder::tick() {
    const bool is_connected = host_.connected_primary() == primary_;
    if (std::exchange(must_resync_, false) && is_connected) return host_.resynchronize();
    if (!is_connected) stop();
    if (summary_) host_.send_answer(Answer{round_}.text());
}

void Responder::stop() {
    scanner_.stop_scan();
    summary_.reset();
}

}  // namespace keel::repl::verify
