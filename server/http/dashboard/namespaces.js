// SPDX-License-Identifier: BSD-3-Clause
//
// The table of namespaces. Each row in /api/status has the name and the fields of a line of INFO namespaces.

import {badge, detail, name, shareBar} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

const NONE = "–";

const hitRate = ({hits, misses}) => hits + misses > 0 ? shareBar(hits / (hits + misses)) : NONE;
const keyCount = ({keys, feed_length: entries}) =>
    [format.integer(keys), ...entries > 0 ? [detail(`${format.integer(entries)} in its feed`)] : []];
const size = row => row.scanning ? badge("Scanning") : format.bytes(row.bytes);
const limitUsed = ({bytes, maxmemory}) =>
    maxmemory > 0 ? [...shareBar(bytes / maxmemory), detail(`of ${format.bytes(maxmemory)}`)] : NONE;

const NAMESPACES = {
    id: "namespace-list",
    title: "Keys by namespace",
    noteFor: () => "Hit rate, evicted keys and refused requests count from startup or CONFIG RESETSTAT.",
    columns: [
        {label: "Name", cell: row => [name(row.name), detail(row.policy)]},
        {label: "Consistency", cell: row => format.capitalize(row.consistency)},
        {label: "Keys", class: "number", cell: keyCount},
        {label: "Size", class: "number", cell: size},
        {label: "Limit used", class: "number", cell: limitUsed},
        {label: "Hit rate", class: "number", cell: hitRate},
        {label: "Evicted", class: "number", cell: row => format.integer(row.evicted)},
        {label: "Refused", class: "number", cell: row => format.integer(row.refused)},
    ],
};

export class Namespaces {
    constructor() {
        this.table = new Table("namespaces", NAMESPACES);
    }

    update({namespaces}) {
        this.table.update(namespaces.length > 0 ? {rows: namespaces} : null);
    }
}
