// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/key_ring.h"

#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <optional>

#include "persistence/file_system.h"

namespace keel::encryption {
namespace {

// Not through FileSystem, which refuses pipes: a tool may get its key as <(command).
Result<std::string> read_key_file(const std::string& path) {
    constexpr std::size_t kMaxBytes = 256 * 1024;
    const auto close = [](std::FILE* file) { std::fclose(file); };
    const std::unique_ptr<std::FILE, decltype(close)> file{std::fopen(path.c_str(), "re"), close};
    if (!file) return io_error("cannot open", path, errno);
    std::string text;  // grows as needed, because the server reads the file every second, and that memory counts
    std::array<char, 4096> block{};
    while (std::feof(file.get()) == 0 && std::ferror(file.get()) == 0 && text.size() <= kMaxBytes)
        text.append(block.data(), std::fread(block.data(), 1, block.size(), file.get()));
    if (std::ferror(file.get()) != 0) return io_error("cannot read", path, errno);
    if (text.size() > kMaxBytes) return Error{fmt::format("{} has more than {} bytes", path, kMaxBytes)};
    return text;
}

// Removes the first line from `text`, and returns it without its comment and blanks.
Bytes take_line(Bytes& text) {
    constexpr Bytes kBlanks = " \t\r";
    Bytes line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    line = line.substr(0, line.find('#'));
    const std::size_t first = line.find_first_not_of(kBlanks);
    return first == Bytes::npos ? "" : line.substr(first, line.find_last_not_of(kBlanks) + 1 - first);
}

std::optional<Key> parse_key(Bytes digits) {
    Key key{};
    if (digits.size() != 2 * key.size()) return std::nullopt;
    for (std::size_t i = 0; i < key.size(); ++i) {
        const char* const pair = digits.data() + 2 * i;
        if (std::from_chars(pair, pair + 2, key[i], 16).ptr != pair + 2) return std::nullopt;
    }
    return key;
}

}  // namespace

// In the order of the derived bytes, as `openssl kdf` and a hex dump of the header show them.
std::string key_id_text(KeyId id) { return fmt::format("{:016x}", __builtin_bswap64(id)); }

Result<KeyRing> KeyRing::load(const std::string& path) {
    constexpr Bytes kHint = "a key is 64 hexadecimal digits, as printed by `openssl rand -hex 32`";
    constexpr Bytes kByteOrderMark = "\xEF\xBB\xBF";
    KEEL_TRY(const std::string contents, read_key_file(path));
    Bytes text = contents;
    if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
    KeyRing ring;
    for (std::size_t number = 1; !text.empty(); ++number) {
        const Bytes line = take_line(text);
        if (line.empty()) continue;
        const auto key = parse_key(line);
        if (!key) return Error{fmt::format("line {} of the key file {} is invalid: {}", number, path, kHint)};
        ring.add(*key);
    }
    if (ring.empty()) return Error{fmt::format("the key file {} contains no key: {}", path, kHint)};
    return ring;
}

void KeyRing::add(const Key& key) {
    if (std::find(keys_.begin(), keys_.end(), key) != keys_.end()) return;
    std::array<unsigned char, sizeof(KeyId)> id{};
    derive_bytes(key, "keel-encryption-key", "id", id);
    keys_.push_back(key);
    ids_.push_back(load_le<KeyId>(id.data()));
}

const Key* KeyRing::find(KeyId id) const {
    const auto found = std::find(ids_.begin(), ids_.end(), id);
    return found == ids_.end() ? nullptr : &keys_[static_cast<std::size_t>(found - ids_.begin())];
}

}  // namespace keel::encryption
