// SPDX-License-Identifier: BSD-3-Clause
//
// Creates the server's services (server/core/service.h) with their dependencies: at startup, or when a setting first calls
// for them.
#pragma once

#include <memory>
#include <vector>

#include "protocol/base/result.h"

namespace keel {

class SearchService;
class Service;
class SiteService;
struct Server;

// The services that no other code calls. They are constructed before the ACL users, so they may add commands to the
// registry.
[[nodiscard]] std::vector<std::unique_ptr<Service>> make_features(Server& server);

[[nodiscard]] std::unique_ptr<SearchService> make_search(Server& server);
[[nodiscard]] std::unique_ptr<SiteService> make_sites(Server& server);
// In cluster mode, once all other parts exist.
void set_up_fanout(Server& server);

// The hook of the tier's settings.
Status configure_tier(Server& server);
// Creates and removes the stores and the namespaces' parts, and lets all services apply the settings.
void apply_feature_settings(Server& server);

}  // namespace keel
