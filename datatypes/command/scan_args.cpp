// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/scan_args.h"

#include <cerrno>
#include <cstdlib>
#include <string>

#include "datatypes/keyspace/slot.h"
#include "protocol/base/glob.h"
#include "protocol/base/number.h"
#include "protocol/resp/errors.h"

namespace keel {

namespace {
constexpr ErrorText kRepeatedSlot{"ERR SLOT option can only be specified once"};
}  // namespace

bool ScanOptions::matches(Bytes name) const { return !pattern || glob_match(*pattern, name); }

// As lenient as the peers, whose cursors go through strtoull: blanks in front, a plus and leading zeros pass.
Result<std::uint64_t> parse_cursor(Bytes word) {
    const std::string text{word};
    char* end = nullptr;
    errno = 0;
    const std::uint64_t cursor = std::strtoull(text.c_str(), &end, 10);
    if (parse_integer(word).value_or(0) < 0 || text.empty() || text[0] == '\0' || *end != '\0' || errno == ERANGE)
        return errors::kInvalidCursor;
    return cursor;
}

Result<ScanOptions> read_scan_options(Args& args, ScanDialect dialect) {
    ScanOptions out;
    while (args.more()) {
        if (args.accept_with_value("COUNT")) {
            out.count = args.next<std::int64_t>();
            KEEL_TRY(args.checked());
            if (out.count < 1) return errors::kSyntax;
        } else if (args.accept_with_value("MATCH")) {
            out.pattern = args.next<Bytes>();
            if (out.pattern == "*") out.pattern.reset();
        } else if (dialect.type && args.accept_with_value("TYPE")) {
            out.type = args.next<Bytes>();
        } else if (dialect.slot && args.accept_with_value("SLOT")) {
            if (out.slot) return kRepeatedSlot;
            const std::int64_t slot = parse_integer(args.next<Bytes>()).value_or(-1);
            if (slot < 0 || slot >= kSlotCount) return errors::kInvalidSlot;
            out.slot = static_cast<unsigned>(slot);
        } else if ((dialect.no_values && args.accept("NOVALUES")) || (dialect.no_scores && args.accept("NOSCORES"))) {
            out.no_values = true;
        } else {
            return errors::kSyntax;
        }
    }
    return out;
}

}  // namespace keel
