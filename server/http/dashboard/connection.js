// SPDX-License-Identifier: BSD-3-Clause
//
// Shows whether the data is live: the badge in the header, and a banner that explains a failed poll (poller.js).

import {element, setChildren, visible} from "./dom.js";
import * as format from "./format.js";

const RETRYING = "Retrying automatically.";
const FAILURES = {
    0: {label: "Disconnected", tone: "critical", advice: `The server does not respond. ${RETRYING}`},
    401: {label: "Login required", tone: "warning", advice: "Log in as an ACL user who may run INFO."},
    403: {label: "Not permitted", tone: "warning", advice: RETRYING},
    503: {label: "Server busy", tone: "warning", advice: RETRYING},
};

function show(label, tone, ...bannerContent) {
    const badge = document.getElementById("connection");
    badge.className = `badge ${tone}`;
    setChildren(badge, label);
    const banner = document.getElementById("banner");
    banner.className = tone;
    setChildren(banner, ...bannerContent);
}

function loginButton() {
    const button = element("button", {type: "button"}, "Log in");
    button.addEventListener("click", () => location.reload());
    return button;
}

export const showConnecting = () => show("Connecting", "");
export const showLive = () => show("Live", "good");
export const showPaused = () => show("Paused", "");

// `dataTime` is the Unix time of the data that remains on the page, or null if there is none.
export function showFailure({status, text}, dataTime) {
    const other = {label: `HTTP error ${status}`, tone: "critical", advice: RETRYING};
    const {label, tone, advice} = FAILURES[status] || other;
    const sentences = [
        text && status !== 401 ? format.capitalize(visible(text)).replace(/\.?$/, ".") : "",
        advice,
        dataTime ? `The data below is from ${format.timestamp(dataTime)}.` : "",
    ];
    const message = element("p", {}, element("strong", {}, `${label}. `), sentences.filter(Boolean).join(" "));
    show(label, tone, message, ...status === 401 ? [loginButton()] : []);
}
