// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/commands/definition_change.h"

#include "datatypes/command/fanout.h"

namespace keel::search {

namespace {

Steps change_on_all_primaries(Coordinator& coordinator) {
    ShardReplies replies;
    const FanoutRequest request{.recipients = Recipients::primaries};
    KEEL_AWAIT(coordinator.ask(request, replies));
    if (const Status status = require_success(replies); !status) co_await coordinator.fail(status.error());
    coordinator.reply().raw(replies.front().bytes);
}

}  // namespace

Status run_definition_change(Context& cx, Handler::Plain handler) {
    return must_fan_out(cx) ? cx.shards->coordinate(cx, change_on_all_primaries) : handler(cx);
}

}  // namespace keel::search
