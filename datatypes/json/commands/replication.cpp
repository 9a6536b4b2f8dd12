// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/replication.h"

#include "datatypes/json/document.h"
#include "datatypes/json/printer.h"

namespace keel::json {

void replicate_request(Context& cx) {
    if (!cx.effects.heard()) return;
    const auto arguments = cx.args.words();
    cx.effects.replicate_as(cx.db().index(), std::vector<std::string>(arguments.begin(), arguments.end()));
}

void replicate_expiry(Context& cx, const Entry& entry) {
    if (entry.has_deadline()) {
        cx.effects.replicate_as(cx.db().index(), {"PEXPIREAT", entry.key(), integer_text(entry.deadline())});
    } else {
        cx.effects.replicate_as(cx.db().index(), {Bytes{"PERSIST"}, entry.key()});
    }
}

void replicate_document(Context& cx, const Entry& entry) {
    if (!cx.effects.heard()) return;
    cx.effects.replicate_as(cx.db().index(), {"JSON.SET", entry.key(), "$", to_text(root_of(entry.payload()))});
    if (entry.has_deadline()) replicate_expiry(cx, entry);
}

}  // namespace keel::json
