// SPDX-License-Identifier: BSD-3-Clause
//
// The files of dashboard/. The build embeds them (tools/embed_files.cmake).
#pragma once

#include <span>

#include "protocol/base/bytes.h"

namespace keel {

struct DashboardFile {
    Bytes path;  // "/index.html"
    Bytes content;
};

[[nodiscard]] std::span<const DashboardFile> dashboard_files();

}  // namespace keel
