// SPDX-License-Identifier: BSD-3-Clause
#include "conf/user_limit_lines.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "conf/settings.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"

namespace keel {

namespace {

struct UserLimitOption {
    Bytes name;
    std::uint64_t UserLimit::*field;
    std::uint64_t max;
    bool is_size = false;
};

constexpr std::array<UserLimitOption, 5> kUserLimitOptions{{
    {"weight", &UserLimit::weight, 100},
    {"cpu", &UserLimit::cpu_percent, 100},
    {"requests", &UserLimit::requests_per_s, kMaxInt},
    {"bandwidth", &UserLimit::bytes_per_s, kMaxLong, true},
    {"connections", &UserLimit::connections, kMaxInt},
}};

Result<std::uint64_t> parse_user_limit_value(const UserLimitOption& option, Bytes text) {
    if (option.is_size) {
        const std::uint64_t bytes = parse_memory(text).value_or(0);
        if (bytes != 0 && bytes <= option.max) return bytes;
        return Error{fmt::format("{} must be a size above 0, such as 10mb", option.name)};
    }
    const std::int64_t number = parse_integer(text).value_or(0);
    if (number > 0 && std::cmp_less_equal(number, option.max)) return static_cast<std::uint64_t>(number);
    return Error{fmt::format("{} must be a number from 1 to {}", option.name, option.max)};
}

Result<UserLimit> parse_user_limit(std::span<const std::string> words) {
    if (words.size() % 2 != 0) return Error{fmt::format("the option {} has no value", quoted(Bytes{words.back()}))};
    UserLimit limit;
    std::vector<Bytes> given;
    for (std::size_t i = 0; i < words.size(); i += 2) {
        const auto* const option = std::ranges::find_if(
            kUserLimitOptions, [&](const UserLimitOption& one) { return equal_nocase(words[i], one.name); });
        if (option == kUserLimitOptions.end()) {
            return Error{fmt::format("unknown option {}: expected weight, cpu, requests, bandwidth or connections",
                                     quoted(Bytes{words[i]}))};
        }
        if (std::ranges::count(given, option->name) != 0)
            return Error{fmt::format("the option {} is given twice", option->name)};
        given.push_back(option->name);
        KEEL_TRY(limit.*option->field, parse_user_limit_value(*option, words[i + 1]));
    }
    return limit;
}

Status edit_user_limit(UserLimits& limits, std::span<const std::string> words) {
    const std::string& user = words.front();
    if (words.size() == 1) {
        if (limits.erase(user) != 0) return {};
        return Error{fmt::format("the user {} has no limits to remove", quoted(Bytes{user}))};
    }
    KEEL_TRY(const UserLimit limit, parse_user_limit(words.subspan(1)));
    limits[user] = limit;
    return {};
}

Status edit_user_limits(UserLimits& limits, Bytes value) {
    std::vector<std::string> words;
    if (!split_words(value, words)) return Error{"unbalanced quotes"};
    if (words.empty()) limits.clear();
    for (std::span<const std::string> rest = words; !rest.empty();) {
        std::size_t size = 1;
        while (size < rest.size() && rest[size] != ";") ++size;
        KEEL_TRY(edit_user_limit(limits, rest.first(size)));
        rest = rest.subspan(std::min(size + 1, rest.size()));
    }
    return {};
}

class UserLimitLines final : public Kind {
  public:
    Status set(Settings& settings, std::span<const std::string> words, Origin origin) const override {
        UserLimits limits = settings.clients.user_limits;
        if (origin == Origin::command) {
            KEEL_TRY(edit_user_limits(limits, joined(words, " ")));  // they were split without regard to quotes
        } else if (words.size() == 1 && words[0].empty()) {
            limits.clear();
        } else if (words.size() < 2) {
            return Error{"expected a user name, and options with their values"};
        } else {
            KEEL_TRY(edit_user_limit(limits, words));
        }
        settings.clients.user_limits = std::move(limits);
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override { return "user name, options"; }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return joined(lines_of(settings), " ; ");
    }
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const override {
        return settings.clients.user_limits.empty() ? std::vector<std::string>{"\"\""} : lines_of(settings);
    }

  private:
    static std::vector<std::string> lines_of(const Settings& settings) {
        std::vector<std::string> lines;
        for (const auto& [user, limit] : settings.clients.user_limits)
            lines.push_back(fmt::format("{} {}", file_word(user), user_limit_options(limit)));
        return lines;
    }
};

}  // namespace

Parameter user_limit_lines(Traits traits, Bytes help) {
    return {"user-limit", std::make_unique<UserLimitLines>(), traits, help};
}

std::string user_limit_options(const UserLimit& limit) {
    std::vector<std::string> options;
    for (const UserLimitOption& option : kUserLimitOptions) {
        const std::uint64_t value = limit.*option.field;
        if (value == 0) continue;
        options.push_back(
            fmt::format("{} {}", option.name, option.is_size ? memory_text(value) : std::to_string(value)));
    }
    return joined(options, " ");
}

}  // namespace keel
