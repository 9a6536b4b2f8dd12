// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/value_replication.h"

#include "protocol/base/number.h"

namespace keel {

namespace {

ValueEncoder value_encoder = nullptr;

}  // namespace

void set_value_encoder(ValueEncoder encoder) { value_encoder = encoder; }

bool replicate_value(Context& cx, const Database& db, const Entry& entry) {
    if (!cx.effects.heard()) return true;
    if (value_encoder == nullptr) return false;
    Result<std::string> payload = value_encoder(entry.value(), cx.settings);
    if (!payload) return false;
    const UnixMs expires_at = entry.deadline() == kNoDeadline ? 0 : entry.deadline();
    std::vector<std::string> command{"RESTORE", std::string{entry.key()}, integer_text(expires_at)};
    command.push_back(*std::move(payload));
    command.insert(command.end(), {"REPLACE", "ABSTTL"});
    cx.effects.replicate_as(db.index(), std::move(command));
    return true;
}

}  // namespace keel
