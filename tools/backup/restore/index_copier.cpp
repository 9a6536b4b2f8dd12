// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/index_copier.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/search/parsing/definition.h"
#include "datatypes/search/saved_indexes.h"
#include "protocol/base/words.h"
#include "tools/backup/requests.h"

namespace keel::backup {

namespace {

bool is_temporary(const search::SavedIndex& index) {
    const Result<search::SavedIndex::Commands> commands = index.commands();
    if (!commands || commands->front()[0] == search::kDictionaryCommand) return false;
    const auto arguments = std::span{commands->front()}.subspan(1);
    const Result<search::DefinitionRequest> parsed = search::parse_create(arguments);
    // The destination may understand options of a newer release.
    return parsed ? parsed->definition.idle_seconds != 0 : std::ranges::count(arguments, Bytes{"TEMPORARY"}) != 0;
}

// Returns false if the index exists.
Result<bool> create_index(client::Connection& server, const search::SavedIndex& index) {
    KEEL_TRY(const search::SavedIndex::Commands commands, index.commands_to_send());
    for (const std::vector<Bytes>& command : commands) {
        KEEL_TRY(const ReplyValue reply, server.send(client::Command(command.begin(), command.end())));
        if (!reply.is_error() || reply.text.ends_with("Alias already exists")) continue;
        if (reply.text.ends_with("Index already exists")) return false;
        return Error{reply.text};
    }
    return true;
}

}  // namespace

Status copy_indexes(const Options& options, std::int64_t only_database, client::Connection& source,
                    Destination& destination, CopyReport& report) {
    KEEL_TRY(const client::InfoFields info, read_info(source, "search"));  // empty on a release without search
    if (!info.values.contains("search_number_of_indexes")) return {};
    KEEL_TRY(const ReplyValue definitions, request(source, {"DEBUG", "SEARCH-INDEXES"}));
    for (const ReplyValue& definition : definitions.elements) {
        const search::SavedIndex index = search::SavedIndex::parse(definition.text);
        if (only_database >= 0 && index.db != only_database) continue;
        if (is_temporary(index)) {
            fmt::print(stderr, "Note: skipped the TEMPORARY search index {}, which would delete keys\n",
                       keel::quoted(index.name));
            continue;
        }
        KEEL_TRY(Destination::Node* const node,
                 destination.node(destination.primary_of(index.name), options.to_database.value_or(index.db)));
        const Result<bool> created = options.dry_run ? Result<bool>{true} : create_index(*node->connection, index);
        if (!created) report.add_rejected_index(index.name, created.error().text());
        if (created && *created) report.add_index();
    }
    return {};
}

}  // namespace keel::backup
