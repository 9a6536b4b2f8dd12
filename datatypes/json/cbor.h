// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the CBOR (RFC 8949) in which Redis 8.8 saves a document: the JSON data model with definite lengths, and
// little-endian typed arrays (RFC 8746).
#pragma once

#include "datatypes/json/float_format.h"
#include "datatypes/json/value.h"
#include "protocol/base/result.h"

namespace keel::json {

// `widening` applies to typed arrays.
Result<Value> parse_cbor(Bytes input, Widening widening = Widening::shortest);

}  // namespace keel::json
