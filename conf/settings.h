// SPDX-License-Identifier: BSD-3-Clause
//
// What the operator may say, as plain fields. The initial value of a field is the default of its parameter: there is no
// second list of defaults.
//
//     file, command line, CONFIG SET --> parameters_*.cpp (name, range, help) --> Settings --> the parts
//
// Always true:
//   1. A field that counts bytes ends in `_bytes`, one that counts time in `_s`, `_ms` or `_us`.
//   2. Every field has exactly one parameter (a row in parameters_*.cpp), and only that row writes it while the
//      server takes settings. (Commands such as REPLICAOF write their fields through Config::edit.)
//   3. The order of the structs below is the order of keel.conf.
//
// Only conf and tests of settings include this file, because it changes with every parameter. All other code includes the
// areas that it reads (settings/replication.h). A part that needs several areas is lent a SettingsView.
//
// Not here: names and ranges (parameters_*.cpp), reading and writing files (config.h, rewrite.h).
#pragma once

#include "conf/settings/acl.h"
#include "conf/settings/aof.h"
#include "conf/settings/clients.h"
#include "conf/settings/cluster.h"
#include "conf/settings/encodings.h"
#include "conf/settings/filters.h"
#include "conf/settings/foreign.h"
#include "conf/settings/memory.h"
#include "conf/settings/namespaces.h"
#include "conf/settings/network.h"
#include "conf/settings/notifications.h"
#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/search.h"
#include "conf/settings/sites.h"
#include "conf/settings/snapshot.h"
#include "conf/settings/stores.h"
#include "conf/settings/tier.h"
#include "conf/settings/timeseries.h"
#include "conf/settings/tls.h"

namespace keel {

struct Settings {
    Network network;
    Clients clients;
    Tls tls;
    Process process;
    Logging logging;
    Acl acl;
    Memory memory;
    Encodings encodings;
    FilterSettings filters;
    SearchSettings search;
    TimeSeriesSettings timeseries;
    TierSettings tier;
    BackingStoreSettings stores;
    NamespaceList namespaces;
    Snapshot snapshot;
    Aof aof;
    Replication replication;
    SiteSettings sites;
    Cluster cluster;
    Scripting scripting;
    CommandLog command_log;
    Latency latency;
    Notifications notifications;
    Debug debug;
    Foreign foreign;
};

}  // namespace keel
