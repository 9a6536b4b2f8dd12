// SPDX-License-Identifier: BSD-3-Clause
//
// One card with a table. A column is {label, class, cell}, where cell(row) returns a string, a node or an array of
// them. The first column identifies the row.
//
// The ARIA roles repeat what the elements mean, because some browsers drop that meaning with the phone layout.

import {badge, element, setChildren, visible} from "./dom.js";

function bodyRow(columns, row) {
    return element("tr", {role: "row"}, ...columns.map((column, i) => {
        const content = [column.cell(row)].flat();
        if (i === 0) return element("th", {scope: "row", role: "rowheader"}, ...content);
        return element("td", {role: "cell", class: column.class || "", "data-label": column.label}, ...content);
    }));
}

export class Table {
    constructor(section, {id, title, columns, emptyText, noteFor = () => ""}) {
        this.section = document.getElementById(section);
        this.columns = columns;
        this.emptyText = emptyText;
        this.noteFor = noteFor;
        const headers = columns.map(column =>
            element("th", {scope: "col", role: "columnheader", class: column.class || ""}, column.label));
        this.body = element("tbody", {role: "rowgroup"});
        this.table = element("table", {role: "table", "aria-labelledby": `${id}-heading`},
            element("thead", {role: "rowgroup"}, element("tr", {role: "row"}, ...headers)), this.body);
        this.placeholder = element("p", {class: "placeholder"});
        this.note = element("p", {class: "note"});
        this.card = element("section", {id, class: "card", hidden: ""},
            element("h3", {id: `${id}-heading`}, title), this.table, this.placeholder, this.note);
        this.section.querySelector(".tables").append(this.card);
    }

    // `data` is {rows, note} or {unavailable}. Without data the card is hidden, and so is a section without cards.
    update(data) {
        this.card.hidden = !data;
        this.section.hidden = !this.section.querySelector(".card:not([hidden])");
        const {rows = [], note = "", unavailable} = data || {};
        setChildren(this.body, ...rows.map(row => bodyRow(this.columns, row)));
        this.table.hidden = rows.length === 0;
        this.placeholder.hidden = rows.length > 0;
        if (unavailable) setChildren(this.placeholder, badge("Not available"), visible(unavailable));
        else setChildren(this.placeholder, this.emptyText || "");
        const notes = `${this.noteFor(rows)} ${visible(note)}`.trim();
        this.note.hidden = !notes;
        setChildren(this.note, notes);
    }
}
