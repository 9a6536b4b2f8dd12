# SPDX-License-Identifier: BSD-3-Clause
"""The table `items` of test_store_shared_rows.py in PostgreSQL and SQLite: awkward values, and their exact forms.

    shop, id          the key. `shop` is part of it only if the key is composite, and then two shops share each id
    count_0, ...      a counter for each client
    token, revision   filled by triggers, at an insert and at each update
    padding           makes a cached row worth evicting
    shared columns    one of each type. Clients and the application write them
"""
import contextlib
from typing import NamedTuple

COUNTERS = ["count_0", "count_1", "count_2"]


class Cell(NamedTuple):
    value: object  # what a load returns: bytes or None. A REAL of SQLite is a float, because it has several spellings
    exact: object  # the type and the binary form

    def has_text(self, text):
        if isinstance(self.value, float) and text is not None:
            with contextlib.suppress(ValueError):
                return float(text) == self.value
        return text == self.value


class Table:
    """A row is named by its (shop, id). `shared` has the type of each shared column."""

    def __init__(self, database, is_composite):
        self.database, self.is_composite = database, is_composite
        self.shared = {f"c_{name}": name for name in self.TYPES}

    def create(self):
        columns = [f"{name} integer DEFAULT 0" for name in (*COUNTERS, "revision")] + ["token text", "padding text"]
        columns += [f"{name} {self.TYPES[kind][0]}" for name, kind in self.shared.items()]
        self.database.sql(f"CREATE TABLE items (shop text, id integer, {', '.join(columns)}, "
                          f"PRIMARY KEY ({'shop, id' if self.is_composite else 'id'}))")

    def columns(self):
        return ["shop", "id", *COUNTERS, "revision", "token", "padding", *self.shared]

    def row(self, number):
        return (["a:b", "50%"][number % 2], number // 2) if self.is_composite else (None, number)

    def key(self, row):
        shop, number = row
        return f"item:{shop.replace('%', '%25').replace(':', '%3A')}:{number}" if shop else f"item:{number}"

    @staticmethod
    def condition(row):
        shop, number = row
        return f"id = {number}" + (f" AND shop = '{shop}'" if shop else "")

    def literal(self, rng, column):
        return rng.choice(["NULL", *self.TYPES[self.shared[column]][1]])

    def insert(self, rng, row):
        values = {"shop": f"'{row[0]}'" if row[0] else "NULL", "id": str(row[1]), "token": "'first'", "padding": f"'{'x' * 2000}'",
                  **{column: self.literal(rng, column) for column in self.shared}}
        self.database.sql(f"INSERT INTO items ({', '.join(values)}) VALUES ({', '.join(values.values())})")

    def read(self, columns, row=None):
        """Returns {row: {column: Cell}}."""
        expressions = ", ".join(self.expressions(column, self.shared.get(column)) for column in columns)
        rows = self.database.sql(f"SELECT shop, id, {expressions} FROM items" + (f" WHERE {self.condition(row)}" if row else ""))
        return {(shop, number): {column: self.cell(*values[2 * i:2 * i + 2]) for i, column in enumerate(columns)}
                for shop, number, *values in rows}

    @contextlib.contextmanager
    def transaction(self):
        self.database.sql(self.BEGIN)
        try:
            yield
        finally:
            self.database.sql("COMMIT")


def _quoted(*texts):
    return ["'%s'" % text.replace("'", "''") for text in texts]


class PostgresTable(Table):
    BEGIN = "BEGIN"
    TYPES = {
        "instant": ("timestamptz", _quoted("2024-01-02 12:00:00.000001Z", "1890-03-04 05:06:07Z", "2024-10-27 00:30Z", "infinity")),
        "date": ("date", _quoted("2024-01-02", "2024-12-11", "0044-03-15 BC", "-infinity")),
        "interval": ("interval", _quoted("-1 day +02:03:04.5", "-1 year -2 mons +3 days -04:05:06", "-3 days -04:00", "36 hours", "0")),
        "double": ("float8", _quoted("0.30000000000000004", "52.520006599999995", "5e-324", "1.7976931348623157e308", "-0", "NaN",
                                     "-Infinity")),
        "real": ("real", _quoted("16777215", "0.1", "1.1754944e-38")),
        "numeric": ("numeric", _quoted("1.10", "1.1", "0.000", "123456789012345678901234567890.000000000001", "NaN")),
        "money": ("money", _quoted("1234.56", "-0.01", "-92233720368547758.08")),
        "bytes": ("bytea", _quoted(r"\x00ff5c", r"\x5c783431", r"\x", r"\x616263")),
        "jsonb": ("jsonb", _quoted('{"b": 1.10, "a": [null]}', "null", '""', "1e30")),
        "json": ("json", _quoted('{"a":1,  "a":2}', " null ", r'"\u0000"')),
        "texts": ("text[]", _quoted('{NULL,"NULL",""}', "{}", '[0:1]={"a,b","c\\"d"}', "{{a},{b}}")),
        "doubles": ("float8[]", _quoted("{0.30000000000000004,NULL}", "{-0}")),
        "period": ("tstzrange", _quoted("[2024-01-02 12:00Z,2024-03-04 00:00Z)", "empty")),
        "enum": ("mood", _quoted("ok", "NULL", "")),
        "boolean": ("boolean", _quoted("true", "false")),
        "text": ("text", _quoted("", " ", "007", "NULL", "it's \\ \n é")),
        "integer": ("integer", _quoted("0", "-2147483648", "2147483647")),
        "bigint": ("bigint", _quoted("9007199254740993", "-9223372036854775808")),
    }

    def create(self):
        self.set_formats()
        self.database.sql("CREATE TYPE mood AS ENUM ('ok', 'NULL', '')")
        super().create()
        self.texts = {kind: [self.cast(literal, kind).value for literal in literals] for kind, (_, literals) in self.TYPES.items()}

    def set_formats(self):
        """The formats that the guide promises for loaded values."""
        self.database.sql("SET DateStyle = ISO; SET IntervalStyle = postgres; SET extra_float_digits = 3; SET bytea_output = hex")
        for zone, in self.database.sql("SELECT substr(s, 10) FROM pg_db_role_setting, unnest(setconfig) s WHERE s LIKE 'TimeZone=%'"):
            self.database.sql(f"SET TimeZone = '{zone}'")

    @staticmethod
    def expressions(column, kind):
        text = column if kind == "bytes" else f"CASE WHEN {column} IS NOT NULL THEN convert_to(concat({column}), 'UTF8') END"
        return f"{text}, md5(record_send(ROW({column})))"

    @staticmethod
    def cell(text, digest):
        return Cell(None if text is None else bytes(text), digest)

    def cast(self, literal, kind):
        return self.cell(*self.database.sql(f"SELECT {self.expressions('c', kind)} FROM CAST({literal} AS {self.TYPES[kind][0]}) c")[0])

    def create_triggers(self):
        self.database.sql("""CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                IF TG_OP = 'INSERT' THEN NEW.token = 'filled'; ELSE NEW.revision = coalesce(NEW.revision, 0) + 1; END IF;
                RETURN NEW;
            END $$; CREATE TRIGGER fill BEFORE INSERT OR UPDATE ON items FOR EACH ROW EXECUTE FUNCTION fill()""")


class SqliteTable(Table):
    BEGIN = "BEGIN IMMEDIATE"
    LITERALS = ["5", "9223372036854775807", "5.0", "0.30000000000000004", "9e999", "-9e999", "1e100", "''", "'5'", "'007'", "'1.50'",
                "'inf'", "'é'", "x''", "x'35'", "x'30303132'", "x'00ff'", "x'616263'", "CAST(x'ff00' AS text)"]
    TYPES = dict(zip(["untyped", "blob", "integer", "real", "numeric", "text", "binary", "date"],
                     zip(["", "BLOB", "INTEGER", "REAL", "NUMERIC", "TEXT", "VARBINARY(16)", "DATETIME"], [LITERALS] * 8)))
    texts = dict.fromkeys(TYPES, [b"", b"5", b"-0.5", b"inf", b"abc", b"\0\xff", "é".encode()])  # no affinity changes these

    @staticmethod
    def expressions(column, kind):
        return f"CASE typeof({column}) WHEN 'text' THEN CAST({column} AS BLOB) ELSE {column} END, typeof({column})"

    @staticmethod
    def cell(value, storage):
        return Cell(b"%d" % value if storage == "integer" else value, (storage, repr(value)))

    def create_triggers(self):
        for event, assignment in ("INSERT", "token = 'filled'"), ("UPDATE", "revision = coalesce(revision, 0) + 1"):
            self.database.sql(f"CREATE TRIGGER fill_{event} AFTER {event} ON items "
                              f"BEGIN UPDATE items SET {assignment} WHERE rowid = NEW.rowid; END")
