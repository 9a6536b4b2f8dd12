// SPDX-License-Identifier: BSD-3-Clause
//
// Defaults for Bloom and cuckoo filters that a command creates implicitly.
#pragma once

namespace keel {

struct FilterSettings {};

}  // namespace keel
