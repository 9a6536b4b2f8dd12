// SPDX-License-Identifier: BSD-3-Clause
//
// A key's TTL shows its age only together with the `fresh` and `stale` of the primary that has set it. So a primary
// publishes these in its settings profile, and its replicas judge freshness by them as well as by their own.
//
//     store-lifetimes,a,DIGEST,0,NAME,FRESH/STALE,0,...
#pragma once

#include <algorithm>
#include <optional>

#include "conf/settings/stores.h"
#include "protocol/base/number.h"
#include "protocol/base/setting_profile.h"

namespace keel::stores {

inline constexpr const char* kLifetimesSetting = "store-lifetimes";

struct Lifetimes {
    std::int64_t fresh_s = 0;
    std::int64_t stale_s = 0;

    [[nodiscard]] static Lifetimes of(const StoreSettings& store) { return {store.fresh_s, store.stale_s}; }
    [[nodiscard]] std::string text() const { return std::to_string(fresh_s) + "/" + std::to_string(stale_s); }
    [[nodiscard]] static std::optional<Lifetimes> find(const profile::Profile& profile, const std::string& store) {
        const auto setting = profile.find(kLifetimesSetting);
        if (setting == profile.end() || !setting->second.members.contains(store)) return std::nullopt;
        const Bytes text = setting->second.members.at(store).text;
        const auto seconds = [](Bytes number) {
            return std::clamp<std::int64_t>(parse_integer(number).value_or(0), 0, INT32_MAX);
        };
        return Lifetimes{seconds(text.substr(0, text.find('/'))), seconds(text.substr(text.find('/') + 1))};
    }

    // With at most this TTL, a key that was loaded with these lifetimes is stale by them or by `own`.
    [[nodiscard]] std::int64_t stale_ttl_s(const Lifetimes& own) const {
        return std::max({own.stale_s, stale_s, fresh_s + stale_s - own.fresh_s});
    }
};

}  // namespace keel::stores
