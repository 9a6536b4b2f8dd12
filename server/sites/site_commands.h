// SPDX-License-Identifier: BSD-3-Clause
//
// The definitions of SITE, for operators and clients, and of SITELINK, for other sites.
#pragma once

#include <memory>
#include <span>

#include "datatypes/command/spec.h"

namespace keel {

class SiteService;

class SiteCommands {
  public:
    explicit SiteCommands(const std::unique_ptr<SiteService>& service) : service_(service) {}
    static std::span<const CommandSpec> rows();

    template <Status (*kHandler)(SiteService&, Context&)>
    Status run(Context& cx) {
        return kHandler(*service_, cx);
    }

  private:
    const std::unique_ptr<SiteService>& service_;
};

}  // namespace keel
