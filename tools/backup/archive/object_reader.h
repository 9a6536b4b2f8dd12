// SPDX-License-Identifier: BSD-3-Clause
//
// Reads consecutive logs, or the parts of a base, and checks that they belong together. Several downloads run ahead,
// because a day of small logs would otherwise take thousands of round trips in sequence.
#pragma once

#include <deque>
#include <future>

#include "tools/backup/archive/catalog.h"

namespace keel::backup {

// The object's defect has been recorded in the catalog, which needs a refresh().
inline constexpr ErrorText kDefectFound{"the archive has an unusable object"};

class ObjectReader {
  public:
    // The closing object of a base, which has no payload, and then its parts.
    ObjectReader(Catalog& catalog, const Base& base);
    // Logs from `first` to number `last`. An empty `timeline_id` is not checked.
    ObjectReader(Catalog& catalog, const ObjectName& first, std::int64_t last, std::string timeline_id);

    [[nodiscard]] bool has_next() const { return unrequested_ > 0 || !downloads_.empty(); }
    // After kDefectFound, the caller may continue with the following object.
    [[nodiscard]] Result<Header> next();
    // Of the object that next() has returned.
    [[nodiscard]] Status read_payload(const ByteConsumer& consume);

  private:
    struct Download {
        ObjectName name;
        TempFile file;
        Archive::Reading reading;
    };

    void request_downloads();
    Error reject(const Defect& defect);

    Catalog& catalog_;
    ObjectName next_name_;
    std::int64_t unrequested_;
    std::string timeline_id_;
    std::string base_id_;
    std::deque<std::future<Result<Download>>> downloads_;
    std::optional<Download> current_;
    std::optional<Header> previous_;
};

}  // namespace keel::backup
