// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/archive/archive.h"

#include <filesystem>

#include "protocol/base/random.h"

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

Result<TempFile> Archive::create_temp_file() const {
    constexpr std::uintmax_t kReadAheadBytes = 256U << 20U;  // more than the downloads of an ObjectReader
    std::error_code unknown;                                 // gives the largest number
    if (has_memory_fallback_ && std::filesystem::space(spool_directory_, unknown).available < kReadAheadBytes)
        return TempFile::create_in_memory();
    return TempFile::create(spool_directory_);
}

Archive Archive::with_memory_fallback() const {
    Archive copy = *this;
    copy.has_memory_fallback_ = true;
    return copy;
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

Result<std::optional<std::string>> Archive::read_header_bytes(const std::string& name) const {
    KEEL_TRY(auto start, store_->read_start(name, kFirstReadBytes));
    if (start && header_extent(*start) > kFirstReadBytes) return store_->read_start(name, header_extent(*start));
    return start;
}

Result<Archive::Reading> Archive::read_header(const ObjectName& name) const {
    KEEL_TRY(const auto start, read_header_bytes(name.text()));
    return parse_start(name, start);
}

Result<bool> Archive::write_record(const std::string& name, Header header) const {
    header.id = secret_hex(32);
    KEEL_TRY(const TempFile empty, TempFile::create_in_memory());
    KEEL_TRY(TempFile object, TempFile::create_in_memory());
    KEEL_TRY(encode_object(keys_, name, header.text(), empty, object));
    KEEL_TRY(const bool created, store_->create(name, object));
    if (created) return true;
    KEEL_TRY(const std::optional<Header> existing, read_record(name));
    return existing && existing->id == header.id;
}

Result<std::optional<Header>> Archive::read_record(const std::string& name) const {
    KEEL_TRY(const auto start, read_header_bytes(name));
    const auto decoded = decode_header(keys_, name, start.value_or(""));
    const std::string* const text = std::get_if<std::string>(&decoded);
    return text != nullptr ? Header::parse(*text) : std::nullopt;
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
