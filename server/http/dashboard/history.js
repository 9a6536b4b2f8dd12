// SPDX-License-Identifier: BSD-3-Clause
//
// The points of the charts. The server reports totals, so rates and percentiles come from the difference between two
// consecutive replies of /api/status.
//
// Invariants:
//   1. Points ascend in `time`, which is the server's Unix time in seconds.
//   2. A value that is unknown is null or absent, and is drawn as a gap.
//   3. No difference spans a restart, CONFIG RESETSTAT or a pause in polling, so no rate is negative.

export const MAX_AGE_S = 600;
const MAX_INTERVAL_S = 10;

// `before` and `after` are [[upper bound in µs, calls], ...] in ascending order, or null without latency tracking.
function percentiles(before, after) {
    if (!before || !after) return {};
    const callsBefore = new Map(before);
    const buckets = after.map(([bound, calls]) => [bound, calls - (callsBefore.get(bound) || 0)]);
    const total = buckets.reduce((sum, [, calls]) => sum + calls, 0);
    if (total === 0 || buckets.some(([, calls]) => calls < 0)) return {};
    const percentile = percent => {
        let seen = 0;
        return buckets.find(([, calls]) => (seen += calls) * 100 >= total * percent)[0];
    };
    return {p50: percentile(50), p95: percentile(95), p99: percentile(99)};
}

function rates(before, after) {
    const seconds = (after.time_ms - before.time_ms) / 1000;
    const increase = counter => after.counters[counter] - before.counters[counter];
    const lookups = increase("hits") + increase("misses");
    return {
        requests: increase("commands") / seconds,
        errors: increase("errors") / seconds,
        evicted: increase("evicted") / seconds,
        expired: increase("expired") / seconds,
        hitRate: lookups > 0 ? increase("hits") / lookups : null,
        ...percentiles(before.latency, after.latency),
    };
}

function gauges({memory, clients}) {
    return {
        used: memory.used,
        rss: memory.rss,
        maxmemory: memory.max || null,
        connected: clients.connected,
        blocked: clients.blocked,
    };
}

// Why the counters started again from zero, or null if they did not.
function resetReason(before, after) {
    if (before.server.run_id !== after.server.run_id) return "Server restarted";
    const hasDecreased = Object.keys(after.counters).some(name => after.counters[name] < before.counters[name]);
    return hasDecreased ? "Statistics were reset" : null;
}

export class History {
    constructor() {
        this.points = [];
        this.previous = null;
        this.lastReset = null;  // {time, reason}, while it is within the charts' range
    }

    add(status) {
        const time = status.time_ms / 1000;
        const previous = this.previous;
        const point = {time, ...gauges(status)};
        this.previous = status;
        // The second condition holds for all points unless the server's clock was set back.
        this.points = this.points.filter(old => old.time >= time - MAX_AGE_S && old.time < time);
        if (this.lastReset && this.lastReset.time < time - MAX_AGE_S) this.lastReset = null;

        if (previous) {
            const reason = resetReason(previous, status);
            const seconds = time - previous.time_ms / 1000;
            if (reason) this.lastReset = {time, reason};
            if (!reason && seconds > 0 && seconds <= MAX_INTERVAL_S) Object.assign(point, rates(previous, status));
            else this.addGapBefore(time);
        }
        this.points.push(point);
    }

    addGapBefore(time) {
        const last = this.points[this.points.length - 1];
        if (last) this.points.push({time: (last.time + time) / 2});
    }
}
