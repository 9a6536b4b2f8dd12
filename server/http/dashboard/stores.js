// SPDX-License-Identifier: BSD-3-Clause
//
// The table of backing stores in /api/status.

import {badge, detail, name, shareBar} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

const FENCE_BADGES = {
    none: ["None"],
    acquiring: ["Acquiring", "warning"],
    held: ["Held", "good"],
    refused: ["Refused", "critical"],
};

const inWriteModes = cell => row => row.mode === "read-through" ? "–" : cell(row);
const hitRate = ({hits, misses}) => hits + misses > 0 ? shareBar(hits / (hits + misses)) : "–";

const STORES = {
    id: "store-list",
    title: "Stores",
    noteFor: () => "Hit rate and errors count from startup or CONFIG RESETSTAT. Hits include the negative cache.",
    columns: [
        {label: "Name", cell: row => [name(row.name), detail(row.mode)]},
        {label: "Breaker", cell: row => row.breaker_open ? badge("Open", "critical") : badge("Closed", "good")},
        {label: "Fence", cell: inWriteModes(row => badge(...FENCE_BADGES[row.fence]))},
        {label: "Hit rate", class: "number", cell: hitRate},
        {label: "Errors", class: "number", cell: row => format.integer(row.errors)},
        {label: "Queued loads", class: "number", cell: row => format.integer(row.queued)},
        {label: "Pending keys", class: "number", cell: inWriteModes(row => format.integer(row.pending))},
        {label: "Failed keys", class: "number", cell: inWriteModes(row => format.integer(row.failed))},
        {label: "Connectors", class: "number", cell: row => format.integer(row.connectors)},
    ],
};

export class Stores {
    constructor() {
        this.table = new Table("stores", STORES);
    }

    update({stores}) {
        this.table.update(stores.length > 0 ? {rows: stores} : null);
    }
}
