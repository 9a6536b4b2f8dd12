// SPDX-License-Identifier: BSD-3-Clause
//
// The table of the memory within `memory-limit`: the data, and the consumers of the pool that hold much.

import {shareBar} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

// By the names of the mem_pool_* fields of INFO memory.
const CONSUMERS = {
    connections: "Idle connections",
    client_buffers: "Client buffers",
    replication: "Replication",
    aof: "AOF",
    long_reads: "Snapshots and queries",
    scripts: "Scripts",
    tracking: "Client-side caching",
    features: "Other buffers",
    other: "Unattributed",
};
const MAX_CONSUMERS = 4;

const USE = {
    id: "memory-use",
    title: "Data and the largest consumers of the pool",
    columns: [
        {label: "Use", cell: row => row.name},
        {label: "Size", class: "number", cell: row => format.bytes(row.bytes)},
        {label: "Share of the limit", class: "number", cell: row => row.limit ? shareBar(row.bytes / row.limit) : "–"},
    ],
};

export class Pool {
    constructor() {
        this.use = new Table("memory-pool", USE);
    }

    update({server, memory}) {
        const {limit} = memory;
        const consumers = Object.entries(memory.pool)
            .filter(([, bytes]) => bytes > 0)
            .sort(([, a], [, b]) => b - a)
            .slice(0, MAX_CONSUMERS)
            .map(([name, bytes]) => ({name: CONSUMERS[name], bytes, limit}));
        const rows = [{name: "Data", bytes: memory.data, limit}, ...consumers];
        const note = limit > 0 ? `memory-limit is ${format.bytes(limit)}.` : "memory-limit is off.";
        this.use.update(server.mode === "sentinel" ? null : {rows, note});
    }
}
