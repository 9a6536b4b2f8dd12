// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/statement.h"

#include <catch2/catch.hpp>

#include "tools/store/load_form.h"
#include "tools/store/save_form.h"

namespace keel::connector {
namespace {

using SqlTexts = std::vector<std::string>;

SaveForm save_form_of(Bytes sql, Bytes load = "SELECT a, b FROM t WHERE id = $key") {
    return {sql, LoadForm{load}, [](const std::string&, std::size_t) { return SqlTexts{"id", "a", "b"}; }};
}

SqlTexts comparisons_of(const std::string& condition) {
    SqlTexts found;
    for (const KeyComparison& each : LoadForm{"SELECT a FROM t WHERE " + condition}.comparisons)
        found.push_back(each.column + "=" + each.part);
    return found;
}

TEST_CASE("store statement: literals and comments have no parameters") {
    const Statement statement{R"(SELECT '$a', "$b", $x$ $c $x$, $e /* $d */, $key, $e; -- $f)"};
    CHECK(statement.parameters() == SqlTexts{"$e", "$key"});
    CHECK(statement.numbered() == R"(SELECT '$a', "$b", $x$ $c $x$, $1 /* $d */, $2, $1; -- $f)");
    CHECK(statement.tokens().back() == "$e");
}

TEST_CASE("store statement: only names get backticks") {
    CHECK(Statement{R"(SELECT "a""b", '"c"', "d`")"}.with_backticks() == R"(SELECT `a"b`, '"c"', `d```)");
}

TEST_CASE("store load form: a comparison must hold for every row") {
    CHECK(comparisons_of("t.id = $key AND (live AND $key == other)") == SqlTexts{"t.id=", "other="});
    CHECK(comparisons_of("id = CAST($key AS date) ORDER BY a") == SqlTexts{"id="});
    CHECK(comparisons_of("id = $key COLLATE NOCASE") == SqlTexts{"id="});
    CHECK(comparisons_of("x = split_part($key, ':', 1)::int") == SqlTexts{"x=split_part($key, ':', 1)"});
    for (const char* condition : {"id = $key OR name = $key", "id >= $key", "id != $key", "lower(id) = $key",
                                  "id = lower($key)", "id = $key::int + 1", "NOT id = $key", "id = 'x' || $key",
                                  "CASE WHEN a AND id = $key AND b THEN 1 END", "id = $key UNION SELECT 1"}) {
        INFO(condition);
        CHECK(comparisons_of(condition).empty());
    }
}

TEST_CASE("store load form: columns, expressions and the table") {
    const LoadForm form{"SELECT round(a) AS r, u.*, b AS c, d::text, e::int FROM s.t u WHERE id = $key LIMIT 1;"};
    CHECK(form.computed_columns(6) == std::vector{true, false, false, false, false, true});
    CHECK(SqlTexts{form.table, form.alias, form.condition} == SqlTexts{"s.t", "u", "id = $key"});
    CHECK(LoadForm{"SELECT a -- c\nFROM t WHERE id = $key"}.with_columns({"id"}) ==
          "SELECT a, id AS keel_id -- c\nFROM t WHERE id = $key");
    CHECK(LoadForm{"SELECT a FROM t, u WHERE id = $key"}.table.empty());
    CHECK(LoadForm{"SELECT (SELECT 1) FROM t WHERE id = $key"}.table.empty());
}

TEST_CASE("store save form: an UPDATE keeps the changed fields and the constants") {
    const SaveForm form =
        save_form_of("UPDATE t SET a = f($a, 1), b = $b IS DISTINCT FROM b, at = now() WHERE id = $key RETURNING a;");
    CHECK(form.update({"$a"}) == "UPDATE t SET a = f($a, 1), at = now() WHERE id = $key RETURNING a");
    CHECK(form.update({"$b"}) == "UPDATE t SET b = $b IS DISTINCT FROM b, at = now() WHERE id = $key RETURNING a");
    CHECK(save_form_of("UPDATE t SET a = $a WHERE id = $key").update({"$b"}).empty());
}

TEST_CASE("store save form: an upsert becomes an UPDATE without excluded") {
    const std::string insert = "INSERT INTO t AS u VALUES ($key, $a, $b + 1) ON CONFLICT (id)";
    const SaveForm form = save_form_of(insert + " DO UPDATE SET a = $a, b = EXCLUDED.B WHERE u.b < excluded.b");
    CHECK(form.update({"$b"}) == "UPDATE t AS u SET b = ($b + 1) WHERE id = ($key) AND (u.b < ($b + 1))");
    CHECK(form.upsert({"$b"}) == insert + " DO UPDATE SET b = EXCLUDED.B WHERE u.b < excluded.b");
    CHECK(form.upsert({}) == insert + " DO NOTHING");
}

TEST_CASE("store save form: REPLACE updates the row that is loaded") {
    const Bytes sql = "INSERT OR REPLACE INTO t (id, a, b) VALUES ($key, $a, $b)";
    const SaveForm form = save_form_of(sql, "SELECT a, b FROM t u WHERE u.id = $key");
    CHECK(form.update({"$a"}) == "UPDATE t AS u SET a = $a WHERE u.id = $key");
    CHECK(form.insert() == "INSERT INTO t (id, a, b) VALUES ($key, $a, $b)");
    const SaveForm unknown = save_form_of(sql, "SELECT a, b FROM v WHERE id = $key");
    CHECK((unknown.kind() == SaveForm::Kind::other && unknown.replaces_row()));
}

TEST_CASE("store save form: a subscript is not a name in brackets") {
    const SaveForm form = save_form_of("UPDATE [my t] SET [from] = $a, b[i] = ARRAY [x, $b] WHERE [id] = $key");
    CHECK(form.update({"$a"}) == "UPDATE [my t] SET [from] = $a WHERE [id] = $key");
    CHECK(LoadForm{"SELECT [a], b[i] FROM t WHERE id = $key"}.computed_columns(2) == std::vector<bool>{false, true});
}

TEST_CASE("store save form: other statements are not taken apart") {
    for (const char* sql : {"CALL save($key, $a)", "WITH x AS (SELECT 1) UPDATE t SET a = $a WHERE id = $key",
                            "INSERT INTO t SELECT $key, $a, $b ON CONFLICT (id) DO UPDATE SET a = $a",
                            "INSERT INTO t VALUES ($key, $a, $b), (0, 0, 0) ON CONFLICT (id) DO UPDATE SET a = $a",
                            "INSERT INTO t VALUES ($key, $a, $b) ON CONFLICT (a) DO UPDATE SET b = $b",
                            "INSERT INTO t VALUES ($key, $a, $b) ON CONFLICT ON CONSTRAINT c DO UPDATE SET a = $a",
                            "INSERT INTO t (id, a) VALUES ($key, $a) ON CONFLICT (id) DO UPDATE SET b = excluded.b"}) {
        INFO(sql);
        CHECK(save_form_of(sql).kind() == SaveForm::Kind::other);
    }
}

}  // namespace
}  // namespace keel::connector
