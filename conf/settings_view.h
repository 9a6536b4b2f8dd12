// SPDX-License-Identifier: BSD-3-Clause
//
// All settings, for reading. A part of the server is lent this or, better, the one area that it needs.
//
// This file names the areas and none of their fields, so it stays the same when a parameter is added. Only code that
// includes the parameter's area (settings/replication.h) is then compiled again. Include the areas that you read.
//
// Code that runs for every request keeps a copy of the view, not a reference to it: that saves a load at each access.
#pragma once

namespace keel {

struct Network;
struct Clients;
struct Tls;
struct Process;
struct Logging;
struct Acl;
struct Memory;
struct Encodings;
struct FilterSettings;
struct SearchSettings;
struct TierSettings;
struct TimeSeriesSettings;
struct Snapshot;
struct Aof;
struct BackingStoreSettings;
struct NamespaceList;
struct Replication;
struct SiteSettings;
struct Cluster;
struct Scripting;
struct CommandLog;
struct Latency;
struct Notifications;
struct Debug;
struct Foreign;
struct Settings;

struct SettingsView {
    // `settings` must outlive the view.
    explicit SettingsView(const Settings& settings);

    const Network& network;
    const Clients& clients;
    const Tls& tls;
    const Process& process;
    const Logging& logging;
    const Acl& acl;
    const Memory& memory;
    const Encodings& encodings;
    const FilterSettings& filters;
    const SearchSettings& search;
    const TimeSeriesSettings& timeseries;
    const TierSettings& tier;
    const BackingStoreSettings& stores;
    const NamespaceList& namespaces;
    const Snapshot& snapshot;
    const Aof& aof;
    const Replication& replication;
    const SiteSettings& sites;
    const Cluster& cluster;
    const bool& cluster_enabled;  // for data commands, which need no other field of the area
    const Scripting& scripting;
    const CommandLog& command_log;
    const Latency& latency;
    const Notifications& notifications;
    const Debug& debug;
    const Foreign& foreign;
};

// What holds where the operator says nothing.
const SettingsView& default_settings();

}  // namespace keel
