// SPDX-License-Identifier: BSD-3-Clause
//
// Any bytes as a header, an object name, a time, a URL, a log's payload and a snapshot. What is accepted reads back from
// its text, and a payload gives the same AOF however it is split.
#include "tests/support/memory_file.h"
#include "tools/backup/archive/header.h"
#include "tools/backup/restore/log_filter.h"
#include "tools/backup/restore/snapshot_filter.h"
#include "tools/backup/time_text.h"
#include "tools/client/server_url.h"

namespace {

using namespace keel;
using namespace keel::backup;

std::optional<std::string> filter_log(Bytes input, std::size_t piece_bytes) {
    MemoryAppendFile out;
    LogFilter filter{out, {0, 0, 0, 5, {}}};
    for (std::size_t at = 0; at < input.size(); at += piece_bytes) {
        if (!filter.write(input.substr(at, piece_bytes)) || !filter.flush()) return std::nullopt;
    }
    return out.bytes;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const Bytes input{reinterpret_cast<const char*>(data), size};
    if (const auto header = Header::parse(input)) KEEL_CHECK(Header::parse(header->text()) == header);
    if (const auto name = ObjectName::parse(input)) KEEL_CHECK(name->text() == input);
    if (const auto time = parse_time(input); time && *time < 250'000'000'000'000)
        KEEL_CHECK(parse_time(time_text(*time)) == time);
    if (const auto url = client::parse_server_url(input, 6379)) KEEL_CHECK(url->address.port != 0);
    KEEL_CHECK(parse_duration(input).value_or(1) > 0);
    KEEL_CHECK(filter_log(input, 1) == filter_log(input, size));

    MemoryAppendFile out;
    SnapshotFilter snapshot{out};
    if (snapshot.write(input) && snapshot.finish()) KEEL_CHECK(out.bytes.size() <= size);
    return 0;
}
