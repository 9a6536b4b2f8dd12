// SPDX-License-Identifier: BSD-3-Clause
//
// Makes a command that changes a definition cluster-wide: `.run = change_definition<ft_create>`.
#pragma once

#include "datatypes/command/context.h"

namespace keel::search {

Status run_definition_change(Context& cx, Handler::Plain handler);

template <Handler::Plain kHandler>
Status change_definition(Context& cx) {
    return run_definition_change(cx, kHandler);
}

}  // namespace keel::search
