// SPDX-License-Identifier: BSD-3-Clause
//
// Builds DOM nodes. Invariant: a string becomes a text node or an attribute value, and is never parsed as HTML.

import * as format from "./format.js";

const MAX_NAME_LENGTH = 120;
const MAX_TOOLTIP_LENGTH = 2000;
// Control and format characters are invisible, and the bidirectional ones reorder the text around them.
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

export function element(tag, attributes = {}, ...children) {
    const node = document.createElement(tag);
    for (const [attribute, value] of Object.entries(attributes)) node.setAttribute(attribute, value);
    node.append(...children);
    return node;
}

// Writes invisible characters as \xNN, as the server and redis-cli write bytes that are not printable.
export function visible(text) {
    const escapeByte = byte => `\\x${byte.toString(16).padStart(2, "0")}`;
    return text.replace(INVISIBLE, character => Array.from(new TextEncoder().encode(character), escapeByte).join(""));
}

// Keeps the end of a long text too, because similar keys usually differ there.
function shorten(text, maxLength) {
    const characters = Array.from(text);
    if (characters.length <= maxLength) return text;
    const tail = Math.floor(maxLength / 4);
    return `${characters.slice(0, maxLength - tail - 1).join("")}…${characters.slice(-tail).join("")}`;
}

// A name that a client chose, such as a key. Each run of non-ASCII characters is isolated, so that right-to-left text
// does not change the order of a key's segments or of a command's arguments.
export function name(text, maxLength = MAX_NAME_LENGTH) {
    const full = text === "" ? '""' : visible(text);
    const shown = shorten(full, maxLength);
    const runs = shown.split(/([^ -~]+)/).map((run, i) => i % 2 === 0 ? run : element("bdi", {}, run));
    const node = element("span", {class: "name"}, ...runs);
    if (shown !== full) node.title = shorten(full, MAX_TOOLTIP_LENGTH);
    return node;
}

export function nodeId(id) {
    return element("span", {class: "name short", title: id}, id.slice(0, 8));
}

// `tone` is "good", "warning", "critical", or "" for a neutral badge.
export function badge(text, tone = "") {
    return element("span", {class: `badge ${tone}`}, text);
}

export function detail(...children) {
    return element("span", {class: "detail"}, ...children);
}

export function shareBar(share) {
    const fill = element("span");
    fill.style.width = format.percent(Math.min(share, 1));
    return [element("span", {class: "share"}, fill), element("span", {}, format.percent(share))];
}

// Replaces only the children that differ, so that selected text and a screen reader's position survive a poll.
export function setChildren(parent, ...children) {
    const nodes = children.map(child => typeof child === "string" ? document.createTextNode(child) : child);
    nodes.forEach((node, i) => {
        const old = parent.childNodes[i];
        if (!old) parent.append(node);
        else if (!old.isEqualNode(node)) old.replaceWith(node);
    });
    while (parent.childNodes.length > nodes.length) parent.lastChild.remove();
}
