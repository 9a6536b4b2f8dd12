// SPDX-License-Identifier: BSD-3-Clause
//
// The search page. It scans all sections of the manual for the words of the query, which takes milliseconds at this
// size. Punctuation is matched literally, so that settings, INFO fields and error messages are found as they are typed.
"use strict";

const MAX_RESULTS = 50;
const EXCERPT_LENGTH = 240;
// The guides answer most questions, and the internals the fewest.
const WEIGHTS = [[/^(internals|testing|benchmarks)/, 0.4], [/^reference/, 0.7], [/^/, 1]];

// mkdocs puts a space after each link and each code span, also before punctuation.
function tidySpaces(text) {
    return text.replace(/\s+/g, " ").replace(/ ([,.;:)])(?= |$)/g, "$1");
}

// mkdocs lists each page with its whole text, followed by its sections.
function readSections(entries) {
    let pageTitle = "";
    return entries.flatMap(({location, title, text}) => {
        if (location.includes("#")) return [{location, pageTitle, title, text: tidySpaces(text)}];
        pageTitle = title;
        return [];
    });
}

// A word matches at the start of a word of the text. It loses a common suffix, so that "restoring" finds "restore".
function wordPattern(word) {
    const stem = word.replace(/^([a-z]{4,}?)(ing|ed|es|s|e|y)$/, "$1");
    return (/^\w/.test(stem) ? "(?<![a-z0-9])" : "") + stem.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}

function countMatches(text, pattern) {
    return (text.match(pattern) || []).length;
}

// Each word scores by its rarity in the manual and its frequency in the section, and more in a heading.
function rank(sections, words, phrase) {
    const rarities = words.map(word => {
        const matching = sections.filter(section => section.text.search(word) >= 0);
        return Math.log(1 + sections.length / (1 + matching.length));
    });
    const fullScore = rarities.reduce((sum, rarity) => sum + rarity);
    const results = [];
    for (const section of sections) {
        const scores = words.map((word, i) => {
            const count = countMatches(section.text, word);
            const inHeadings = 2 * (section.title.search(word) >= 0) + (section.pageTitle.search(word) >= 0);
            return rarities[i] * (inHeadings + 2 * count / (count + 1 + section.text.length / 1000));
        });
        if (!scores.some(score => score > 0)) continue;
        const phraseScore = countMatches(`${section.title} ${section.text}`, phrase) ? fullScore : 0;
        const [, weight] = WEIGHTS.find(([part]) => part.test(section.location));
        results.push({
            section,
            missing: scores.filter(score => score === 0).length,
            score: weight * scores.reduce((sum, score) => sum + score, phraseScore),
        });
    }
    const fewestMissing = Math.min(...results.map(result => result.missing));
    return results.filter(result => result.missing === fewestMissing).sort((a, b) => b.score - a.score);
}

function element(name, properties, ...children) {
    const node = Object.assign(document.createElement(name), properties);
    node.append(...children);
    return node;
}

function excerpt(text, anyWord, phrase) {
    const position = text.search(phrase) >= 0 ? text.search(phrase) : text.search(anyWord);
    const start = text.lastIndexOf(" ", position - EXCERPT_LENGTH / 4) + 1;
    const end = start + EXCERPT_LENGTH;
    const parts = text.slice(start, end).split(anyWord).map((part, i) => i % 2 ? element("mark", {}, part) : part);
    return element("p", {}, start > 0 ? "… " : "", ...parts, end < text.length ? " …" : "");
}

function describe(results) {
    if (results.length === 0) return "No section matches.";
    if (results[0].missing > 0) return "No section has all of these words. The sections below have some of them.";
    if (results.length > MAX_RESULTS) return `These are the best ${MAX_RESULTS} of ${results.length} sections.`;
    return results.length === 1 ? "One section matches." : `${results.length} sections match.`;
}

function showResults(sections, query) {
    const summary = document.getElementById("summary");
    const list = document.getElementById("results");
    const patterns = (query.toLowerCase().match(/[^\s"]+/g) || []).map(wordPattern);
    if (patterns.length === 0) {
        summary.textContent = "Enter a topic, a command, a setting or an error message.";
        list.replaceChildren();
        return;
    }
    const phrase = new RegExp(patterns.join("\\w* "), "gi");
    const anyWord = new RegExp(`((?:${patterns.join("|")})[a-z]*)`, "gi");
    const results = rank(sections, patterns.map(pattern => new RegExp(pattern, "gi")), phrase);
    summary.textContent = describe(results);
    list.replaceChildren(...results.slice(0, MAX_RESULTS).map(({section}) => element(
        "article", {},
        element("a", {href: section.location}, section.title),
        element("small", {}, section.location.replace(/\.html.*/, "")),
        excerpt(section.text, anyWord, phrase))));
}

function main() {
    const sections = readSections(window.searchEntries);
    const input = document.querySelector("input[name=q]");
    input.value = new URLSearchParams(window.location.search).get("q") || "";
    input.addEventListener("input", () => showResults(sections, input.value));
    input.focus();
    showResults(sections, input.value);
}

main();
