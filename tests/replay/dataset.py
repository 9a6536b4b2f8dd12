# SPDX-License-Identifier: BSD-3-Clause
"""Reads a server's whole data set through ordinary commands, in a form that is equal across Redis, Valkey and keel.

    {(database, key): {property: value}}

Unlike DEBUG DIGEST, this includes the expiry times of keys and hash fields, consumer groups and functions.
"""
from keel import info_of
from resp import Error

BATCH = 500
READS = {"string": ["GET"], "list": ["LRANGE", 0, -1], "set": ["SMEMBERS"], "zset": ["ZRANGE", 0, -1, "WITHSCORES"], "hash": ["HGETALL"],
         "array": ["ARSCAN", 0, 2**64 - 2]}
STREAM_PROPERTIES = [b"entries", b"last-generated-id", b"max-deleted-entry-id", b"entries-added"]
# keel omits these while they have their default values, and servers without XCFGSET always do.
IDMP_DEFAULTS = {b"idmp-duration": 100, b"idmp-maxsize": 100}


def read(client):
    """`client` must use RESP3."""
    data = {(-1, library[b"library_name"]): {"code": library[b"library_code"]} for library in client("FUNCTION", "LIST", "WITHCODE")}
    for db in (int(name[2:]) for name in info_of(client, "keyspace")):
        client("SELECT", db)
        keys = client("KEYS", "*")
        for i in range(0, len(keys), BATCH):
            data.update(((db, key), properties) for key, properties in _read_keys(client, keys[i:i + BATCH]))
    return data


def of(server):
    with server.client(resp=3, timeout=60) as client:
        return read(client)


def differences(expected, actual):
    """{(database, key, property): (expected, actual)}. A missing property is None."""
    found = {}
    for key in expected.keys() | actual.keys():
        a, b = expected.get(key), actual.get(key)
        if a is None or b is None:
            found[(*key, "key")] = (a, b)
        elif a != b:
            found.update(((*key, name), (a.get(name), b.get(name))) for name in a.keys() | b.keys() if a.get(name) != b.get(name))
    return found


def without_fields(properties, fields):
    """The properties of a key without these hash fields, or None if nothing remains."""
    if not fields or properties is None or properties["type"] != "hash":
        return properties
    value = {field: text for field, text in properties["value"].items() if field not in fields}
    times = [time for field, time in zip(sorted(properties["value"]), properties["field expiry times"]) if field in value]
    return {**properties, "value": value, "field expiry times": times} if value else None


def _read_keys(client, keys):
    types = {key: kind for key, kind in zip(keys, client.pipeline(["TYPE", key] for key in keys)) if kind != "none"}
    values = client.pipeline(["XINFO", "STREAM", key, "FULL", "COUNT", 0] if kind == "stream" else [READS[kind][0], key, *READS[kind][1:]]
                             for key, kind in types.items())
    expiry_times = client.pipeline(["PEXPIRETIME", key] for key in types)
    hashes = {key: sorted(value) for key, value in zip(types, values) if types[key] == "hash" and value}
    field_times = dict(zip(hashes, client.pipeline(["HPEXPIRETIME", key, "FIELDS", len(f), *f] for key, f in hashes.items())))
    for (key, kind), value, expiry_time in zip(types.items(), values, expiry_times):
        assert not isinstance(value, Error), (key, value)
        properties = {"type": kind, "expiry time": expiry_time}
        if kind == "stream":
            properties.update(_stream_properties(value))
        elif kind == "string" and value.startswith(b"HYLL"):
            properties["value"] = value[:8] + value[16:]  # without the cached cardinality
        else:
            properties["value"] = sorted(value) if kind == "set" else value
        if kind == "array":
            properties["cursor"] = client("ARNEXT", key)
        if kind == "hash":
            if not value:  # all fields have expired, but the key has not been deleted yet
                continue
            properties["field expiry times"] = [-1] * len(value) if isinstance(field_times[key], Error) else field_times[key]
        yield key, properties


def _stream_properties(info):
    groups = info[b"groups"]
    ids = {entry[0] for entry in info[b"entries"]}
    # XNACK releases an entry: it stays pending with an empty consumer name.
    pending = [[entry for entry in group[b"pending"] if entry[1] or entry[0] in ids] for group in groups]
    return {
        **{name.decode(): info[name] for name in STREAM_PROPERTIES},
        **{name.decode(): info.get(name, default) for name, default in IDMP_DEFAULTS.items()},
        "IDMP records": (info.get(b"pids-tracked", 0), info.get(b"iids-tracked", 0)),
        "groups": [(group[b"name"], group[b"last-delivered-id"]) for group in groups],
        "entries-read": [group[b"entries-read"] for group in groups],
        "consumers": [[consumer[b"name"] for consumer in group[b"consumers"] if consumer[b"name"]] for group in groups],
        "unnamed consumer": [any(not consumer[b"name"] for consumer in group[b"consumers"]) for group in groups],
        "pending entries": [[entry[:2] for entry in entries] for entries in pending],
        "delivery times": [[entry[2] for entry in entries] for entries in pending],
        "delivery counts": [[entry[3] for entry in entries] for entries in pending],
        "released and deleted": [[entry for entry in group[b"pending"] if entry not in kept] for group, kept in zip(groups, pending)],
    }
