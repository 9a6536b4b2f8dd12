// SPDX-License-Identifier: BSD-3-Clause
//
// The server's current problems with their remedies, critical ones first.

import {badge, element, setChildren, visible} from "./dom.js";
import * as format from "./format.js";

const isCritical = problem => problem.severity === "critical";

function item(problem) {
    const [label, tone] = isCritical(problem) ? ["Critical", "critical"] : ["Warning", "warning"];
    return element("li", {class: `card ${tone}`, "data-problem": problem.id},
        element("h3", {}, badge(label, tone), visible(problem.summary)),
        element("p", {}, element("strong", {}, "Remedy: "), visible(problem.remedy)));
}

export function showProblems(problems, isStale) {
    const heading = document.getElementById("problems-heading");
    const text = problems.length > 0 ? format.count(problems.length, "problem") : "No problems detected";
    setChildren(heading, isStale ? `${text} at the last update` : text);
    heading.classList.toggle("plain", problems.length === 0);
    heading.classList.toggle("good", problems.length === 0 && !isStale);
    const sorted = [...problems].sort((a, b) => isCritical(b) - isCritical(a));
    setChildren(document.querySelector("#problems ul"), ...sorted.map(item));
}
