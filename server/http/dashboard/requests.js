// SPDX-License-Identifier: BSD-3-Clause
//
// The table of LATENCY REQUESTS. Each request has a bar of its phases, and all bars share one scale. The legend below
// a bar repeats it as text, because there are more phases than colors.

import {badge, detail, element, name} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

const MAX_NAME_LENGTH = 40;
const SERIES = {
  execution: 1, fsync: 2, aof_write: 2, cold_value: 2, database: 3, write_through: 3, quorum: 4, queue: 6,
};
const OTHER_SERIES = 5;

const color = phase => phase.is_idle ? "idle" : `series-${SERIES[phase.name] || OTHER_SERIES}`;
const describe = phase => `${phase.name} ${format.microseconds(phase.duration_us)}`;

// Idle time, as in BLPOP, is left out: an hour of it would hide everything else.
function bar(row) {
    const parts = row.phases.filter(phase => !phase.is_idle).map(phase => {
        const part = element("span", {class: color(phase), title: describe(phase)});
        part.style.width = format.percent(phase.duration_us / row.scaleUs);
        return part;
    });
    return element("div", {class: "phase-bar", "aria-hidden": "true"}, ...parts);
}

// The total of each phase, longest first.
function legend(row) {
    const totals = new Map();
    for (const phase of row.phases) {
        if (!totals.has(phase.name)) totals.set(phase.name, {...phase, duration_us: 0});
        totals.get(phase.name).duration_us += phase.duration_us;
    }
    const phases = [...totals.values()].sort((a, b) => b.duration_us - a.duration_us);
    return element("ul", {class: "phase-legend"}, ...phases.map(phase =>
        element("li", {class: color(phase)}, describe(phase) + (phase.is_idle ? " (idle)" : ""))));
}

function request(row) {
    const parts = [name([row.command.toUpperCase().replace("|", " "), ...row.keys].join(" "))];
    if (row.error) parts.push(" ", badge(row.error, "critical"));
    return [...parts, detail(row.db > 0 ? `database ${row.db}, ` : "", "trace ", name(row.trace_id))];
}

function client(row) {
    const clientName = row.client_name ? [", ", name(row.client_name, MAX_NAME_LENGTH)] : [];
    return [row.client, detail(name(row.user, MAX_NAME_LENGTH), ...clientName)];
}

export class Requests {
    constructor() {
        this.table = new Table("workload", {
            id: "slow_requests",
            title: "Slowest requests",
            emptyText: "No recent request was sampled, or took longer than trace-slower-than.",
            columns: [
                {label: "Request", cell: request},
                {label: "Duration", class: "number", cell: row => format.microseconds(row.duration_us)},
                {label: "Phases", class: "phases", cell: row => [bar(row), legend(row)]},
                {label: "Time", class: "short", cell: row => format.timestamp(row.time_s)},
                {label: "Client", cell: client},
            ],
        });
    }

    update(data) {
        const rows = (data && data.rows) || [];
        const scaleUs = Math.max(1, ...rows.map(row => row.active_us));
        this.table.update(data && {...data, rows: rows.map(row => ({...row, scaleUs}))});
    }
}
