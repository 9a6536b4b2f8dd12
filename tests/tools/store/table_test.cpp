// SPDX-License-Identifier: BSD-3-Clause
#include <catch2/catch.hpp>

#include "tools/store/change_fields.h"
#include "tools/store/sqlite_values.h"

namespace keel::connector {
namespace {

Table orders_table() {
    return {.name = "t",
            .columns = {{.name = "id", .key_position = 2},
                        {.name = "Shop", .key_position = 1},
                        {.name = "key"},
                        {.name = "total", .is_generated = true},
                        {.name = "secret", .may_select = false}},
            .allows_upsert = true};
}

RowLayout orders_layout() {
    Table table = orders_table();
    REQUIRE(table.choose_columns({}, true));
    const RowLayout::Id ids[] = {{.is_exact = false}, {.type = IdType::integer}};
    return RowLayout::of_table(table, ids, Driver::sqlite);
}

TEST_CASE("store key: a composite key has one spelling") {
    const IdType types[] = {IdType::text, IdType::integer};
    KeyParts key;
    REQUIRE(key.assign("a%3Ab%253A:7", types));
    CHECK(std::vector(key.get().begin(), key.get().end()) == std::vector<Bytes>{"a:b%3A", "7"});
    for (const Bytes other : {"a", "a:b:7", "a:07", "a%3ab:7", "%41:7", "a%:7", "a:7%"})
        CHECK(!key.assign(other, types));
    REQUIRE(key.assign("a:%", std::span{types}.first(1)));
    CHECK(key.get()[0] == "a:%");
}

TEST_CASE("store table: the line chooses the key and the columns") {
    CHECK(orders_layout().sql ==
          R"(SELECT "id", "Shop", "key", "total", "Shop" FROM t WHERE "Shop" = $key1 AND "id" = $key2)");
    Table table = orders_table();
    REQUIRE(table.choose_columns({.key = {"shop"}, .columns = {"KEY", "gone"}}, false));
    CHECK(table.fields == std::vector<std::size_t>{2});
    CHECK(table.missing == std::vector<std::string>{"gone"});
    CHECK(!table.allows_upsert);
    CHECK(!orders_table().choose_columns({}, false));
    CHECK(!orders_table().choose_columns({.columns = {"secret"}}, true));
}

TEST_CASE("store table: statements name only the changed columns") {
    const RowLayout layout = orders_layout();
    const SavePlan plan = plan_table_save(layout, Change::Kind::create, {false, false, true, false});
    CHECK(plan.update.sql == R"(UPDATE t SET "key" = $field3 WHERE "Shop" = $key1 AND "id" = $key2)");
    CHECK(plan.create.sql == R"(INSERT INTO t ("Shop", "id", "key") VALUES ($key1, $key2, $field3) )"
                             R"(ON CONFLICT ("Shop", "id") DO UPDATE SET "key" = excluded."key")");
    CHECK(!plan_table_save(layout, Change::Kind::update, {false, false, false, true}).update.refusal.empty());
    CHECK(plan_table_save(layout, Change::Kind::replace, {true, true, true, true}).update.refusal.empty());
}

TEST_CASE("store change: only changed fields need a column") {
    const RowLayout layout = orders_layout();
    ChangeFields fields{layout, true};
    const Bytes values[] = {"id", "7", "dropped", "x"};
    const auto assign = [&](Bytes key, std::vector<Bytes> changed) {
        return fields.assign({key, values, Change::Kind::update, changed}).has_value();
    };
    REQUIRE(assign("a:7", {"key", "id", "deleted"}));
    CHECK(fields.changed() == FieldSet{true, false, true, false});
    CHECK(fields.value(2) == nullptr);
    CHECK(!assign("a:7", {"dropped"}));
    CHECK(!assign("a:8", {"id"}));
    CHECK(!assign("a:7", {"Shop"}));
    CHECK(!fields.assign({"a:7", values}));
}

TEST_CASE("store values: SQLite keeps a storage class where the text allows") {
    const auto chosen = [](Bytes declared, Storage present, Bytes value) {
        return choose_storage(classify_declared_type(declared), present, value).value_or(Storage::none);
    };
    CHECK(chosen("", Storage::integer, "12") == Storage::integer);
    CHECK(chosen("", Storage::integer, "012") == Storage::text);
    CHECK(chosen("", Storage::integer, "1.5") == Storage::real);
    CHECK(chosen("", Storage::real, "2") == Storage::real);
    CHECK(chosen("", Storage::real, "9007199254740993") == Storage::integer);
    CHECK(chosen("", Storage::none, "12") == Storage::text);
    CHECK(chosen("blob", Storage::text, "a") == Storage::text);
    CHECK(chosen("blob", Storage::none, "a") == Storage::blob);
    CHECK(chosen("text", Storage::text, "\xff") == Storage::blob);
    CHECK(chosen("real", Storage::none, "-inf") == Storage::real);
    CHECK(chosen("VARBINARY(16)", Storage::text, "0012") == Storage::blob);
    CHECK(chosen("STRING", Storage::text, "0012") == Storage::none);
}

}  // namespace
}  // namespace keel::connector
