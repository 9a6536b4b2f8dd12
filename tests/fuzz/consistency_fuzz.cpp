// SPDX-License-Identifier: BSD-3-Clause
//
// The arguments of CONSISTENCY and of REPLCONF ACK, separated by spaces, each also read as a session token. What is accepted can
// be written and read again.
#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/check.h"
#include "replication/ack.h"
#include "replication/session_token.h"
#include "server/request/consistency_prefix.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace keel;
    std::vector<Bytes> words{kConsistencyCommand};
    for (Bytes text{reinterpret_cast<const char*>(data), size}; !text.empty();)
        words.push_back(repl::take_word(text, ' '));
    if (has_prefix_form(words)) {
        if (const auto prefix = parse_prefix(words)) KEEL_CHECK(prefix->size > 1 && prefix->size <= words.size());
    }
    if (const auto ack = repl::Ack::parse(std::span{words}.subspan(1)))
        KEEL_CHECK(ack->echo_requests.find_first_of(" \r\n") == std::string::npos && !ack->request().empty());
    for (const Bytes word : words) {
        repl::SessionToken token;
        if (!token.add(word)) continue;
        repl::SessionToken again;
        KEEL_CHECK(again.add(token.text()) && again.text() == token.text());
    }
    return 0;
}
