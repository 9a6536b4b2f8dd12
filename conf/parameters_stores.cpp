// SPDX-License-Identifier: BSD-3-Clause
//
// The directive `backing-store`. In a file, each line adds a store, or replaces the one of the same name. CONFIG SET
// changes only the stores and options that it names:
//
//     NAME PREFIX MODE [OPTION VALUE ...] ...    adds or changes stores; CONFIG GET returns this form
//     NAME OPTION VALUE [OPTION VALUE ...]       changes a store
//     NAME remove
#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "conf/compared_values.h"
#include "conf/key_prefix.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"

namespace keel {
namespace {

struct StoreOption {
    Bytes name;
    std::int32_t StoreSettings::*member;
    std::int32_t least;
    StoreMode first_mode = StoreMode::read_through;  // it applies to this one and the later ones
};
constexpr StoreOption kStoreOptions[] = {{"db", &StoreSettings::db, 0},
                                         {"fresh", &StoreSettings::fresh_s, 1},
                                         {"stale", &StoreSettings::stale_s, 0},
                                         {"absent", &StoreSettings::absent_s, 1},
                                         {"timeout", &StoreSettings::timeout_ms, 1},
                                         {"max-pending", &StoreSettings::max_pending, 1, StoreMode::write_through},
                                         {"delay", &StoreSettings::delay_ms, 0, StoreMode::write_behind}};

Status set_store_option(StoreSettings& store, Bytes name, Bytes value) {
    if (equal_nocase(name, "type")) {
        store.holds_hashes = equal_nocase(value, "hash");
        if (!equal_nocase(value, store.type_name())) return Error{"type must be string or hash"};
        return {};
    }
    for (const StoreOption& option : kStoreOptions) {
        if (!equal_nocase(name, option.name)) continue;
        if (store.mode < option.first_mode)
            return Error{fmt::format("{} does not apply to {}", option.name, store.mode_name())};
        const std::int64_t number = parse_integer(value).value_or(-1);
        if (number < option.least || number > std::int64_t{kMaxInt})
            return Error{fmt::format("{} must be between {} and {}", option.name, option.least, kMaxInt)};
        store.*option.member = static_cast<std::int32_t>(number);
        return {};
    }
    return Error{fmt::format(
        "unknown option {}: expected type, db, fresh, stale, absent, timeout, max-pending or delay", quoted(name))};
}

using StoreWords = std::span<const std::string>;

Status set_store_options(StoreSettings& store, StoreWords words) {
    for (std::size_t i = 0; i + 1 < words.size(); i += 2) {
        KEEL_TRY(set_store_option(store, words[i], words[i + 1]));
    }
    return {};
}

std::optional<StoreMode> parse_store_mode(Bytes word) {
    for (const StoreMode mode : {StoreMode::read_through, StoreMode::write_through, StoreMode::write_behind}) {
        if (equal_nocase(word, StoreSettings{.name = {}, .prefix = {}, .mode = mode}.mode_name())) return mode;
    }
    return std::nullopt;
}

// `store` has the values of the omitted options.
Result<StoreSettings> parse_store(StoreWords words, StoreSettings store = {}) {
    constexpr Bytes kNameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    if (words.size() < 3 || words.size() % 2 == 0)
        return Error{"expected a name, a key prefix, a mode, and options with their values"};
    store.name = words[0];
    store.prefix = words[1];
    if (store.name.empty() || store.name.find_first_not_of(kNameCharacters) != std::string::npos)
        return Error{"the name may only have letters, digits, _ and -"};
    const std::optional<StoreMode> mode = parse_store_mode(words[2]);
    if (!mode)
        return Error{fmt::format("unknown mode {}: expected read-through, write-through or write-behind",
                                 quoted(Bytes{words[2]}))};
    store.mode = *mode;
    KEEL_TRY(set_store_options(store, words.subspan(3)));
    return store;
}

Status add_store(std::vector<StoreSettings>& all, StoreSettings store) {
    for (const StoreSettings& other : all) {
        if (prefixes_overlap(other.prefix, store.prefix) && other.db == store.db && other.name != store.name)
            return Error{fmt::format("the prefix overlaps that of the store '{}'", other.name)};
    }
    std::erase_if(all, [&store](const StoreSettings& other) { return other.name == store.name; });
    all.push_back(std::move(store));
    return {};
}

// The cached and pending keys were written for these four.
Status change_store(StoreSettings& store, StoreSettings changed) {
    const std::pair<Bytes, bool> fixed[] = {{"prefix", changed.prefix == store.prefix},
                                            {"mode", changed.mode == store.mode},
                                            {"type", changed.holds_hashes == store.holds_hashes},
                                            {"db", changed.db == store.db}};
    for (const auto& [option, is_same] : fixed) {
        if (!is_same)
            return Error{fmt::format("the {} of backing store '{}' cannot change. Remove the store, and add it again",
                                     option, store.name)};
    }
    store = std::move(changed);
    return {};
}

// No option has a mode as its value.
bool begins_store(StoreWords words) { return words.size() >= 3 && parse_store_mode(words[2]).has_value(); }

Status define_stores(std::vector<StoreSettings>& all, StoreWords words) {
    while (!words.empty()) {
        std::size_t size = 3;
        while (size < words.size() && !begins_store(words.subspan(size))) size += 2;
        const StoreWords line = words.first(std::min(size, words.size()));
        words = words.subspan(line.size());
        const auto existing = std::ranges::find(all, line[0], &StoreSettings::name);
        KEEL_TRY(StoreSettings store, parse_store(line, existing != all.end() ? *existing : StoreSettings{}));
        if (existing == all.end()) {  // a file may have defined it, and the value of CONFIG GET must be accepted
            KEEL_TRY(store.prefix, parse_key_prefix(line[1]));
        }
        KEEL_TRY(existing != all.end() ? change_store(*existing, std::move(store)) : add_store(all, std::move(store)));
    }
    return {};
}

Status edit_stores(std::vector<StoreSettings>& all, Bytes value) {
    std::vector<std::string> words;
    if (!split_words(value, words)) return Error{"unbalanced quotes"};
    if (words.empty())
        return all.empty() ? Status{} : Error{"an empty value removes no store. Set \"NAME remove\" for each"};
    if (begins_store(words)) return define_stores(all, words);
    const auto store = std::ranges::find(all, words[0], &StoreSettings::name);
    if (store == all.end()) {
        return Error{
            fmt::format("there is no backing store {}. To add one, give its name, key prefix and mode (read-through, "
                        "write-through or write-behind)",
                        quoted(Bytes{words[0]}))};
    }
    if (words.size() == 2 && equal_nocase(words[1], "remove")) {
        all.erase(store);
        return {};
    }
    if (words.size() == 1 || words.size() % 2 == 0) return Error{"expected options with their values, or remove"};
    StoreSettings changed = *store;
    KEEL_TRY(set_store_options(changed, StoreWords{words}.subspan(1)));
    return change_store(*store, std::move(changed));
}

class StoreLines final : public Kind {
  public:
    Status set(Settings& settings, std::span<const std::string> words, Origin origin) const override {
        std::vector<StoreSettings>& all = settings.stores.all;
        if (origin == Origin::command) return edit_stores(all, joined(words, " "));  // split without regard to quotes
        if (words.empty() || (words.size() == 1 && words[0].empty())) {
            all.clear();
            return {};
        }
        KEEL_TRY(StoreSettings store, parse_store(words));
        return add_store(all, std::move(store));
    }
    [[nodiscard]] std::string accepted_values() const override { return "name, prefix, mode, options"; }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        std::string out;
        for (const std::string& line : lines_of(settings)) out += (out.empty() ? "" : " ") + line;
        return out;
    }
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const override {
        return settings.stores.all.empty() ? std::vector<std::string>{"\"\""} : lines_of(settings);
    }

  private:
    static std::vector<std::string> lines_of(const Settings& settings) {
        std::vector<std::string> lines;
        for (const StoreSettings& store : settings.stores.all) {
            lines.push_back(fmt::format("{} {} {} type {}", store.name, quoted(Bytes{store.prefix}), store.mode_name(),
                                        store.type_name()));
            for (const StoreOption& option : kStoreOptions) {
                if (store.mode >= option.first_mode)
                    lines.back() += fmt::format(" {} {}", option.name, store.*option.member);
            }
        }
        return lines;
    }
};

}  // namespace

void add_store_rows(Rows& rows) {
    rows.emplace_back(
        "backing-store", std::make_unique<StoreLines>(),
        Traits{kPublic, compared::stores, Hook::stores, {ParameterFlag::not_loading, ParameterFlag::multi_word}},
        "Keys with this prefix are loaded from a database by keel-store (read-through), and also saved to it, "
        "before the reply (write-through) or after it (write-behind). One line per store. Options and "
        "defaults: type string (or hash); db 0; fresh 300, seconds until a value is loaded again; stale 0, "
        "further seconds in which it is served if that fails; absent 5, seconds for which a missing row is "
        "remembered; timeout 1000, milliseconds that a client waits; max-pending 100000, unsaved keys; "
        "delay 100, milliseconds for which write-behind collects a batch. CONFIG SET adds a store, changes its timing "
        "(`users fresh 60`) or removes it (`users remove`), and keeps all that it does not name.");
}

}  // namespace keel
