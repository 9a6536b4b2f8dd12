// SPDX-License-Identifier: BSD-3-Clause
//
// The header values that the metrics port parses itself, and the quoting of names. Quoted text is valid UTF-8 without
// control characters, and only its last quote ends it.
#include <cstdint>
#include <string>

#include "protocol/base/check.h"
#include "protocol/base/utf8.h"
#include "server/http/headers.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace keel;
    const Bytes text{reinterpret_cast<const char*>(data), size};
    if (const auto credentials = parse_basic_authorization(text)) {
        KEEL_CHECK(credentials->user.find(':') == std::string::npos);
        KEEL_CHECK(credentials->user.size() + credentials->password.size() < size);
    }
    static_cast<void>(is_address_or_localhost(text));
    static_cast<void>(accepts_gzip(text));
    KEEL_CHECK(parse_request_target(text).path.find('?') == Bytes::npos);
    std::string quoted;
    append_quoted_utf8(quoted, text);
    Bytes rest = Bytes{quoted}.substr(1);
    while (rest.front() != '"') {
        const std::size_t step = rest.front() == '\\' ? 2 : utf8_character_size(rest);
        KEEL_CHECK(step != 0 && step < rest.size() && static_cast<unsigned char>(rest.front()) >= ' ');
        rest.remove_prefix(step);
    }
    KEEL_CHECK(rest.size() == 1);
    return 0;
}
