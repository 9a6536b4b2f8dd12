// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/trigger.h"

#include <array>

#include "tools/store/postgres_layout.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

// A table with its partitions and children.
constexpr Bytes kTableTreeSql = R"(WITH RECURSIVE tree (id) AS (
            SELECT {}::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id))";

// PL/pgSQL resolves columns only when it runs, so a trigger with a wrong one would fail the application's writes. The
// first DO block fails instead.
constexpr Bytes kTriggerSql = R"(BEGIN;
DO $keel$ BEGIN PERFORM {key} FROM {table} t LIMIT 0; END $keel$;
-- Invalidates the keys of backing store '{store}'. The payload is an id, or empty for all keys.
-- The settings give an id the same text in all sessions.
CREATE OR REPLACE FUNCTION "keel_notify_{store}"() RETURNS trigger LANGUAGE plpgsql
   {formats}
    SET TimeZone FROM CURRENT SET lc_monetary FROM CURRENT AS $keel$
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        PERFORM pg_notify('{channel}', '');
    ELSE
        -- A payload of 8000 bytes would fail the transaction.
        PERFORM pg_notify('{channel}', CASE WHEN octet_length(id) < 8000 THEN id ELSE '' END)
        FROM (VALUES ({old_key}), ({new_key})) AS changed (id) WHERE id IS NOT NULL;
    END IF;
    RETURN NULL;
END
$keel$;
-- They take time for each row, and most types do not need them.
DO $keel$ BEGIN
    PERFORM FROM pg_attribute WHERE attrelid = {table_id} AND attnum > 0
        AND atttypid <> ALL ('{{int2,int4,int8,numeric,text,varchar,bpchar,uuid}}'::regtype[])
        AND strpos(lower(replace($name${key}$name$, '""', '"')), lower(attname)) > 0;
    IF NOT FOUND THEN ALTER FUNCTION "keel_notify_{store}"() RESET ALL; END IF;
END $keel$;
-- A partition inherits only the trigger for rows, and a child table neither. ALWAYS includes logical replication.
DO $keel$
DECLARE
    part record;
BEGIN
    FOR part IN {tree}
        SELECT id::regclass AS name, relkind <> 'f' AS is_local, relispartition AND id <> {table_id} AS inherits
        FROM tree JOIN pg_class ON pg_class.oid = id
    LOOP
        IF NOT part.inherits THEN
            -- keel has the rows that it saves, but not those that other triggers or foreign keys change as a result.
            EXECUTE format($sql$CREATE OR REPLACE TRIGGER "keel_rows_{store}" AFTER INSERT OR UPDATE OR DELETE ON %s
                FOR EACH ROW
                WHEN (current_setting('keel.writer', true) IS DISTINCT FROM '{tag}' OR pg_trigger_depth() > 0)
                EXECUTE FUNCTION "keel_notify_{store}"()$sql$, part.name);
            EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER "keel_rows_{store}"', part.name);
        END IF;
        IF part.is_local THEN
            EXECUTE format('CREATE OR REPLACE TRIGGER "keel_truncate_{store}" AFTER TRUNCATE ON %s
                FOR EACH STATEMENT EXECUTE FUNCTION "keel_notify_{store}"()', part.name);
            EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER "keel_truncate_{store}"', part.name);
        END IF;
    END LOOP;
END
$keel$;
COMMIT;
)";

// The triggers that name the channel $1, so that hand-written ones count too.
constexpr Bytes kNotifyingSql =
    R"(SELECT tgrelid, tgtype, tgenabled, proconfig FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
    WHERE prosrc || ' ' || replace(encode(tgargs, 'escape'), E'\\000', ' ')
        ~ ('(^|[^[:alnum:]_-])' || $1 || '($|[^[:alnum:]_-])'))";

// The worst problem of the table $2, whose key is the expression $3. No row if there is none. The numbers are the bits
// of tgtype.
constexpr Bytes kTriggerProblemSql = R"({tree}, notifying AS ({notifying}),
problems (rank, id, problem) AS (
    SELECT CASE WHEN max(tgenabled::text) IS NULL THEN 1 WHEN bool_or(tgenabled = 'O') THEN 3 ELSE 2 END, id,
        format(CASE WHEN max(tgenabled::text) IS NULL THEN 'no trigger notifies the channel after %s on %s'
            WHEN bool_or(tgenabled = 'O') THEN 'the trigger for %s on %s does not fire for logical replication'
            ELSE 'the trigger for %s on %s is disabled' END, event, id::regclass)
    FROM tree JOIN pg_class c ON c.oid = id AND relkind IN ('r', 'p')
    CROSS JOIN (VALUES (4, 'INSERT'), (16, 'UPDATE'), (8, 'DELETE'), (32, 'TRUNCATE')) AS events (mask, event)
    LEFT JOIN notifying ON tgrelid = id AND tgtype & mask <> 0
    GROUP BY id, event HAVING bool_or(tgenabled = 'A') IS NOT TRUE
    UNION ALL
    SELECT 2, attrelid, format('the triggers spell %I with another %s than the connector', attname, setting)
    FROM pg_attribute JOIN notifying ON tgrelid = attrelid
    JOIN (VALUES ('timestamptz'::regtype, 'TimeZone'), ('money', 'lc_monetary')) AS settings (type, setting)
        ON type = atttypid
    WHERE attrelid = to_regclass($2) AND attname::text = ANY (regexp_split_to_array($3, '[^[:alnum:]_]+'))
    AND (setting || '=' || current_setting(setting) = ANY (proconfig)) IS NOT TRUE)
SELECT problem FROM problems ORDER BY rank, id, problem LIMIT 1)";

// Takes the table and its id column from the load statement.
std::optional<TriggerTarget> statement_target(const StoreConfig& store) {
    const Statement statement{store.load.sql};
    std::string table = statement.table();
    const std::string column{statement.key_column()};
    if (table.empty() || column.empty()) return std::nullopt;
    return TriggerTarget{std::move(table), [column](Bytes row) { return key_expression(row, {column}); }};
}

// None for a view, or a key that a notification cannot carry.
Result<std::optional<TriggerTarget>> trigger_target(const StoreConfig& store, const StoreDescription& description) {
    if (!store.has_table()) return statement_target(store);
    KEEL_TRY(const Table table, inspect_postgres_table(store, description));
    const auto is_binary = [&table](std::size_t index) { return table.columns[index].type == "bytea"; };
    if (table.is_view || std::ranges::any_of(table.key, is_binary)) return std::optional<TriggerTarget>{};
    const auto key_of = [columns = table.key_names()](Bytes row) { return key_expression(row, columns); };
    return std::optional{TriggerTarget{table.name, key_of}};
}

std::string trigger_script(const StoreConfig& store, const TriggerTarget& target) {
    std::string formats;
    for (const auto& [name, value] : kTextFormats) formats += fmt::format(" SET {} = '{}'", name, value);
    const std::string table_id = fmt::format("$name${}$name$::regclass", target.table);
    return fmt::format(fmt::runtime(kTriggerSql), fmt::arg("store", store.name), fmt::arg("channel", store.channel),
                       fmt::arg("tag", writer_tag(store)), fmt::arg("formats", formats),
                       fmt::arg("table", target.table), fmt::arg("table_id", table_id),
                       fmt::arg("tree", fmt::format(kTableTreeSql, table_id)), fmt::arg("key", target.key_of("t")),
                       fmt::arg("old_key", target.key_of("OLD")), fmt::arg("new_key", target.key_of("NEW")));
}

}  // namespace

bool writes_only_own_rows(const StoreConfig& store) {
    return std::ranges::all_of(std::array{Bytes{store.save.sql}, Bytes{store.remove.sql}}, [](Bytes sql) {
        const std::string verb = lower(sql.substr(std::min(sql.size(), sql.find_first_not_of(" \t\r\n")), 6));
        return verb.empty() || verb == "insert" || verb == "update" || verb == "delete" || verb == "merge ";
    });
}

Result<std::string> trigger_sql(const StoreConfig& store) {
    KEEL_TRY(const auto target, trigger_target(store, {}));
    if (target) return trigger_script(store, *target);
    if (store.has_table())
        return store.load.place.error("for a view or a bytea key, write triggers that call pg_notify(channel, id)");
    return store.load.place.error(
        "--print-sql needs the form SELECT ... FROM table WHERE column = $key; "
        "otherwise write triggers that call pg_notify(channel, id)");
}

Result<std::string> find_trigger_problem(const StoreConfig& store, const StoreDescription& description) {
    KEEL_TRY(auto db, PostgresConnection::open(store, description, PostgresConnection::Use::read));
    PostgresPipeline pipeline{db};
    KEEL_TRY(const auto target, trigger_target(store, description));
    if (target) {
        const std::string sql = fmt::format(fmt::runtime(kTriggerProblemSql), fmt::arg("notifying", kNotifyingSql),
                                            fmt::arg("tree", fmt::format(kTableTreeSql, "to_regclass($2)")));
        pipeline.add_sql(sql.c_str(), {store.channel, target->table, target->key_of("t")});
        KEEL_TRY(const auto row, pipeline.fetch());
        if (!row.empty()) return row[0] + "; run the output of keel-store --print-sql";
    }
    // The tables behind a view or a join are unknown.
    pipeline.add_sql(fmt::format("{} AND tgenabled IN ('O', 'A') LIMIT 1", kNotifyingSql).c_str(), {store.channel});
    KEEL_TRY(const auto row, pipeline.fetch());
    return std::string{row.empty() ? "no enabled trigger notifies the channel; write some that call pg_notify" : ""};
}

}  // namespace keel::connector
