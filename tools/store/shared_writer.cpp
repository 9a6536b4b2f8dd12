// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/shared_writer.h"

namespace keel::connector {

Outcome SharedWriter::run(const WriteJob& job, const StoreDescription& description) {
    WriterPtr writer = take_idle(description);
    const bool was_connected = writer != nullptr;
    const Deadline retry_limit{description.timeout_ms / 2};
    auto outcome = attempt(std::move(writer), job, description);
    // A connection that was closed while idle, or a changed schema, is not an outage.
    if (!outcome && was_connected && !retry_limit.has_passed()) {
        auto second = attempt(nullptr, job, description);
        // FENCED and REJECTED would guarantee that the first attempt does not commit either.
        if (second && std::holds_alternative<SaveJob>(job) && !second->is_saved())
            return Outcome::failed(outcome.error().text());
        outcome = std::move(second);
    }
    if (outcome) return std::move(*outcome);
    const std::lock_guard lock{mutex_};
    health_.down(outcome.error());
    return Outcome::failed(outcome.error().text());
}

WriterPtr SharedWriter::take_idle(const StoreDescription& description) {
    const std::lock_guard lock{mutex_};
    if (description != idle_description_) idle_.reset();  // the server has restarted with other settings
    if (has_old_schema_.exchange(false)) idle_.reset();
    return std::move(idle_);
}

Result<Outcome> SharedWriter::attempt(WriterPtr writer, const WriteJob& job, const StoreDescription& description) {
    if (!writer) {
        KEEL_TRY(writer, open_writer(store_, description, Writer::Purpose::work));
    }
    KEEL_TRY(Outcome outcome, std::visit([&writer](const auto& request) { return writer->run(request); }, job));
    staleness_.note_server(writer->server_identity());
    const std::lock_guard lock{mutex_};
    idle_.swap(writer);
    idle_description_ = description;
    // Jobs without rows succeed between the retries of a failing batch. Logging them would flood the log.
    const auto* const save = std::get_if<SaveJob>(&job);
    if (save != nullptr && !save->changes.empty()) health_.up();
    return outcome;
}

}  // namespace keel::connector
