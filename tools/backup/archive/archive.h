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
    [[nodiscard]] Result<TempFile> create_temp_file() const;
    // The same archive, with temporary files in memory while the spool directory's disk is almost full.
    [[nodiscard]] Archive with_memory_fallback() const;

    // May be repeated after an error. False: another writer has created an object of this name.
    [[nodiscard]] Result<bool> write(const ObjectName& name, const Header& header, const TempFile& payload) const;
    [[nodiscard]] Result<Reading> read_header(const ObjectName& name) const;
    // A marker or a retention record, which has only a header. False: the name exists.
    [[nodiscard]] Result<bool> write_record(const std::string& name, Header header) const;
    // None: it is missing, or cannot be authenticated.
    [[nodiscard]] Result<std::optional<Header>> read_record(const std::string& name) const;
    // Fetches the whole object, but checks only its header.
    [[nodiscard]] Result<Reading> download(const ObjectName& name, TempFile& object) const;
    [[nodiscard]] Result<std::optional<Defect>> read_payload(const ObjectName& name, const TempFile& object,
                                                             const ByteConsumer& consume) const {
        return decode_payload(keys_, name.text(), object, consume);
    }

  private:
    [[nodiscard]] Result<std::optional<std::string>> read_header_bytes(const std::string& name) const;
    [[nodiscard]] Reading parse_start(const ObjectName& name, const std::optional<std::string>& start) const;

    std::shared_ptr<ObjectStore> store_;
    KeyRing keys_;
    std::string spool_directory_;
    bool has_memory_fallback_ = false;
};

}  // namespace keel::backup
