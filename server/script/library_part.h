// SPDX-License-Identifier: BSD-3-Clause
//
// The function libraries as a part of the dataset. A value is the code of one library. They survive FLUSHALL.
#pragma once

#include "datatypes/keyspace/dataset_part.h"

namespace keel::script {

class Libraries;

class LibraryPart final : public DatasetPart {
  public:
    LibraryPart(DatasetParts& parts, Libraries& libraries);

    [[nodiscard]] SavedValues save(Bytes field) const override;
    Status load(Bytes field, Bytes code) override;
    void clear() override;
    [[nodiscard]] bool is_empty() const override;
    void digest(DigestVisitor visit) const override;
    void begin_load(LoadMode mode) override;
    // Only running the code shows whether it loads. The child's own libraries are expendable.
    Status check(Bytes field, Bytes code) override { return load(field, code); }

  private:
    Libraries& libraries_;
    bool replaces_ = false;
};

}  // namespace keel::script
