// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/archive/object_reader.h"

namespace keel::backup {

ObjectReader::ObjectReader(Catalog& catalog, const Base& base)
    : catalog_(catalog), next_name_(base.name), unrequested_(base.header.parts + 1), base_id_(base.header.id) {}

ObjectReader::ObjectReader(Catalog& catalog, const ObjectName& first, std::int64_t last, std::string timeline_id)
    : catalog_(catalog),
      next_name_(first),
      unrequested_(last - first.number + 1),
      timeline_id_(std::move(timeline_id)) {}

void ObjectReader::request_downloads() {
    constexpr std::size_t kMaxDownloads = 8;
    const auto download = [&archive = catalog_.archive()](const ObjectName& name) -> Result<Download> {
        KEEL_TRY(TempFile file, archive.create_temp_file());
        KEEL_TRY(Archive::Reading reading, archive.download(name, file));
        return Download{name, std::move(file), std::move(reading)};
    };
    for (; unrequested_ > 0 && downloads_.size() < kMaxDownloads; --unrequested_) {
        downloads_.push_back(std::async(std::launch::async, download, next_name_));
        ++(base_id_.empty() ? next_name_.number : next_name_.part);
    }
}

Result<Header> ObjectReader::next() {
    KEEL_CHECK(has_next());
    request_downloads();
    Result<Download> download = downloads_.front().get();
    downloads_.pop_front();
    KEEL_TRY(current_, std::move(download));
    if (const Defect* const defect = std::get_if<Defect>(&current_->reading)) return reject(*defect);
    const Header& header = std::get<Header>(current_->reading);
    const bool is_in_chain = base_id_.empty() ? !previous_ || header.continues(*previous_) : header.id == base_id_;
    if (!is_in_chain || (!timeline_id_.empty() && header.timeline_id != timeline_id_)) return reject(foreign_object());
    previous_ = header;
    return header;
}

Status ObjectReader::read_payload(const ByteConsumer& consume) {
    KEEL_TRY(const auto defect, catalog_.archive().read_payload(current_->name, current_->file, consume));
    return defect ? reject(*defect) : Status{};
}

Error ObjectReader::reject(const Defect& defect) {
    previous_.reset();
    catalog_.record_defect(current_->name, defect);
    return kDefectFound;
}

}  // namespace keel::backup
