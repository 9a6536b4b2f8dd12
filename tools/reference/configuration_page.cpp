// SPDX-License-Identifier: BSD-3-Clause
#include "tools/reference/configuration_page.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "conf/parameters.h"
#include "conf/settings.h"

namespace keel {

namespace {

constexpr Bytes kGeneratedMarker =
    "<!-- Generated from the parameter definitions by keel-reference (CONTRIBUTING.md). Do not edit below. -->\n";

struct SettingsSection {
    Bytes heading;
    void (*add)(Rows&);
};

constexpr SettingsSection kSettingsSections[] = {
    {"Network, clients and TLS", add_network_rows},
    {"Process, logging and access control", add_process_rows},
    {"Memory and encodings", add_data_rows},
    {"Compression and the disk tier", add_tier_rows},
    {"Backing stores", add_store_rows},
    {"Namespaces", add_namespace_rows},
    {"Bloom and cuckoo filters", add_filter_rows},
    {"Search and vector queries", add_search_rows},
    {"Time series", add_timeseries_rows},
    {"Persistence", add_persistence_rows},
    {"Replication and voters", add_replication_rows},
    {"Active-active", add_site_rows},
    {"Cluster", add_cluster_rows},
    {"Scripting, slow log, latency and notifications", add_observation_rows},
    {"Unsupported settings", add_foreign_rows},
};

// Escapes what Markdown would take for a cell boundary, emphasis or a formula.
std::string plain_cell(Bytes text) {
    std::string out;
    for (const char c : text) {
        if (c == '|' || c == '*' || c == '$') out += '\\';
        out += c;
    }
    return out;
}

std::string names_cell(const Parameter& parameter) {
    std::string out = fmt::format("`{}`", parameter.name());
    for (const Bytes alias : parameter.aliases()) out += fmt::format("<br>`{}`", alias);
    return out;
}

// As in a configuration file: "64mb" rather than the number of bytes that CONFIG GET returns.
std::string default_cell(const Parameter& parameter) {
    if (parameter.default_text().empty()) return "unset";
    std::string out;
    for (const std::string& value : parameter.file_values(Settings{}))
        out += fmt::format("{}`{}`", out.empty() ? "" : "<br>", value);
    return out;
}

Bytes config_set_cell(const Parameter& parameter) {
    if (!parameter.is_mutable()) return "no";
    return parameter.is(ParameterFlag::guarded) ? "protected" : "yes";
}

std::string settings_table(const SettingsSection& section) {
    Rows definitions;
    section.add(definitions);
    std::string out = fmt::format(
        "\n## {}\n\n| setting | default | values | CONFIG SET | description |\n| --- | --- | --- | --- | --- |\n",
        section.heading);
    for (const Parameter& parameter : definitions) {
        if (parameter.is_ignored()) continue;
        out += fmt::format("| {} | {} | {} | {} | {}{} |\n", names_cell(parameter), default_cell(parameter),
                           parameter.accepted_values(), config_set_cell(parameter), plain_cell(parameter.help()),
                           parameter.is(ParameterFlag::hidden) ? " Hidden." : "");
    }
    return out;
}

// Settings that are ignored for the same reason share a line.
std::string ignored_settings_table() {
    std::vector<std::pair<Bytes, std::string>> names_by_reason;
    for (const Parameter& parameter : parameters()) {
        if (!parameter.is_ignored()) continue;
        const auto found = std::find_if(names_by_reason.begin(), names_by_reason.end(),
                                        [&](const auto& line) { return line.first == parameter.help(); });
        if (found == names_by_reason.end())
            names_by_reason.emplace_back(parameter.help(), names_cell(parameter));
        else
            found->second += "<br>" + names_cell(parameter);
    }
    std::string out = R"(
## Ignored settings

These settings have no effect. keel accepts them, returns them in CONFIG GET and keeps them in CONFIG REWRITE. It logs a
warning when one is set in a file, on the command line or by CONFIG SET.

| setting | reason |
| --- | --- |
)";
    for (const auto& [reason, names] : names_by_reason) out += fmt::format("| {} | {} |\n", names, plain_cell(reason));
    return out;
}

}  // namespace

std::optional<std::string> configuration_page(Bytes page) {
    const std::size_t marker = page.find(kGeneratedMarker);
    if (marker == Bytes::npos) return std::nullopt;
    std::string out{page.substr(0, marker + kGeneratedMarker.size())};
    for (const SettingsSection& section : kSettingsSections) out += settings_table(section);
    return out + ignored_settings_table();
}

}  // namespace keel
