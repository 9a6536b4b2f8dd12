// SPDX-License-Identifier: BSD-3-Clause
//
// One card with a time series chart, drawn by uPlot. Its legend shows the latest values as text, or those under the
// pointer. Series differ in their line style as well as their color. The charts are defined in activity.js.
/* global uPlot */

import {element, setChildren} from "./dom.js";
import * as format from "./format.js";

const MIN_RANGE_S = 30;
const LINE_STYLES = [{name: "solid", dash: []}, {name: "dashed", dash: [6, 3]}, {name: "dotted", dash: [2, 3]}];
const multiples = (base, factors) => [0, 1, 2, 3, 4].flatMap(power => factors.map(factor => factor * base ** power));
const DECIMAL_STEPS = multiples(1000, [1, 2, 5, 10, 20, 50, 100, 200, 500]);
export const BINARY_STEPS = multiples(1024, [1, 2, 4, 8, 16, 32, 64, 128, 256, 512]);

const theme = property => getComputedStyle(document.documentElement).getPropertyValue(property).trim();

// A value between two gaps has no line, so it needs a dot.
function isolatedPoints(plot, series) {
    const values = plot.data[series];
    const isGap = i => values[i] === null || values[i] === undefined;
    return [...values.keys()].filter(i => !isGap(i) && isGap(i - 1) && isGap(i + 1));
}

function seriesOptions(series, i) {
    const color = () => theme(`--series-${i + 1}`);
    return {
        stroke: color,
        fill: series.isFilled ? () => `${color()}1a` : undefined,
        width: 1.5,
        dash: LINE_STYLES[i].dash.map(length => length * devicePixelRatio),
        points: {show: false, filter: isolatedPoints, size: 4, fill: color},
    };
}

function plotOptions({series, formatAxis, steps = DECIMAL_STEPS}) {
    const axis = {stroke: () => theme("--muted"), font: `11px ${theme("--font")}`, ticks: {show: false}};
    // Zero, and at most four steps above it.
    const stepFor = max => steps.find(step => step * 4 >= max) || max;
    const rangeFor = max => [0, Math.ceil(max / stepFor(max)) * stepFor(max)];
    const splitsFor = max => [0, 1, 2, 3, 4].map(i => i * stepFor(max)).filter(value => value <= max);
    return {
        legend: {show: false},
        padding: [8, 6, 0, 0],
        cursor: {y: false, drag: {x: false, y: false}, points: {show: false}, sync: {key: "activity"}},
        scales: {
            x: {range: (plot, min, max) => [Math.min(min, max - MIN_RANGE_S), max]},
            y: {range: (plot, min, max) => rangeFor(Math.max(max, 1))},
        },
        axes: [
            {
                ...axis,
                size: 24,
                gap: 9,
                space: 70,
                grid: {show: false},
                // A label near the right edge would be cut off.
                values: (plot, times) => times.map(time =>
                    plot.valToPos(time, "x") > plot.bbox.width / devicePixelRatio - 20 ? "" : format.clock(time)),
            },
            {
                ...axis,
                size: 58,
                grid: {stroke: () => theme("--grid"), width: 1},
                splits: (plot, index, min, max) => splitsFor(max),
                values: (plot, values) => values.map(value => value === 0 ? "0" : formatAxis(value)),
            },
        ],
        series: [{}, ...series.map(seriesOptions)],
    };
}

export class Chart {
    // `onCursor` receives the time under the pointer, or null.
    constructor(parent, definition, onCursor) {
        this.definition = definition;
        this.values = definition.series.map(() => element("dd"));
        const legend = definition.series.map((series, i) => {
            const line = element("span", {class: `line series-${i + 1} ${LINE_STYLES[i].name}`});
            return element("div", {}, element("dt", {}, line, series.label), this.values[i]);
        });
        const area = element("div", {class: "plot"});
        this.caption = element("span", {class: "note"});
        this.placeholder = element("p", {class: "note"});
        this.card = element("section", {id: definition.id, class: "card chart"},
            element("div", {class: "card-head"}, element("h3", {}, definition.title), this.caption),
            element("dl", {class: "readout"}, ...legend), area);
        parent.append(this.card);

        const setCursor = plot => {
            this.showValues(plot);
            onCursor(Number.isInteger(plot.cursor.idx) ? plot.data[0][plot.cursor.idx] : null);
        };
        const options = {...plotOptions(definition), width: 300, height: 140, hooks: {setCursor: [setCursor]}};
        this.plot = new uPlot(options, [[], ...definition.series.map(() => [])], area);
        this.plot.root.setAttribute("role", "img");
        this.plot.root.setAttribute("aria-label", `${definition.title} over time`);
        area.append(this.placeholder);

        new ResizeObserver(() => {
            if (area.clientWidth > 0) this.plot.setSize({width: area.clientWidth, height: area.clientHeight});
        }).observe(area);
        matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.plot.redraw());
    }

    update(points, status) {
        const {series, caption, emptyText, needsKeyspace} = this.definition;
        this.card.hidden = Boolean(needsKeyspace) && status.server.mode === "sentinel";
        const columns = series.map(({field}) => points.map(point => field in point ? point[field] : null));
        this.plot.setData([points.map(point => point.time), ...columns]);
        this.showValues(this.plot);
        setChildren(this.caption, caption ? caption(status) : "");
        this.placeholder.hidden = columns[0].some(value => value !== null);
        setChildren(this.placeholder, emptyText && points.length > 1 ? emptyText(status) : "No data yet");
    }

    showValues(plot) {
        const index = Number.isInteger(plot.cursor.idx) ? plot.cursor.idx : plot.data[0].length - 1;
        this.values.forEach((node, i) => {
            const value = plot.data[i + 1][index];
            setChildren(node, Number.isFinite(value) ? this.definition.formatValue(value) : "–");
        });
    }
}
