// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/key_digests.h"

namespace keel::sites {

Result<KeyBatch> KeyBatch::decode(Bytes bytes) {
    WireReader in{bytes};
    KeyBatch batch{in.fixed<std::uint64_t>()};
    for (std::size_t left = in.count(); left > 0; --left) batch.keys.emplace_back(in.text());
    if (!in.is_complete()) return Error{"a list of keys is corrupt"};
    return batch;
}

std::string KeyBatch::encode() const {
    std::string out;
    WireWriter writer{out};
    writer.fixed(cursor);
    writer.varint(keys.size());
    for (const std::string& key : keys) writer.text(key);
    return out;
}

Result<KeyDigests> KeyDigests::decode(Bytes bytes) {
    WireReader in{bytes};
    KeyDigests result{in.time(), in.time()};
    for (std::size_t left = in.count(); left > 0; --left) result.digests.push_back(in.fixed<std::uint64_t>());
    if (!in.is_complete()) return Error{"a list of digests is corrupt"};
    return result;
}

std::string KeyDigests::encode() const {
    std::string out;
    WireWriter writer{out};
    writer.fixed(stable);
    writer.fixed(frontier);
    writer.varint(digests.size());
    for (const std::uint64_t digest : digests) writer.fixed(digest);
    return out;
}

}  // namespace keel::sites
