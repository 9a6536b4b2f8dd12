// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/gzip.h"

#include <boost/beast/zlib/deflate_stream.hpp>
#include <boost/crc.hpp>

namespace keel {

std::optional<std::string> gzip(Bytes input) {
    namespace zlib = boost::beast::zlib;
    constexpr Bytes kHeader{"\x1f\x8b\x08\0\0\0\0\0\0\x03", 10};  // deflate, without a name or a time; Unix
    constexpr std::size_t kTrailerBytes = 8;
    if (input.size() <= kHeader.size() + kTrailerBytes) return std::nullopt;

    std::string output{kHeader};
    output.resize(input.size() - kTrailerBytes);
    zlib::deflate_stream stream;
    stream.reset(1, 15, 8, zlib::Strategy::normal);  // the fastest level, with zlib's default window and memory
    zlib::z_params buffers;
    buffers.next_in = input.data();
    buffers.avail_in = input.size();
    buffers.next_out = output.data() + kHeader.size();
    buffers.avail_out = output.size() - kHeader.size();
    boost::system::error_code outcome;
    stream.write(buffers, zlib::Flush::finish, outcome);
    if (outcome != zlib::error::end_of_stream) return std::nullopt;
    output.resize(output.size() - buffers.avail_out);

    boost::crc_32_type crc;
    crc.process_bytes(input.data(), input.size());
    for (const std::size_t word : {std::size_t{crc.checksum()}, input.size()}) {
        for (unsigned shift = 0; shift < 32; shift += 8) output += static_cast<char>(word >> shift);
    }
    return output;
}

}  // namespace keel
