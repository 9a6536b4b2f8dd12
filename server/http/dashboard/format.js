// SPDX-License-Identifier: BSD-3-Clause
//
// Formats numbers, times and labels. The page is in English, so the formats do not depend on the browser's locale.

const INTEGER = new Intl.NumberFormat("en-US", {maximumFractionDigits: 0});
const THREE_DIGITS = new Intl.NumberFormat("en-US", {maximumSignificantDigits: 3});
const CLOCK = new Intl.DateTimeFormat("en-GB", {hour: "2-digit", minute: "2-digit", second: "2-digit"});
const DATE = new Intl.DateTimeFormat("en-US", {month: "short", day: "numeric"});

function scaled(value, base, units) {
    let unit = 0;
    for (; value >= base - 0.5 && unit < units.length - 1; unit++) value /= base;
    return (value >= 100 ? INTEGER : THREE_DIGITS).format(value) + units[unit];
}

export const integer = value => INTEGER.format(value);
export const compact = value => scaled(value, 1000, ["", "k", "M", "G"]);
export const rate = value => value >= 10 ? integer(value) : String(Number(value.toFixed(1)));
export const bytes = value => scaled(value, 1024, [" B", " KiB", " MiB", " GiB", " TiB"]);
export const microseconds = value => scaled(value, 1000, [" µs", " ms", " s"]);
export const milliseconds = value => scaled(value, 1000, [" ms", " s"]);
export const percent = share => `${Number((share * 100).toFixed(1))}%`;
export const count = (value, noun) => `${integer(value)} ${noun}${value === 1 ? "" : "s"}`;
export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);
export const clock = unixSeconds => CLOCK.format(unixSeconds * 1000);

// The time of day, with the date unless that is today.
export function timestamp(unixSeconds) {
    const date = new Date(unixSeconds * 1000);
    const isToday = date.toDateString() === new Date().toDateString();
    return isToday ? clock(unixSeconds) : `${DATE.format(date)}, ${clock(unixSeconds)}`;
}

export function uptime(seconds) {
    const minutes = Math.floor(seconds / 60);
    const hours = Math.floor(minutes / 60);
    if (hours >= 24) return `${Math.floor(hours / 24)} d ${hours % 24} h`;
    if (hours > 0) return `${hours} h ${minutes % 60} min`;
    return minutes > 0 ? `${minutes} min` : `${seconds} s`;
}
