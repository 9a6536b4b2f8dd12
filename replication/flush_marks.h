// SPDX-License-Identifier: BSD-3-Clause
//
// A partial flush is propagated as UNLINK commands. These arguments of PING let keel-backup recognize it. Servers of all
// versions ignore them.
#pragma once

#include "protocol/base/bytes.h"

namespace keel::repl {

// Precedes the first deletion. The database follows, or -1 for all of them.
inline constexpr Bytes kFlushBegins = "flush begins ";
// In the last transaction of a flush that began in an earlier one.
inline constexpr Bytes kFlushEnds = "flush ends";

}  // namespace keel::repl
