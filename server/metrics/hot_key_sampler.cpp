// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/hot_key_sampler.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace keel {

namespace {
constexpr std::int64_t kSamplerWindowUs = 15'000'000;
constexpr std::uint32_t kSampledCommandsPerTick = 200;
constexpr std::size_t kMaxSampledKeys = 16;  // of one command
constexpr std::size_t kMaxSampledNameBytes = 200;
}  // namespace

void HotKeySampler::keep_alive(std::int64_t now_us) {
    if (!is_running()) rotate_us_ = now_us + kSamplerWindowUs;
    stop_us_ = now_us + kSamplerWindowUs;
}

void HotKeySampler::tick(std::int64_t now_us) {
    if (now_us >= stop_us_) {
        *this = {};
        return;
    }
    if (now_us >= rotate_us_) {
        older_ = std::exchange(newer_, {});
        rotate_us_ = now_us + kSamplerWindowUs;
    }
    commands_left_ = kSampledCommandsPerTick;
}

void HotKeySampler::sample(const Command& command, std::span<const Bytes> arguments, int db, std::uint64_t took_ns) {
    --commands_left_;
    keys_.clear();
    if (!command.find_keys(arguments, keys_) || keys_.empty() || has(keys_.all().front().use, Use::not_key)) return;
    const std::span<const KeyPosition> keys = keys_.all();
    for (const KeyPosition& key : keys.first(std::min(keys.size(), kMaxSampledKeys))) {
        std::string tagged{reinterpret_cast<const char*>(&db), sizeof(db)};
        tagged += arguments[key.index].substr(0, kMaxSampledNameBytes + 1);
        older_.add(tagged, took_ns / keys.size());
        newer_.add(tagged, took_ns / keys.size());
    }
}

std::vector<HotKeySampler::HotKey> HotKeySampler::hottest(std::size_t count) const {
    std::vector<HotKey> keys;
    for (const TopKeys::Weighed& weighed : older_.heaviest(count)) {
        int db = 0;
        std::memcpy(&db, weighed.key.data(), sizeof(db));
        const Bytes name = weighed.key.substr(sizeof(db));
        const double share =
            static_cast<double>(weighed.weight) / static_cast<double>(std::max<std::uint64_t>(older_.total(), 1));
        keys.push_back(
            {db, std::string{name.substr(0, kMaxSampledNameBytes)}, name.size() > kMaxSampledNameBytes, share});
    }
    return keys;
}

}  // namespace keel
