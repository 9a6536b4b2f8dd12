// SPDX-License-Identifier: BSD-3-Clause
//
// TS.READ, the only blocking command that replies with data when its wait ends without success.
#pragma once

#include <span>

#include "protocol/base/bytes.h"

namespace keel {
class Database;
class Reply;
}  // namespace keel

namespace keel::timeseries {

// The reply after a timeout, CLIENT UNBLOCK or the removal of the key. `words` are those of Wait::instead.
void write_available_samples(const Database& db, std::span<const Bytes> words, Reply& out);

}  // namespace keel::timeseries
