// SPDX-License-Identifier: BSD-3-Clause
//
// The tables of keys, commands and users. Each id is a member of the reply of /api/tables.

import {badge, detail, name, shareBar} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

const MAX_CLIENT_NAME_LENGTH = 40;
const SIZE_UNITS = {hash: "field", list: "element", set: "member", zset: "member"};

function size(row) {
    if (row.type === "string") return format.bytes(row.size);
    if (row.type === "stream") return `${format.integer(row.size)} ${row.size === 1 ? "entry" : "entries"}`;
    return format.count(row.size, SIZE_UNITS[row.type] || "element");
}

function margin(row) {
    if (row.margin >= 1) return badge("Unreliable", "warning");  // too few keys of this prefix were in the sample
    return row.margin > 0 ? `±${format.percent(row.margin)}` : "exact";
}

// Quotes an argument whose boundaries would otherwise be unclear.
const quote = argument => /^$|[\s"]/.test(argument) ? `"${argument.replace(/"/g, '\\"')}"` : argument;
const inDatabase = (text, db) => db > 0 ? [name(text), detail(`database ${db}`)] : name(text);
const estimate = (row, text) => row.margin > 0 ? `≈ ${text}` : text;
const client = row => [row.client, detail(row.client_name ? name(row.client_name, MAX_CLIENT_NAME_LENGTH) : "")];

const TABLES = [
    {
        id: "hot_keys",
        title: "Hot keys",
        emptyText: "No data yet. Keys are sampled while this page is open.",
        columns: [
            {label: "Key", cell: row => inDatabase(row.key, row.db)},
            {label: "Share of CPU time", class: "number", cell: row => shareBar(row.share)},
        ],
    },
    {
        id: "big_keys",
        title: "Big keys",
        emptyText: "No keys found yet.",
        columns: [
            {label: "Key", cell: row => inDatabase(row.key, row.db)},
            {label: "Type", class: "short", cell: row => row.type},
            {label: "Size", class: "number", cell: size},
            {label: "Memory", class: "number", cell: row => format.bytes(row.bytes)},
        ],
    },
    {
        id: "prefixes",
        title: "Memory by prefix",
        noteFor: rows => rows.some(row => row.margin > 0) ? "Estimated from a sample, which can miss big keys." : "",
        emptyText: "No keys found yet.",
        columns: [
            {label: "Prefix", cell: row => inDatabase(row.prefix || "(none)", row.db)},
            {label: "Keys", class: "number", cell: row => estimate(row, format.integer(row.keys))},
            {label: "Memory", class: "number", cell: row => estimate(row, format.bytes(row.bytes))},
            {label: "Margin", class: "number", cell: margin},
            {label: "No TTL", class: "number", cell: row => format.percent(row.no_ttl_share)},
        ],
    },
    {
        id: "slowlog",
        title: "Slow commands",
        emptyText: "No slow commands to show.",
        columns: [
            {label: "Command", cell: row => name(row.command.map(quote).join(" "))},
            {label: "Duration", class: "number", cell: row => format.microseconds(row.duration_us)},
            {label: "Time", class: "short", cell: row => format.timestamp(row.time_s)},
            {label: "Client", cell: client},
        ],
    },
    {
        id: "users",
        title: "Users",
        emptyText: "No user has connected yet.",
        columns: [
            {label: "User", cell: row => [name(row.user), detail(row.limits)]},
            {label: "Clients", class: "number", cell: row => format.integer(row.connections)},
            {label: "Requests", class: "number", cell: row => format.integer(row.requests)},
            {label: "CPU time", class: "number", cell: row => format.microseconds(row.cpu_us)},
            {label: "Throttled", class: "number", cell: row => format.microseconds(row.throttled_us)},
        ],
    },
];

export class Workload {
    constructor() {
        this.tables = new Map(TABLES.map(definition => [definition.id, new Table("workload", definition)]));
    }

    update(reply) {
        for (const [id, table] of this.tables) table.update(reply[id]);
    }
}
