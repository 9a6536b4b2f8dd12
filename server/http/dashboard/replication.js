// SPDX-License-Identifier: BSD-3-Clause
//
// The tables of other servers in /api/status: the primary, replicas, voters, and monitored primaries.

import {badge, name, nodeId} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

// A state in the API: its text and tone.
const REPLICA_STATES = {online: ["Online", "good"]};
const VOTER_STATES = {
    self: ["This server", ""],
    online: ["Online", "good"],
    away: ["Unreachable", "critical"],
    unknown: ["Unknown", ""],
};
const MONITORED_STATES = {
    ok: ["OK", "good"],
    sdown: ["Subjectively down", "warning"],
    odown: ["Objectively down", "critical"],
};

const stateBadge = (states, state) => badge(...states[state] || [state, "warning"]);
const ADDRESS = {label: "Address", cell: row => row.address ? name(row.address) : "Unknown"};

const PRIMARY = {
    id: "primary",
    title: "Primary",
    columns: [ADDRESS, {label: "Link", cell: row => row.link_up ? badge("Up", "good") : badge("Down", "critical")}],
};
const REPLICAS = {
    id: "replicas",
    title: "Replicas",
    emptyText: "No replica is connected.",
    columns: [
        ADDRESS,
        {label: "State", cell: row => stateBadge(REPLICA_STATES, row.state)},
        {label: "Offset lag", class: "number", cell: row => format.bytes(row.lag_bytes)},
        {label: "Time lag", class: "number", cell: row => format.milliseconds(row.lag_ms)},
    ],
};
const VOTERS = {
    id: "voters",
    title: "Voters",
    columns: [
        ADDRESS,
        {label: "State", cell: row => stateBadge(VOTER_STATES, row.state)},
        {label: "ID", cell: row => nodeId(row.id)},
    ],
};
const MONITORED = {
    id: "monitored",
    title: "Monitored primaries",
    emptyText: "No primary is monitored. Add one with SENTINEL MONITOR.",
    columns: [
        {label: "Name", cell: row => name(row.name)},
        {label: "State", cell: row => stateBadge(MONITORED_STATES, row.status)},
        ADDRESS,
        {label: "Replicas", class: "number", cell: row => format.integer(row.replicas)},
        {label: "Sentinels", class: "number", cell: row => format.integer(row.sentinels)},
    ],
};

export class Replication {
    constructor() {
        this.primary = new Table("replication", PRIMARY);
        this.replicas = new Table("replication", REPLICAS);
        this.voters = new Table("replication", VOTERS);
        this.monitored = new Table("sentinel", MONITORED);
    }

    update({server, primary, replicas, voters, monitored}) {
        this.primary.update(primary ? {rows: [primary]} : null);
        this.replicas.update(server.role === "primary" || replicas.length > 0 ? {rows: replicas} : null);
        this.voters.update(voters.length > 0 ? {rows: voters} : null);
        this.monitored.update(server.mode === "sentinel" ? {rows: monitored} : null);
    }
}
