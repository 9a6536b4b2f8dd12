// SPDX-License-Identifier: BSD-3-Clause
//
// The Activity section: which charts there are, and which fields of a point (history.js) they show.

import {BINARY_STEPS, Chart} from "./chart.js";
import {setChildren} from "./dom.js";
import * as format from "./format.js";
import {History, MAX_AGE_S} from "./history.js";

const CHARTS = [
    {
        id: "requests",
        title: "Requests per second",
        series: [{label: "Commands", field: "requests", isFilled: true}, {label: "Errors", field: "errors"}],
        formatValue: format.rate,
        formatAxis: format.compact,
    },
    {
        id: "latency",
        title: "Command latency",
        series: [{label: "p50", field: "p50"}, {label: "p95", field: "p95"}, {label: "p99", field: "p99"}],
        formatValue: format.microseconds,
        formatAxis: format.microseconds,
        caption: ({latency}) => latency ? "execution time" : "latency-tracking is off",
        emptyText: ({latency}) => latency ? "No commands yet" : "Enable it with CONFIG SET latency-tracking yes",
    },
    {
        id: "hit-rate",
        title: "Hit rate",
        needsKeyspace: true,
        series: [{label: "Lookups that found their key", field: "hitRate", isFilled: true}],
        formatValue: format.percent,
        formatAxis: format.percent,
        steps: [0.25],
        emptyText: () => "No key lookups yet",
    },
    {
        id: "memory",
        title: "Memory",
        needsKeyspace: true,
        series: [
            {label: "Used", field: "used", isFilled: true},
            {label: "RSS", field: "rss"},
            {label: "maxmemory", field: "maxmemory"},
        ],
        formatValue: format.bytes,
        formatAxis: format.bytes,
        steps: BINARY_STEPS,
        caption: ({memory}) => memory.max ? `${format.percent(memory.data / memory.max)} of maxmemory` : "no maxmemory",
    },
    {
        id: "clients",
        title: "Clients",
        series: [{label: "Connected", field: "connected", isFilled: true}, {label: "Blocked", field: "blocked"}],
        formatValue: format.integer,
        formatAxis: format.compact,
        caption: ({clients}) => `maxclients ${format.integer(clients.max)}`,
    },
    {
        id: "evictions",
        title: "Evictions per second",
        needsKeyspace: true,
        series: [{label: "Evicted keys", field: "evicted", isFilled: true}, {label: "Expired keys", field: "expired"}],
        formatValue: format.rate,
        formatAxis: format.compact,
        caption: ({memory, namespaces}) => namespaces.length > 0 ? "all namespaces" : memory.policy,
    },
];

export class Activity {
    constructor() {
        this.history = new History();
        this.cursorTime = null;
        const parent = document.querySelector("#activity .charts");
        this.charts = CHARTS.map(definition => new Chart(parent, definition, time => {
            this.cursorTime = time;
            this.showNote();
        }));
    }

    update(status) {
        this.history.add(status);
        for (const chart of this.charts) chart.update(this.history.points, status);
        this.showNote();
    }

    showNote() {
        const reset = this.history.lastReset;
        let note = `Up to ${MAX_AGE_S / 60} minutes, while this page is visible`;
        if (reset) note = `${reset.reason} before ${format.clock(reset.time)}`;
        if (this.cursorTime) note = `Values at ${format.clock(this.cursorTime)}`;
        setChildren(document.getElementById("activity-note"), note);
    }
}
