// SPDX-License-Identifier: BSD-3-Clause
//
// Polls one endpoint of the JSON API. At most one request is in flight, and no callback runs after stop().
//
// A failure is {status, text}: the HTTP status and the server's explanation, or status 0 if there was no valid reply.

// A slow request is reported early but aborted late: the browser may be showing its login dialog for it.
const REPORT_AFTER_MS = 5000;
const ABORT_AFTER_MS = 30000;
const MAX_ERROR_LENGTH = 300;
const NO_REPLY = {status: 0, text: ""};

async function request(url, signal) {
    try {
        const response = await fetch(url, {cache: "no-store", signal});
        if (response.ok) return {data: await response.json()};
        // A reverse proxy may answer with an HTML page, which is of no use here.
        const isText = (response.headers.get("Content-Type") || "").startsWith("text/plain");
        const body = await response.text();
        return {failure: {status: response.status, text: isText ? body.trim().slice(0, MAX_ERROR_LENGTH) : ""}};
    } catch (error) {
        return {failure: NO_REPLY};
    }
}

export class Poller {
    constructor(path, intervalMs, onData, onFailure) {
        // fetch() rejects a relative URL if the page was opened as http://user:password@host/.
        this.url = new URL(path, location.origin + location.pathname);
        this.intervalMs = intervalMs;
        this.onData = onData;
        this.onFailure = onFailure;
        this.controller = null;  // of the latest request; null while stopped
        this.timers = [];
    }

    start() {
        if (!this.controller) this.poll();
    }

    stop() {
        if (this.controller) this.controller.abort();
        this.controller = null;
        this.timers.forEach(clearTimeout);
    }

    async poll() {
        const startedMs = performance.now();
        const controller = new AbortController();
        this.controller = controller;
        this.timers = [
            setTimeout(() => this.onFailure(NO_REPLY), REPORT_AFTER_MS),
            setTimeout(() => controller.abort(), ABORT_AFTER_MS),
        ];
        const {data, failure} = await request(this.url, controller.signal);
        if (this.controller !== controller) return;

        this.timers.forEach(clearTimeout);
        const delayMs = Math.max(this.intervalMs - (performance.now() - startedMs), this.intervalMs / 2);
        this.timers = [setTimeout(() => this.poll(), delayMs)];
        if (failure) this.onFailure(failure);
        else this.onData(data);
    }
}
