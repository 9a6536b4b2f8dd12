// SPDX-License-Identifier: BSD-3-Clause
//
// Reads and writes single objects of an archive: joins the store, the keys and the header format. Thread-safe.
//
// An Error is a failure of the store or of this machine, and says nothing about the object. A Defect is the object's.
#pragma once

#include <memory>
#include <variant>

#include "tools/backup/archive/header.h"
#include "tools/backup/store/envelope.h"
#include "tools/backup/store/object_store.h"

namespace keel::backup {

class Archive {
  public:
    using Reading = std::variant<Header, Defect>;

    [[nodiscard]] static Result<Archive> open(const StoreOptions& store, const std::string& key_file,
                                              const std::string& spool_directory);

    [[nodiscard]] ObjectStore& store() const { return *store_; }
    [[nodiscard]] Result<TempFile> create_temp_file() const { return TempFile::create(spool_directory_); }

    // May be repeated after an error. False: another writer has created an object of this name.
    [[nodiscard]] Result<bool> write(const ObjectName& name, const Header& header, const TempFile& payload) const;
    [[nodiscard]] Result<Reading> read_header(const ObjectName& name) const;
    // Fetches the whole object, but checks only its header.
    [[nodiscard]] Result<Reading> download(const ObjectName& name, TempFile& object) const;
    [[nodiscard]] Result<std::optional<Defect>> read_payload(const ObjectName& name, const TempFile& object,
                                                             const ByteConsumer& consume) const {
        return decode_payload(keys_, name.text(), object, consume);
    }

  private:
    [[nodiscard]] Reading parse_start(const ObjectName& name, const std::optional<std::string>& start) const;

    std::unique_ptr<ObjectStore> store_;
    KeyRing keys_;
    std::string spool_directory_;
};

}  // namespace keel::backup
