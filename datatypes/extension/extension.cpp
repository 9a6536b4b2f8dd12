// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/extension/extension.h"

namespace keel::extension {

void debug_digest(const ValueRef& value, DigestSink& sink) {
    HashChain chain{0};
    type_ops(value.type).hash_content(value, chain).finish();
    char bytes[sizeof(std::uint64_t)];
    store_le(bytes, chain.value());
    sink.ordered({bytes, sizeof(bytes)});
}

}  // namespace keel::extension
