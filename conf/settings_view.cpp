// SPDX-License-Identifier: BSD-3-Clause
#include "conf/settings_view.h"

#include "conf/settings.h"

namespace keel {

SettingsView::SettingsView(const Settings& settings)
    : network(settings.network),
      clients(settings.clients),
      tls(settings.tls),
      process(settings.process),
      logging(settings.logging),
      acl(settings.acl),
      memory(settings.memory),
      encodings(settings.encodings),
      filters(settings.filters),
      search(settings.search),
      timeseries(settings.timeseries),
      tier(settings.tier),
      stores(settings.stores),
      namespaces(settings.namespaces),
      snapshot(settings.snapshot),
      aof(settings.aof),
      replication(settings.replication),
      sites(settings.sites),
      cluster(settings.cluster),
      cluster_enabled(settings.cluster.enabled),
      scripting(settings.scripting),
      command_log(settings.command_log),
      latency(settings.latency),
      notifications(settings.notifications),
      debug(settings.debug),
      foreign(settings.foreign) {}

const SettingsView& default_settings() {
    static const Settings settings;
    static const SettingsView view{settings};
    return view;
}

}  // namespace keel
