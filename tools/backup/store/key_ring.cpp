// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/key_ring.h"

#include <fmt/format.h>

#include <charconv>
#include <optional>

#include "tools/backup/store/posix_file.h"

namespace keel::backup {
namespace {

std::optional<KeyRing::Key> parse_key(Bytes digits) {
    KeyRing::Key key{};
    if (digits.size() != 2 * key.size()) return std::nullopt;
    for (std::size_t i = 0; i < key.size(); ++i) {
        const char* const pair = digits.data() + 2 * i;
        if (std::from_chars(pair, pair + 2, key[i], 16).ptr != pair + 2) return std::nullopt;
    }
    return key;
}

}  // namespace

Result<KeyRing> KeyRing::load(const std::string& path) {
    constexpr Bytes kHint = "a key is 64 hexadecimal digits, as printed by `openssl rand -hex 32`";
    KEEL_TRY(const auto lines, posix::read_lines(path));
    KeyRing ring;
    for (std::size_t i = 0; i < lines.size(); ++i) {
        const Bytes text = posix::trim_blanks(Bytes{lines[i]}.substr(0, lines[i].find('#')));
        if (text.empty()) continue;
        const auto key = parse_key(text);
        if (!key) return Error{fmt::format("line {} of the key file {} is invalid: {}", i + 1, path, kHint)};
        ring.keys_.push_back(*key);
    }
    if (ring.empty()) return Error{fmt::format("the key file {} contains no key: {}", path, kHint)};
    return ring;
}

}  // namespace keel::backup
