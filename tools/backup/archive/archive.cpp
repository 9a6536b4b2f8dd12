// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/archive/archive.h"

namespace keel::backup {

namespace {

constexpr std::size_t kFirstReadBytes = 4096;

Result<std::string> read_file_start(const TempFile& file, std::size_t size) {
    std::string start(size, '\0');
    KEEL_TRY(const std::size_t read, file.read(0, start.data(), size));
    start.resize(read);
    return start;
}

}  // namespace

Result<Archive> Archive::open(const StoreOptions& store, const std::string& key_file,
                              const std::string& spool_directory) {
    Archive archive;
    if (!key_file.empty()) {
        KEEL_TRY(archive.keys_, KeyRing::load(key_file));
    }
    KEEL_TRY(archive.store_, open_store(store));
    archive.spool_directory_ = spool_directory;
    return archive;
}

Result<bool> Archive::write(const ObjectName& name, const Header& header, const TempFile& payload) const {
    KEEL_TRY(TempFile object, create_temp_file());
    KEEL_TRY(encode_object(keys_, name.text(), header.text(), payload, object));
    KEEL_TRY(const bool created, store_->create(name.text(), object));
    if (created) return true;
    KEEL_TRY(const Reading existing, read_header(name));
    const Header* const stored = std::get_if<Header>(&existing);
    return stored != nullptr && stored->id == header.id;
}

Result<Archive::Reading> Archive::read_header(const ObjectName& name) const {
    KEEL_TRY(auto start, store_->read_start(name.text(), kFirstReadBytes));
    if (start && header_extent(*start) > kFirstReadBytes) {
        KEEL_TRY(start, store_->read_start(name.text(), header_extent(*start)));
    }
    return parse_start(name, start);
}

Result<Archive::Reading> Archive::download(const ObjectName& name, TempFile& object) const {
    KEEL_TRY(const bool exists, store_->download(name.text(), object));
    if (!exists) return parse_start(name, std::nullopt);
    KEEL_TRY(std::string start, read_file_start(object, kFirstReadBytes));
    if (header_extent(start) > kFirstReadBytes) {
        KEEL_TRY(start, read_file_start(object, header_extent(start)));
    }
    return parse_start(name, start);
}

Archive::Reading Archive::parse_start(const ObjectName& name, const std::optional<std::string>& start) const {
    if (!start) return Defect{Defect::Kind::missing, "is missing"};
    const auto decoded = decode_header(keys_, name.text(), *start);
    if (const Defect* const defect = std::get_if<Defect>(&decoded)) return *defect;
    auto header = Header::parse(std::get<std::string>(decoded));
    if (!header || std::max(header->previous_flush_log, header->previous_exclusion_log) >= name.number)
        return Defect{Defect::Kind::corrupt, "has an invalid header"};
    return *std::move(header);
}

}  // namespace keel::backup
