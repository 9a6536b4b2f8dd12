// SPDX-License-Identifier: BSD-3-Clause
#include "sentinel/hello.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/number.h"
#include "replication/history.h"
#include "sentinel/server_report.h"

namespace keel::sentinel {

namespace {

constexpr std::size_t kLongest = 1024;
constexpr std::int64_t kMaxEpoch = std::int64_t{1} << 62;

bool is_word(Bytes text) {
    return !text.empty() && std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c != '\x7f'; });
}

bool read_address(Bytes host, Bytes port, repl::Address& out) {
    const std::int64_t number = parse_integer(port).value_or(0);
    if (!is_host(host) || number <= 0 || number > 65535) return false;
    out = {std::string{host}, static_cast<std::int32_t>(number)};
    return true;
}

bool read_epoch(Bytes text, std::uint64_t& out) {
    const std::int64_t number = parse_integer(text).value_or(-1);
    out = static_cast<std::uint64_t>(number);
    return number >= 0 && number < kMaxEpoch;
}

}  // namespace

std::string Hello::text() const {
    return fmt::format("{},{},{},{},{},{},{},{}", from.host, from.port, id, epoch, group, primary.host, primary.port,
                       primary_epoch);
}

std::optional<Hello> Hello::parse(Bytes text) {
    if (text.size() > kLongest || std::count(text.begin(), text.end(), ',') != 7) return std::nullopt;
    const auto next = [&text] { return repl::take_word(text, ','); };
    Hello out;
    const Bytes host = next();
    if (!read_address(host, next(), out.from)) return std::nullopt;
    out.id = next();
    if (!repl::is_id(out.id) || !read_epoch(next(), out.epoch)) return std::nullopt;
    out.group = next();
    const Bytes primary = next();
    if (!is_word(out.group) || !read_address(primary, next(), out.primary)) return std::nullopt;
    return read_epoch(next(), out.primary_epoch) ? std::optional{std::move(out)} : std::nullopt;
}

}  // namespace keel::sentinel
