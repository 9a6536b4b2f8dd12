// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/migration/replay.h"

#include <algorithm>
#include <bit>

#include "datatypes/search/index/catalog.h"
#include "datatypes/search/migration/kept_definitions.h"
#include "datatypes/search/migration/module_data.h"
#include "datatypes/search/parsing/option_values.h"
#include "datatypes/search/shared_definitions.h"
#include "protocol/base/log.h"
#include "protocol/base/words.h"

namespace keel::search {
namespace {

// Returns whether FT.CREATE had that option.
bool remove_temporary(std::vector<Bytes>& create) {
    std::vector<Bytes> kept{create[0], create[1]};
    Args args{create, 2};
    while (args.more() && !equal_nocase(args.peek(), "SCHEMA")) {
        const std::size_t first = args.position();
        const auto option = args.next<Bytes>();
        if (syntax::is_one_of(option, {"PREFIX", "STOPWORDS"}) && !syntax::read_list(args)) return false;
        if (args.more() &&
            syntax::is_one_of(option, {"TEMPORARY", "FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"}))
            static_cast<void>(args.next<Bytes>());
        if (!equal_nocase(option, "TEMPORARY"))
            std::ranges::copy(args.words().subspan(first, args.position() - first), std::back_inserter(kept));
    }
    std::ranges::copy(args.rest(), std::back_inserter(kept));
    create.swap(kept);
    return create.size() != kept.size();
}

bool has_new_field(const Index& index, std::span<const Bytes> schema) {
    std::vector<Bytes> create{"index", "ON", index.definition().is_json ? "JSON" : "HASH", "SCHEMA"};
    create.insert(create.end(), schema.begin(), schema.end());
    const Result<DefinitionRequest> added = parse_create(create);
    const auto is_new = [&index](const Field& field) { return !index.definition().find_field(field.name); };
    return !added || std::ranges::any_of(added->definition.fields, is_new);
}

// One replayed command. Each prepare...() returns whether it still has to run.
class ReplayedCommand {
  public:
    ReplayedCommand(Keyspace& keyspace, int db, std::vector<Bytes>& arguments)
        : keyspace_(keyspace),
          catalog_(*keyspace.search),
          db_(keyspace.db(db)),
          arguments_(arguments),
          name_(public_name(arguments[0])),
          is_internal_(!equal_nocase(name_, arguments[0])) {}

    bool prepare() {
        if (name_ == "ft.create") return prepare_create();
        if (name_ == "ft.alter") return prepare_alter();
        if (name_ == "ft.dropindex") return prepare_drop();
        if (name_ == "ft.synupdate") return prepare_synonyms();
        if (name_ == "ft.aliasadd" || name_ == "ft.aliasupdate") return prepare_alias();
        if (name_ == "ft.aliasdel") {
            const bool was_kept = kept_.remove_alias(arguments_[1]);
            return catalog_.aliases(db_).contains(arguments_[1]) || (!was_kept && must_fail());
        }
        if (name_ == "ft.del") arguments_ = {"unlink", arguments_[2]};  // also if the index is unusable
        return true;
    }

  private:
    using Commands = SavedIndex::Commands;

    bool prepare_create() {
        if (is_internal_ && catalog_.indexes(db_).contains(arguments_[1])) return false;
        if (is_internal_ && remove_temporary(arguments_)) warn_of_temporary(arguments_[1]);
        if (parse_create(std::span{arguments_}.subspan(1))) return true;
        arguments_[0] = "FT.CREATE";
        replace({arguments_});
        return false;
    }

    bool prepare_alter() {
        const auto add =
            std::find_if(arguments_.begin() + 2, arguments_.end(), [](Bytes one) { return equal_nocase(one, "ADD"); });
        if (arguments_.end() - add < 3) return skip("it adds no field");
        std::string saved;
        if (const std::shared_ptr<Index> index = catalog_.find(db_, arguments_[1])) {
            const auto altered = parse_alter(index->definition(), std::span{arguments_}.subspan(2));
            if (altered) return true;
            if (altered.error().text().starts_with("Duplicate field"))
                return !is_internal_ ||
                       (has_new_field(*index, {add + 1, arguments_.end()}) && skip("only some of its fields are new"));
            saved = saved_form(*index);
        }
        Commands commands =
            saved.empty() ? kept_.find(arguments_[1]) : SavedIndex::parse(saved).commands().value_or(Commands{});
        if (commands.empty()) return prepare_without_index();
        commands[0].insert(commands[0].end(), add + 1, arguments_.end());
        replace(commands);
        return false;
    }

    bool prepare_drop() {
        if (is_internal_) arguments_ = {"FT.DROPINDEX", arguments_[1]};
        if (catalog_.find(db_, arguments_[1]) != nullptr || catalog_.unsupported().find(db_, arguments_[1]) != nullptr)
            return true;
        const Commands commands = kept_.find(arguments_[1]);
        if (commands.empty()) return must_fail();
        catalog_.unsupported().remove(db_, commands[0][1]);
        return false;
    }

    bool prepare_synonyms() {
        if (catalog_.find(db_, arguments_[1]) != nullptr) return true;
        Commands commands = kept_.find(arguments_[1]);
        if (commands.empty()) return prepare_without_index();
        arguments_[0] = "FT.SYNUPDATE";
        arguments_[1] = commands[0][1];
        if (equal_nocase(arguments_[3], "SKIPINITIALSCAN")) arguments_.erase(arguments_.begin() + 3);
        commands.push_back(arguments_);
        kept_.update(commands);
        return false;
    }

    bool prepare_alias() {
        const Bytes alias = arguments_[1];
        kept_.remove_alias(alias);
        if (catalog_.indexes(db_).contains(arguments_[2])) return true;
        if (catalog_.aliases(db_).contains(alias)) catalog_.set_alias(db_, alias, nullptr);
        Commands commands = kept_.find(arguments_[2]);
        if (commands.empty()) return prepare_without_index();
        commands.push_back({"FT.ALIASADD", alias, commands[0][1]});
        kept_.update(commands);
        return false;
    }

    bool prepare_without_index() { return must_fail() || skip("its index is unknown or unreadable"); }

    // A missing index or alias means that a replica has diverged, unless it may be in data that keel could not read.
    [[nodiscard]] bool must_fail() const { return !is_internal_ && catalog_.unsupported().all().empty(); }

    bool skip(Bytes reason) {
        report_skipped(keyspace_, name_, reason);
        return false;
    }

    [[nodiscard]] std::string saved_form(const Index& index) const {
        for (std::string& value : save_definitions(keyspace_)) {
            const SavedIndex saved = SavedIndex::parse(value);
            if (std::cmp_equal(saved.db, db_.index()) && saved.name == index.definition().name) return std::move(value);
        }
        return {};
    }

    // Logs why the definition is unusable.
    void replace(const Commands& commands) {
        const Status loaded =
            load_index_field(keyspace_, kIndexField, SavedIndex::encode(db_.index(), commands[0][1], commands));
        KEEL_CHECK(loaded.has_value());
    }

    Keyspace& keyspace_;
    Catalog& catalog_;
    const Database& db_;
    KeptDefinitions kept_{catalog_, db_};
    std::vector<Bytes>& arguments_;
    std::string name_;
    bool is_internal_;
};

}  // namespace

bool is_search_command(Bytes name) { return equal_nocase(name.substr(name.starts_with('_') ? 1 : 0, 3), "ft."); }

std::string public_name(Bytes name) {
    static constexpr std::pair<Bytes, Bytes> kInternalNames[] = {
        {"ft._createifnx", "ft.create"},    {"ft._alterifnx", "ft.alter"},        {"ft._aliasaddifnx", "ft.aliasadd"},
        {"ft._aliasdelifx", "ft.aliasdel"}, {"ft._dropindexifx", "ft.dropindex"}, {"ft._dropifx", "ft.dropindex"},
        {"ft.drop", "ft.dropindex"}};
    if (name.starts_with('_')) name.remove_prefix(1);
    for (const auto& [internal, ordinary] : kInternalNames) {
        if (equal_nocase(name, internal)) return std::string{ordinary};
    }
    return lower(name);
}

std::vector<Bytes> prepare_replay(Keyspace& keyspace, int db, std::span<const Bytes> command) {
    std::vector<Bytes> arguments{command.begin(), command.end()};
    if (keyspace.search == nullptr || ReplayedCommand{keyspace, db, arguments}.prepare()) return arguments;
    if (keyspace.search->shared != nullptr) keyspace.search->shared->expect_unversioned();
    return {};
}

void report_skipped(Keyspace& keyspace, Bytes command, Bytes reason) {
    constexpr std::uint64_t kAlwaysLogged = 16;
    constexpr std::size_t kMaxNameBytes = 64;
    if (keyspace.search == nullptr) return;
    const std::uint64_t count = ++keyspace.search->counters.skipped_commands;
    if (count > kAlwaysLogged && !std::has_single_bit(count)) return;
    log_warning(
        "Skipped the search command {} of the primary or the AOF ({} so far): {}. Compare the indexes with the "
        "original server",
        keel::quoted(command.substr(0, kMaxNameBytes)), count, reason);
}

}  // namespace keel::search
