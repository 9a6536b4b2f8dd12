// SPDX-License-Identifier: BSD-3-Clause
//
// What a coordinator and a shard read from each other: the fan-out messages, and replies through ReplyFramer and ReplyCursor.
//
//     | selects the piece size and the cursor's calls, 1 byte | the bytes of the other node |
#include <cstdint>
#include <string>

#include "cluster/fanout/messages.h"
#include "protocol/base/check.h"
#include "protocol/base/random.h"
#include "protocol/resp/reply_cursor.h"

using namespace keel;

namespace {

template <typename Message>
void check_round_trip(Bytes input) {
    const auto message = Message::decode(input);
    if (!message) return;
    const std::string encoded = message->encode();
    const auto again = Message::decode(encoded);
    KEEL_CHECK(again && again->slots == message->slots && again->encode() == encoded);
    KEEL_CHECK(ReplyCursor{encoded}.raw() == encoded);
}

void check_framing(Bytes input, std::size_t piece_bytes) {
    ReplyFramer whole;
    ReplyFramer pieces;
    std::size_t consumed = 0;
    for (std::size_t end = piece_bytes; end < input.size() + piece_bytes; end += piece_bytes)
        consumed += pieces.feed(input.substr(consumed, end - consumed));
    KEEL_CHECK(whole.feed(input) == consumed && consumed <= input.size());
    KEEL_CHECK(whole.is_complete() == pieces.is_complete() && whole.has_failed() == pieces.has_failed());
}

void check_cursor(Bytes input, Random random) {
    for (ReplyCursor in{input}; !in.has_failed();) {
        const Bytes before = in.rest();
        switch (random.below(6)) {
            case 0: in.text(); break;
            case 1: in.integer(); break;
            case 2: in.number(); break;
            case 3: KEEL_CHECK(before.starts_with(in.raw())); break;
            default: KEEL_CHECK(in.accept_null() || in.aggregate() < before.size() || before.empty());
        }
        KEEL_CHECK(in.has_failed() ? in.rest().empty() : in.rest().size() < before.size());
        KEEL_CHECK(before.ends_with(in.rest()));
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const Bytes input{reinterpret_cast<const char*>(data + 1), size - 1};
    check_round_trip<cluster::Assignment>(input);
    check_round_trip<cluster::Coverage>(input);
    check_framing(input, 1 + data[0] % 16U);
    check_cursor(input, Random{data[0]});
    return 0;
}
