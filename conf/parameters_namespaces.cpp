// SPDX-License-Identifier: BSD-3-Clause
//
// The directive `namespace`. In a file, each line adds one. CONFIG SET keeps the namespaces that it does not name, because
// their keys could otherwise be evicted. Its value is a list of these, separated by ` ; `:
//
//     NAME PREFIX [OPTION VALUE ...]    adds or replaces a namespace; CONFIG GET returns this form
//     remove NAME
#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "conf/compared_values.h"
#include "conf/namespace_lines.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "protocol/base/words.h"

namespace keel {
namespace {

Status edit_namespace(std::vector<NamespaceSettings>& all, std::span<const std::string> words) {
    const bool removes = words.size() == 2 && equal_nocase(words[0], "remove");
    const auto existing = std::ranges::find(all, words[removes ? 1 : 0], &NamespaceSettings::name);
    if (removes) {
        if (existing == all.end()) return Error{fmt::format("there is no namespace {}", quoted(Bytes{words[1]}))};
        all.erase(existing);
        return {};
    }
    KEEL_TRY(NamespaceSettings space, parse_namespace(words));
    const std::ptrdiff_t position = existing - all.begin();
    if (existing != all.end()) {
        if (existing->prefix != space.prefix || existing->db != space.db)
            return Error{fmt::format("the prefix and db of the namespace '{}' cannot change", space.name)};
        all.erase(existing);
    }
    KEEL_TRY(add_namespace(all, std::move(space)));
    std::rotate(all.begin() + position, all.end() - 1, all.end());
    return {};
}

Result<std::vector<NamespaceSettings>> edited_namespaces(std::vector<NamespaceSettings> all, Bytes value) {
    std::vector<std::string> words;
    if (!split_words(value, words)) return Error{"unbalanced quotes"};
    if (words.empty() && !all.empty()) return Error{"an empty value removes no namespace. Use NAMESPACE REMOVE"};
    for (std::span<const std::string> rest = words; !rest.empty();) {
        // A line has pairs of words, so a prefix or a value may be a semicolon too.
        std::size_t size = 2;
        while (size < rest.size() && rest[size] != ";") size += 2;
        KEEL_TRY(edit_namespace(all, rest.first(std::min(size, rest.size()))));
        rest = rest.subspan(std::min(size + 1, rest.size()));
    }
    return all;
}

class NamespaceLines final : public Kind {
  public:
    Status set(Settings& settings, std::span<const std::string> words, Origin origin) const override {
        std::vector<NamespaceSettings>& all = settings.namespaces.all;
        if (origin == Origin::command) {
            KEEL_TRY(all, edited_namespaces(all, joined(words, " ")));  // they were split without regard to quotes
            return {};
        }
        if (words.empty() || (words.size() == 1 && words[0].empty())) {
            all.clear();
            return {};
        }
        KEEL_TRY(NamespaceSettings space, parse_namespace(words));
        return add_namespace(all, std::move(space));
    }
    [[nodiscard]] std::string accepted_values() const override { return "name, prefix, options"; }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return joined(lines_of(settings), " ; ");
    }
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const override {
        return settings.namespaces.all.empty() ? std::vector<std::string>{"\"\""} : lines_of(settings);
    }

  private:
    static std::vector<std::string> lines_of(const Settings& settings) {
        std::vector<std::string> lines;
        std::ranges::transform(settings.namespaces.all, std::back_inserter(lines), namespace_line);
        return lines;
    }
};

}  // namespace

void add_namespace_rows(Rows& rows) {
    rows.emplace_back(
        "namespace", std::make_unique<NamespaceLines>(),
        Traits{
            kPublic, compared::namespaces, Hook::namespaces, {ParameterFlag::not_loading, ParameterFlag::multi_word}},
        "Rules for the keys with a prefix. One line per namespace. Options and defaults: db 0; maxmemory 0, its own "
        "limit; policy, as maxmemory-policy, but noeviction with consistency or a feed; consistency eventual, the "
        "lowest level of its writes; flush yes, or no if FLUSHDB and FLUSHALL shall leave it unless they have FORCE; "
        "ordered no, an index for KEYRANGE, SCAN and KEYS; feed, the key of a stream that "
        "gets its changes; feed-group, a consumer group of that stream, repeatable; feed-values 0, the largest value "
        "that an event carries. The command NAMESPACE adds, changes and removes one.");
}

}  // namespace keel
