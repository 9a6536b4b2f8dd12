// SPDX-License-Identifier: BSD-3-Clause
//
// The totals of the search indexes. `search` in /api/status has the fields of INFO search without their prefix.

import {detail} from "./dom.js";
import * as format from "./format.js";
import {Table} from "./table.js";

const indexCount = ({number_of_indexes: count, building_indexes: building}) =>
    [format.integer(count), ...building > 0 ? [detail(`${format.integer(building)} building`)] : []];

const TOTALS = {
    id: "search-totals",
    title: "All indexes",
    noteFor: () => "Queries and timeouts count from startup or CONFIG RESETSTAT. FT.INFO describes a single index.",
    columns: [
        {label: "Indexes", cell: indexCount},
        {label: "Documents", class: "number", cell: row => format.integer(row.documents)},
        {label: "Size", class: "number", cell: row => format.bytes(row.used_memory_indexes)},
        {label: "Pending vectors", class: "number", cell: row => format.integer(row.pending_vectors)},
        {label: "Indexing failures", class: "number", cell: row => format.integer(row.indexing_failures)},
        {label: "Queries", class: "number", cell: row => format.integer(row.total_queries)},
        {label: "Timeouts", class: "number", cell: row => format.integer(row.query_timeouts)},
    ],
};

export class Search {
    constructor() {
        this.table = new Table("search", TOTALS);
    }

    update({search}) {
        this.table.update(search.number_of_indexes > 0 ? {rows: [search]} : null);
    }
}
