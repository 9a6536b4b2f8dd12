// SPDX-License-Identifier: BSD-3-Clause
//
// The table of backing stores in /api/status.

import {badge, name, shareBar} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

const hitRate = ({hits, misses}) => hits + misses > 0 ? shareBar(hits / (hits + misses)) : "–";

const STORES = {
    id: "store-list",
    title: "Stores",
    noteFor: () => "Hit rate and errors count from startup or CONFIG RESETSTAT. Hits include the negative cache.",
    columns: [
        {label: "Name", cell: row => name(row.name)},
        {label: "Breaker", cell: row => row.breaker_open ? badge("Open", "critical") : badge("Closed", "good")},
        {label: "Hit rate", class: "number", cell: hitRate},
        {label: "Errors", class: "number", cell: row => format.integer(row.errors)},
        {label: "Queued loads", class: "number", cell: row => format.integer(row.queued)},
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
