// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/access.h"

#include "datatypes/extension/extension.h"
#include "datatypes/timeseries/query/hooks.h"

namespace keel::timeseries {

Result<Series*> write_series(Context& cx, const Key& key) {
    KEEL_TRY(Series* const series, extension::write<Series>(cx, key));
    if (series != nullptr) before_modify(cx.db(), *series);
    return series;
}

Result<Series*> write_existing_series(Context& cx, const Key& key) {
    KEEL_TRY(Series* const series, write_series(cx, key));
    if (series == nullptr) return kNoSuchSeries;
    return series;
}

const Series* peek_series(const Database& db, Bytes key) {
    const Entry* const entry = db.peek(key);
    return entry != nullptr && entry->type() == Series::kType ? static_cast<const Series*>(entry->payload()) : nullptr;
}

}  // namespace keel::timeseries
