// SPDX-License-Identifier: BSD-3-Clause
//
// No frame, record or saved part makes a site fail an assertion, at once or in its later work.
//
//     input    | action u8 | argument text | action u8 | argument text | ...
#include <cstdint>
#include <string>

#include "replication/sites/compression.h"
#include "replication/sites/key_digests.h"
#include "replication/sites/link.h"

namespace keel::sites {
namespace {

class DiscardedData final : public Data {
    [[nodiscard]] UnixMs expiry_of(Bytes key) const override { return key.size() % 2 == 0 ? 1 : kNoExpiry; }
    void put(const CellRef& /*cell*/, Bytes /*value*/, std::optional<UnixMs> /*expiry_ms*/) override {}
    void remove(const CellRef& cell) override { KEEL_CHECK(cell.type != CellType::string); }
    void add(const CellRef& cell, std::int64_t /*delta*/, UnixMs /*expiry_ms*/) override {
        KEEL_CHECK(cell.type <= CellType::hash);
    }
    void erase(Bytes /*key*/, bool /*has_expired*/) override {}
    void set_expiry(Bytes /*key*/, UnixMs expiry_ms) override { KEEL_CHECK(expiry_ms >= kNoExpiry); }
    void retain(Bytes /*key*/, CellType type, absl::FunctionRef<bool(Bytes)> /*keeps*/) override {
        KEEL_CHECK(type != CellType::string);
    }
};

// Continues the hash chain of a member, which the fuzzer could not guess.
std::string chained_record(const Group& group, Bytes argument) {
    WireReader in{argument};
    const Member& author = group.members()[in.byte() % group.members().size()];
    std::string bytes;
    Record{{author.last + in.varint(), author.id}, author.hash, static_cast<RecordKind>(in.byte()), in.rest()}
        .append_to(bytes);
    return bytes;
}

void receive(Site& site, std::string frame) {
    DiscardedData data;
    Receiver receiver{"b"};
    if (!receiver.take_frame(site, std::move(frame))) return;
    const auto prepare = [](const auto&... /*change*/) { return true; };
    while (receiver.has_records() && receiver.step(site, data, {0, ms_of(kMaxTime)}, prepare)) {
    }
}

void send(const Site& site, const Greeting& receiver) {
    static_cast<void>(check_peer(site.group(), receiver));
    const JournalMark end = JournalMark::end_of(site);
    Frame frame{Greeting::of(site, end.vector).encode()};
    for (Sender sender{receiver}; sender.has_more(end);)
        sender.append_records(frame, site.journal(), end, [](const Chunk& chunk) { return chunk.bytes; });
}

void work(Site& site, Bytes key) {
    site.record_expiry(key, 0, 0);
    site.record({.op = Op::add, .type = CellType::hash, .key = key, .delta = 1, .sets_expiry = true}, 0);
    site.commit();
    site.heartbeat(0);
    while (site.has_garbage()) site.collect_garbage();
}

Status act(std::unique_ptr<Site>& site, std::uint8_t action, Bytes argument) {
    const auto load = [&site](Bytes part) -> Status {
        KEEL_TRY(const auto replaced, Site::load(site, part));
        return {};
    };
    if (site == nullptr || site->is_joining()) return load(argument);
    const Group& group = site->group();
    switch (action % 9) {
        case 0: return load(argument);
        case 1: return load(make_part(PartKind::records, chained_record(group, argument)));
        case 2: return site->save()(load);
        case 3: return site->forget(argument, 0);
        case 4: receive(*site, std::string{argument}); break;
        case 5: receive(*site, Greeting{.group = 1, .site = 2}.encode() + chained_record(group, argument)); break;
        case 6: work(*site, argument); break;
        case 7:
            static_cast<void>(decompress(argument));
            static_cast<void>(KeyBatch::decode(argument));
            static_cast<void>(KeyDigests::decode(argument));
            break;
        default:
            if (const Result<Greeting> greeting = Greeting::take(argument)) send(*site, *greeting);
    }
    return {};
}

}  // namespace
}  // namespace keel::sites

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace keel::sites;
    auto site = std::make_unique<Site>(Group{1, "a", {""}, 1});
    KEEL_CHECK(site->admit(2, "b", 0) && site->admit(3, "c", 0));
    for (WireReader in{{reinterpret_cast<const char*>(data), size}}; !in.rest().empty();) {
        const std::uint8_t action = in.byte();
        static_cast<void>(act(site, action, in.text()));
    }
    if (site == nullptr || site->is_joining()) return 0;
    work(*site, "");
    send(*site, {});
    return 0;
}
