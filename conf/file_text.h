// SPDX-License-Identifier: BSD-3-Clause
//
// Text files as editors leave them: what may stand in front of the first line, and how lines end.
#pragma once

#include "protocol/base/result.h"

namespace keel {

inline constexpr ErrorText kUtf16{"The file is UTF-16 text: save it as UTF-8"};

// `text` without its byte-order mark. An error if it is UTF-16, which begins with another mark.
inline Result<Bytes> after_mark(Bytes text) {
    if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) return kUtf16;
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
    return text;
}

// Removes the first line from `text` and returns it without its line end: LF, CR LF or CR.
Bytes take_line(Bytes& text);

// The same for the syntax of redis.conf, in which a CR between quotes is part of the value.
Bytes take_config_line(Bytes& text);

}  // namespace keel
