// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/saved_indexes.h"

#include <fmt/core.h>

#include <optional>

#include "datatypes/search/index/catalog.h"
#include "datatypes/search/shared_definitions.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel::search {

namespace {

constexpr std::uint8_t kSavedVersion = 1;
constexpr std::uint8_t kUnreadableVersion = 255;
constexpr std::size_t kKibibyte = 1024;
constexpr Bytes kCreateCommand = "FT.CREATE";
constexpr Bytes kAliasCommand = "FT.ALIASADD";
constexpr Bytes kSynonymCommand = "FT.SYNUPDATE";

constexpr ErrorText kCorruptDefinition{"the definition is corrupt"};
constexpr ErrorText kNewerDefinition{"the definition has the format of a newer release"};

// ---- Encoding

void append_number(std::string& out, std::size_t number) {
    char bytes[sizeof(std::uint32_t)];
    store_le(bytes, static_cast<std::uint32_t>(number));
    out.append(bytes, sizeof(bytes));
}

void append_text(std::string& out, Bytes text) {
    append_number(out, text.size());
    out += text;
}

void append_command(std::string& out, Bytes name, const std::vector<std::string>& arguments) {
    append_number(out, 1 + arguments.size());
    append_text(out, name);
    for (const Bytes argument : arguments) append_text(out, argument);
}

std::string make_envelope(std::uint8_t version, int db, Bytes name) {
    std::string out(1, static_cast<char>(version));
    append_number(out, static_cast<std::size_t>(db));
    append_text(out, name);
    return out;
}

std::string make_envelope(std::uint8_t version, const Database& db, Bytes name) {
    return make_envelope(version, db.index(), name);
}

std::optional<std::uint32_t> take_number(Bytes& rest) {
    if (rest.size() < sizeof(std::uint32_t)) return std::nullopt;
    const auto number = load_le<std::uint32_t>(rest.data());
    rest.remove_prefix(sizeof(number));
    return number;
}

std::optional<Bytes> take_text(Bytes& rest) {
    const std::optional<std::uint32_t> size = take_number(rest);
    if (!size || *size > rest.size()) return std::nullopt;
    return std::exchange(rest, rest.substr(*size)).substr(0, *size);
}

bool is_expected_command(const std::vector<Bytes>& command, Bytes index, bool is_first) {
    if (command.size() < 3) return false;
    if (is_first) return (command[0] == kCreateCommand || command[0] == kDictionaryCommand) && command[1] == index;
    if (command[0] == kAliasCommand) return command.size() == 3 && command[2] == index;
    return command[0] == kSynonymCommand && command[1] == index;
}

// ---- Saving

std::string encode_index(const Index& index, const std::vector<std::string>& aliases) {
    const std::string& name = index.definition().name;
    std::string out = make_envelope(kSavedVersion, index.db(), name);
    append_command(out, kCreateCommand, index.definition().to_arguments());
    for (const std::string& alias : aliases) append_command(out, kAliasCommand, {alias, name});
    // A command for each word keeps the order of its groups.
    for (const auto& [word, groups] : index.synonyms()) {
        for (const std::string& group : groups) append_command(out, kSynonymCommand, {name, group, word});
    }
    return out;
}

std::vector<std::string> encode_indexes(const Catalog& catalog) {
    std::vector<std::string> values;
    std::map<const Index*, std::vector<std::string>> aliases;
    const Database* db = nullptr;
    for (const std::shared_ptr<Index>& index : catalog.all()) {
        if (std::exchange(db, &index->db()) != &index->db()) {
            for (const auto& [alias, target] : catalog.aliases(*db)) aliases[target.get()].push_back(alias);
        }
        values.push_back(encode_index(*index, aliases[index.get()]));
    }
    return values;
}

struct GraphToSave {
    std::weak_ptr<const Index> index;  // a snapshot must not keep the memory of a dropped one
    FieldId field;
    std::string header;  // with the database's number at the snapshot's moment
};

Steps emit_graphs(std::vector<GraphToSave> graphs, std::function<void(Bytes)> emit) {
    for (const GraphToSave& graph : graphs) {
        std::shared_ptr<const void> hold;
        LinkCursor cursor;
        while (std::shared_ptr<const Index> index = graph.index.lock()) {
            hold = index->hold_links();
            const std::string links = index->save_links(graph.field, cursor);
            if (links.empty()) break;
            emit(graph.header + links);
            index.reset();
            co_await kEndOfStep;
        }
    }
}

// ---- Loading

Status create_saved_index(Catalog& catalog, const Database& db, const SavedIndex& saved, bool scans) {
    KEEL_TRY(const SavedIndex::Commands commands, saved.commands());
    KEEL_TRY(DefinitionRequest request, parse_create(std::span{commands.front()}.subspan(1)));
    const std::shared_ptr<Index> index = catalog.create(db, std::move(request.definition), scans);
    for (const std::vector<Bytes>& command : std::span{commands}.subspan(1)) {
        if (command[0] == kAliasCommand)
            catalog.set_alias(db, command[1], index);
        else
            index->add_synonyms(command[2], std::span{command}.subspan(3), scans);
    }
    return {};
}

bool only_adds_fields(const Definition& current, Definition next) {
    if (next.fields.size() < current.fields.size()) return false;
    next.fields.resize(current.fields.size());
    return next.to_arguments() == current.to_arguments();
}

// Nothing if one was removed.
std::optional<Synonyms> added_synonyms(const Synonyms& current, const SavedIndex::Commands& commands) {
    Synonyms added;
    for (const std::vector<Bytes>& command : commands) {
        if (command[0] != kSynonymCommand) continue;
        for (const Bytes word : std::span{command}.subspan(3)) added[std::string{word}].emplace_back(command[2]);
    }
    for (const auto& [word, groups] : current) {
        std::vector<std::string>& next = added[word];
        const auto ends = std::ranges::mismatch(groups, next);
        if (ends.in1 != groups.end()) return std::nullopt;
        next.erase(next.begin(), ends.in2);
    }
    return added;
}

// Without its records, a definition is merely unversioned.
void load_records(SharedDefinitions& shared, Bytes value) {
    if (const Result<DefinitionRecords> records = decode_records(value))
        shared.load(*records);
    else
        log_warning("Ignoring the versions of the saved search definitions: {}", records.error().text());
}

}  // namespace

std::string SavedIndex::encode(int db, Bytes name, const Commands& commands) {
    std::string out = make_envelope(kSavedVersion, db, name);
    for (const std::vector<Bytes>& command : commands) {
        append_number(out, command.size());
        for (const Bytes argument : command) append_text(out, argument);
    }
    return out;
}

std::string SavedIndex::encode_unreadable(Bytes name, Bytes reason, Bytes data) {
    std::string out = make_envelope(kUnreadableVersion, 0, name);
    append_text(out, reason);
    out += data;
    return out;
}

SavedIndex SavedIndex::parse(Bytes value) {
    Bytes rest = value.substr(value.empty() ? 0 : 1);
    const std::optional<std::uint32_t> db = take_number(rest);
    const std::optional<Bytes> name = take_text(rest);
    if (!db || !name) return {.body = value};
    return {.version = static_cast<std::uint8_t>(value.front()), .db = *db, .name = *name, .body = rest};
}

Result<SavedIndex::Commands> SavedIndex::commands() const {
    if (Bytes rest = body; version == kUnreadableVersion)
        return Error{std::string{take_text(rest).value_or(kCorruptDefinition.text)}};
    if (version > kSavedVersion) return kNewerDefinition;
    if (version != kSavedVersion || body.empty()) return kCorruptDefinition;
    Commands all;
    for (Bytes rest = body; !rest.empty();) {
        std::vector<Bytes>& command = all.emplace_back();
        for (std::uint32_t left = take_number(rest).value_or(0); left > 0; --left) {
            const std::optional<Bytes> argument = take_text(rest);
            if (!argument) return kCorruptDefinition;
            command.push_back(*argument);
        }
        if (!is_expected_command(command, name, all.size() == 1)) return kCorruptDefinition;
    }
    return all;
}

Result<SavedIndex::Commands> SavedIndex::commands_to_send() const {
    KEEL_TRY(Commands all, commands());
    std::vector<Bytes>& first = all.front();
    if (first[0] == kCreateCommand && first[2] == "SKIPINITIALSCAN") first.erase(first.begin() + 2);
    return all;
}

bool has_definitions(const Keyspace& keyspace) { return keyspace.search != nullptr && !keyspace.search->is_empty(); }

std::vector<std::string> save_definitions(const Keyspace& keyspace) {
    if (!has_definitions(keyspace)) return {};
    const Catalog& catalog = *keyspace.search;
    std::vector<std::string> values = encode_indexes(catalog);
    for (const auto& [id, kept] : catalog.unsupported().all())
        values.push_back(make_envelope(kept.version, *id.first, id.second) + kept.body);
    return values;
}

std::string save_unbuilt_fields(const Index& index) {
    const UnbuiltFields unbuilt = index.refresh().unbuilt();
    std::string value = make_envelope(kSavedVersion, index.db(), index.definition().name);
    append_number(value, std::min<std::size_t>(unbuilt.first, index.definition().fields.size()));
    append_number(value, std::min<std::size_t>(unbuilt.needed_bytes / kKibibyte, UINT32_MAX));
    return value;
}

std::string unbuilt_fields_record(const Index& index) {
    return std::string{kUnbuiltField} + " " + save_unbuilt_fields(index);
}

std::vector<std::string> save_unbuilt_fields(const Keyspace& keyspace) {
    std::vector<std::string> values;
    for (const std::shared_ptr<Index>& index : keyspace.search->all()) {
        if (index->refresh().unbuilt() != UnbuiltFields{}) values.push_back(save_unbuilt_fields(*index));
    }
    return values;
}

std::string save_records(const Keyspace& keyspace) {
    std::string value;
    if (const SharedDefinitions* const shared = SharedDefinitions::of(keyspace)) {
        for (const auto& [key, record] : shared->table().all()) append_record(value, record);
    }
    return value;
}

std::string save_index(const Catalog& catalog, const Database& db, Bytes name) {
    if (catalog.indexes(db).contains(name)) return encode_index(*catalog.find(db, name), {});
    const UnsupportedIndexes::Kept* const kept = catalog.unsupported().find(db, name);
    return kept == nullptr ? std::string{} : make_envelope(kept->version, db, name) + kept->body;
}

Steps save_graphs(const Keyspace& keyspace, std::function<void(Bytes)> emit) {
    std::vector<GraphToSave> graphs;
    for (const std::shared_ptr<Index>& index : keyspace.search->all()) {
        for (const FieldId field : index->contents().vector_fields()) {
            graphs.push_back({index, field, make_envelope(kSavedVersion, index->db(), index->definition().name)});
            append_number(graphs.back().header, field);
        }
    }
    return graphs.empty() ? Steps{} : emit_graphs(std::move(graphs), std::move(emit));
}

Status load_index_field(Keyspace& keyspace, Bytes name, Bytes value) {
    if (keyspace.search == nullptr) return {};
    Catalog& catalog = *keyspace.search;
    if (catalog.shared != nullptr) catalog.shared->expect_unversioned();
    if (name == kRecordsField) {
        if (catalog.shared != nullptr) load_records(*catalog.shared, value);
        return {};
    }
    SavedIndex saved = SavedIndex::parse(value);
    const bool is_about_index = name == kGraphField || name == kUnbuiltField;
    if (saved.db >= static_cast<std::uint32_t>(keyspace.count())) {
        if (is_about_index) return {};
        return Error{
            fmt::format("a search index is in database {}, but `databases` is {}", saved.db, keyspace.count())};
    }
    const Database& db = keyspace.db(static_cast<int>(saved.db));
    if (name == kDictionaryField) {
        load_dictionary(catalog, db, saved);
        return {};
    }
    const auto found = catalog.indexes(db).find(saved.name);
    const std::shared_ptr<Index> index = found == catalog.indexes(db).end() ? nullptr : found->second;
    if (is_about_index) {
        const std::optional<FieldId> field = take_number(saved.body);
        if (index == nullptr || !field || saved.version != kSavedVersion) return {};
        if (name == kGraphField)
            index->load_links(*field, saved.body);
        else if (const std::optional<std::uint32_t> needed = take_number(saved.body))
            index->restore({*field, *needed * kKibibyte});
        catalog.schedule(*index);
        return {};
    }
    if (index != nullptr) catalog.drop(*index);
    create_or_keep_index(catalog, db, saved, /*scans=*/true);
    return {};
}

void postpone_index_builds(Keyspace& keyspace) {
    if (keyspace.search == nullptr) return;
    for (const std::shared_ptr<Index>& index : keyspace.search->all()) {
        if (index->contents().keys().end() == 0) continue;
        log_warning(
            "The search index {} of database {} does not fit in memory-limit during the load, so it is built "
            "afterwards. If that build pauses, raise the limit or drop the index",
            user_data(keel::quoted(index->definition().name)), index->db().index());
        index->postpone_build(/*frees_contents=*/true);
        keyspace.search->schedule(*index);
    }
}

void create_or_keep_index(Catalog& catalog, const Database& db, const SavedIndex& saved, bool scans) {
    const Status created = create_saved_index(catalog, db, saved, scans);
    if (created) return;
    const std::string reason{created.error().text()};
    log_warning("The search index {} of database {} cannot be used: {}. Its definition is kept until FT.DROPINDEX",
                user_data(keel::quoted(saved.name)), saved.db, user_data(reason));
    catalog.unsupported().add(db, saved.name, {saved.version, std::string{saved.body}, reason});
}

bool extend_index(Index& index, const SavedIndex& saved, bool scans) {
    const Result<SavedIndex::Commands> commands = saved.commands();
    if (!commands) return false;
    Result<DefinitionRequest> request = parse_create(std::span{commands->front()}.subspan(1));
    const std::optional<Synonyms> synonyms = added_synonyms(index.synonyms(), *commands);
    if (!request || !synonyms || !only_adds_fields(index.definition(), request->definition)) return false;
    if (request->definition.fields.size() != index.definition().fields.size())
        index.extend(std::move(request->definition), scans);
    for (const auto& [word, groups] : *synonyms) {
        for (const Bytes group : groups) index.add_synonyms(group, std::array{Bytes{word}}, scans);
    }
    return true;
}

}  // namespace keel::search
