// SPDX-License-Identifier: BSD-3-Clause
//
// The slot map of a cluster: a bar of all hash slots, and a table with a row for each primary. A primary has the same
// number and color in both.

import {badge, element, name, nodeId, setChildren} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

const SLOT_COUNT = 16384;
const COLOR_COUNT = 6;
const MAX_LISTED_RANGES = 8;
const MIN_LABELED_SLOTS = SLOT_COUNT / 20;
const SVG = "http://www.w3.org/2000/svg";

const length = ([first, last]) => last - first + 1;
const rangeText = ([first, last]) => first === last ? String(first) : `${first}–${last}`;
const slotCount = row => row.ranges.reduce((sum, range) => sum + length(range), 0);
const firstSlot = row => row.ranges.length > 0 ? row.ranges[0][0] : SLOT_COUNT;
const colorClass = row => row.is_failing ? "series-failing" : `series-${(row.number - 1) % COLOR_COUNT + 1}`;

function unassignedRanges(primaries) {
    const assigned = primaries.flatMap(row => row.ranges).sort((a, b) => a[0] - b[0]);
    const ranges = [];
    let next = 0;
    for (const [first, last] of [...assigned, [SLOT_COUNT, SLOT_COUNT]]) {
        if (first > next) ranges.push([next, first - 1]);
        next = last + 1;
    }
    return ranges;
}

function rangeList({ranges}) {
    if (ranges.length === 0) return "none";
    const listed = ranges.slice(0, MAX_LISTED_RANGES).map(range => element("span", {class: "short"}, rangeText(range)));
    const more = ranges.length - listed.length;
    return [...listed.flatMap(node => [", ", node]).slice(1), more > 0 ? ` and ${format.integer(more)} more` : ""];
}

function owner(row) {
    if (row.isUnassigned) return [element("span", {class: "slot-key unassigned"}, "\u00a0"), "Unassigned"];
    const key = element("span", {class: `slot-key ${colorClass(row)}`}, String(row.number));
    return [key, name(row.address), ...row.is_self ? [" ", badge("This server")] : []];
}

function state(row) {
    if (row.isUnassigned) return badge("Not served", "critical");
    return row.is_failing ? badge("Failing", "critical") : badge("OK", "good");
}

// One path for each primary keeps the page small even if every slot is a range of its own.
function drawRanges(primaries) {
    const svg = document.createElementNS(SVG, "svg");
    svg.setAttribute("viewBox", `0 0 ${SLOT_COUNT} 1`);
    svg.setAttribute("preserveAspectRatio", "none");
    for (const row of primaries) {
        const path = svg.appendChild(document.createElementNS(SVG, "path"));
        path.setAttribute("class", colorClass(row));
        path.setAttribute("d", row.ranges.map(range => `M${range[0]} 0h${length(range)}v1H${range[0]}z`).join(""));
    }
    return svg;
}

function rangeLabels(row) {
    return row.ranges.filter(range => length(range) >= MIN_LABELED_SLOTS).map(range => {
        const label = element("span", {}, row.is_failing ? `${row.number} ✕` : String(row.number));
        label.style.left = `${100 * range[0] / SLOT_COUNT}%`;
        label.style.width = `${100 * length(range) / SLOT_COUNT}%`;
        return label;
    });
}

const SLOTS = {
    id: "slots",
    title: "Slot map",
    columns: [
        {label: "Primary", cell: owner},
        {label: "State", cell: state},
        {label: "ID", class: "short", cell: row => row.isUnassigned ? "–" : nodeId(row.id)},
        {label: "Ranges", cell: rangeList},
        {label: "Slots", class: "number", cell: row => format.integer(slotCount(row))},
        {label: "Replicas", class: "number", cell: row => row.isUnassigned ? "–" : format.integer(row.replicas)},
    ],
};

export class SlotMap {
    constructor() {
        this.table = new Table("cluster", SLOTS);
        this.bar = element("div", {class: "slot-bar"});
        const scale = element("div", {class: "slot-scale note"},
            element("span", {}, "0"), element("span", {}, String(SLOT_COUNT - 1)));
        this.figure = element("div", {role: "img", "aria-label": "Hash slots by primary"}, this.bar, scale);
        this.table.card.firstChild.after(this.figure);
    }

    update(data) {
        this.figure.hidden = !data || !data.rows;
        if (this.figure.hidden) {
            this.table.update(data);
            return;
        }
        const sorted = [...data.rows].sort((a, b) => firstSlot(a) - firstSlot(b));
        const primaries = sorted.map((row, i) => ({...row, number: i + 1}));
        const ranges = unassignedRanges(primaries);
        setChildren(this.bar, drawRanges(primaries), ...primaries.flatMap(rangeLabels));
        const unassigned = ranges.length > 0 ? [{isUnassigned: true, ranges}] : [];
        this.table.update({...data, rows: [...primaries, ...unassigned]});
    }
}
