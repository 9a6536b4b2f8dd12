// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/connector_jobs.h"

#include <fmt/core.h>

#include <algorithm>

#include "conf/settings/memory.h"
#include "datatypes/keyspace/namespaces.h"
#include "protocol/base/log.h"
#include "protocol/resp/errors.h"

namespace keel::stores {

namespace {

using ResultKind = JobResult::Kind;
constexpr ErrorText kWrongResult{"ERR this result does not belong to this kind of job"};

// For a reply or a log line.
std::string printable_message(Bytes message) {
    std::string text{message.substr(0, 256)};
    std::ranges::replace_if(
        text, [](unsigned char c) { return c < ' ' || c == 127; }, ' ');
    return text;
}

void warn_of_whole_rows(Store& store) {
    if (!store.settings.holds_hashes || std::exchange(store.has_warned_of_whole_rows, true)) return;
    log_warning(
        "A connector of backing store '{}' saves whole rows, which overwrites columns that no client has changed. "
        "Upgrade it",
        store.settings.name);
}

void reply_write_job(Reply& out, Store& store, std::uint64_t connector, JobFormat wanted, std::int64_t now_us) {
    const bool has_changes = wanted.has_changes;
    Writes& writes = *store.writes;
    const PendingRows::Format format{out.protocol(), has_changes};
    const auto encode = [&](const PendingWrites::Key& key, const WriteJournal::Step* earlier,
                            std::string& rows) -> Result<std::size_t> {
        if (earlier != nullptr) return writes.rows.encode(*earlier, format, rows);
        Result<std::size_t> cost = writes.rows.encode(key, format, rows);
        if (!store.traces.empty() && cost) store.traces.claim(key.name, JobTraces::Kind::save);
        return cost;
    };
    const StoreWriter::Job job = writes.writer.take(connector, has_changes, now_us, encode);
    if (job.row_count != 0 && !has_changes) warn_of_whole_rows(store);
    const std::optional<TraceContext> span = store.traces.start(job.id, connector, job.row_count);
    const bool sends_span = span && wanted.has_traces;
    out.array((job.is_save ? 7U : 5U) + (sends_span ? 1U : 0U));
    out.integer(static_cast<std::int64_t>(job.id));
    out.bulk(job.is_save ? "save" : "fence");
    out.bulk(Bytes{writes.lifecycle.shard()});
    if (!job.is_save) out.bulk(Bytes{job.expected});
    out.bulk(Bytes{job.token});
    if (!job.is_save) return;
    out.integer(static_cast<std::int64_t>(job.batch));
    out.bulk(Bytes{job.state});
    out.array(job.row_count);
    out.raw(Bytes{job.rows});
    if (sends_span) out.bulk(Bytes{format_traceparent(*span)});
}

void reply_load_job(Reply& out, Store& store, std::uint64_t connector, JobFormat wanted, const LoadQueue::Job& job) {
    std::optional<TraceContext> span;
    if (!store.traces.empty()) {
        store.traces.claim(job.key, JobTraces::Kind::load);
        span = store.traces.start(job.id, connector, 1);
    }
    const bool sends_span = span && wanted.has_traces;
    out.array(sends_span ? 4 : 3);
    out.integer(static_cast<std::int64_t>(job.id));
    out.bulk("load");
    out.bulk(job.key.substr(store.settings.prefix.size()));
    if (sends_span) out.bulk(Bytes{format_traceparent(*span)});
}

// For a span. The connector's message may contain values.
Bytes job_error_code(ResultKind kind) {
    if (kind == ResultKind::failed) return "FAILED";
    if (kind == ResultKind::rejected) return "REJECTED";
    return kind == ResultKind::fenced ? "FENCED" : "";
}

Result<bool> apply_write_result(StoreWriter& writer, const JobResult& result, std::int64_t now_us) {
    if (result.kind == ResultKind::failed)
        writer.on_failure(printable_message(result.words[0]), now_us);
    else if (result.kind == ResultKind::fence && !writer.is_saving())
        writer.on_row({result.words[0], result.words[1]}, now_us);
    else if (result.kind == ResultKind::saved && writer.is_saving())
        writer.on_saved(now_us);
    else if (result.kind == ResultKind::fenced && writer.is_saving())
        writer.on_fenced(now_us);
    else if (result.kind == ResultKind::rejected && writer.is_saving())
        writer.on_rejected(printable_message(result.words[0]), now_us);
    else
        return kWrongResult;
    return true;
}

// Null unless the key's namespace has its own maxmemory.
const Namespace* limited_namespace_of(const Store& store, Bytes key) {
    const Namespace* const space = store.deps.keyspace.named_namespace(store.settings.db, key);
    return space != nullptr && space->settings().max_bytes != 0 ? space : nullptr;
}

// A full namespace without other victims would evict the row at once, so each read would add an entry to its feed.
Status admit_row(const Store& store, Bytes key) {
    const Namespace* const space = limited_namespace_of(store, key);
    if (space != nullptr && space->is_over_limit() && space->candidates().empty())
        return Error{fmt::format("OOM namespace '{}' is over its maxmemory", space->settings().name)};
    return store.deps.admit_write();
}

// Returns the copy for the waiting requests. A row that is cached needs one only if it can be evicted.
Result<LoadedRows::RowPtr> keep_row(Store& store, Bytes key, std::span<const Bytes> row, const Status& admitted) {
    if (admitted) {
        KEEL_TRY(store.cache.put(key, row));
        if (store.deps.settings.memory.max_bytes == 0 && limited_namespace_of(store, key) == nullptr)
            return LoadedRows::RowPtr{};
    } else {
        KEEL_TRY(store.cache.check_row(row));
        store.cache.drop(key);
        store.warn_of_uncached_row(admitted.error().text());
    }
    return store.cache.hold(key, row);
}

Result<bool> store_loaded_row(Store& store, std::uint64_t job, Bytes key, const JobResult& result) {
    // The database has answered, so a stale copy must not be served any more.
    const auto fail = [&](const Error& error) -> Result<bool> {
        store.cache.drop(store.deps.effects.keep(key));
        store.loads.finish(job, error);
        return Error{error};
    };
    if (result.kind == ResultKind::rejected) {
        static_cast<void>(fail(Error{"STOREREJECTED " + printable_message(result.words[0])}));
        return true;
    }
    const bool is_absent = result.kind == ResultKind::absent;
    if (!is_absent && (result.kind == ResultKind::fields) != store.settings.holds_hashes)
        return fail(Error{fmt::format("STOREREJECTED the connector's result is not a {}", store.settings.type_name())});
    if (!may_cache(store.slots.of(key), store.cache.state_of(key), store.cache.is_in_memory(key))) {
        store.loads.finish(job, {});
        return false;
    }
    if (is_absent) {
        store.cache.put_absent(store.deps.effects.keep(key));
        store.loads.finish(job, {});
        return true;
    }
    const Status admitted = admit_row(store, key);
    const Result<LoadedRows::RowPtr> row = keep_row(store, store.deps.effects.keep(key), result.words, admitted);
    if (!row) return fail(row.error());
    const bool is_used = admitted || *row != nullptr;
    store.loads.finish(job, is_used ? Status{} : Status{Error{admitted.error()}}, *row);
    return is_used;
}

Result<bool> apply_load_result(Store& store, std::uint64_t job, const JobResult& result, std::int64_t now_us) {
    if (result.kind == ResultKind::fence || result.kind == ResultKind::saved || result.kind == ResultKind::fenced)
        return kWrongResult;
    if (result.kind == ResultKind::failed) {
        store.loads.on_failure(job, printable_message(result.words[0]), now_us);
        return true;
    }
    const std::optional<std::string> key =
        result.kind == ResultKind::rejected ? store.loads.on_rejection(job) : store.loads.on_answer(job, now_us);
    return key ? store_loaded_row(store, job, *key, result) : false;
}

}  // namespace

// Loads are left to another connection, which need not wait for the batch. A single one gets both, so neither starves.
void reply_jobs(Reply& out, Store& store, std::uint64_t connector, std::size_t count, JobFormat format) {
    const std::int64_t now_us = store.deps.clock.steady_us();
    const bool has_write_job = store.has_write_job(now_us);
    if (has_write_job) count = store.connectors.size() > 1 ? 0 : count - 1;
    const std::vector<LoadQueue::Job> loads = store.loads.take(connector, count, now_us);
    out.array(loads.size() + (has_write_job ? 1 : 0));
    for (const LoadQueue::Job& load : loads) reply_load_job(out, store, connector, format, load);
    if (has_write_job) reply_write_job(out, store, connector, format, now_us);
}

Result<JobResult> parse_job_result(Bytes name, std::span<const Bytes> words) {
    struct Form {
        Bytes name;
        std::size_t arguments;
        ResultKind kind;
    };
    static constexpr Form kForms[] = {{"value", 1, ResultKind::value},   {"absent", 0, ResultKind::absent},
                                      {"fields", 0, ResultKind::absent}, {"fence", 2, ResultKind::fence},
                                      {"saved", 0, ResultKind::saved},   {"fenced", 0, ResultKind::fenced},
                                      {"failed", 1, ResultKind::failed}, {"rejected", 1, ResultKind::rejected}};
    for (const Form& form : kForms) {
        if (words.size() == form.arguments && equal_nocase(name, form.name)) return JobResult{form.kind, words};
    }
    if (words.size() % 2 == 0 && equal_nocase(name, "fields")) return JobResult{ResultKind::fields, words};
    return errors::kSyntax;
}

Result<bool> apply_job_result(Store& store, std::uint64_t connector, std::uint64_t job, const JobResult& result) {
    const bool is_load = store.loads.is_running(job, connector);
    if (!is_load && (!store.writes || !store.writes->writer.is_running(job, connector))) return false;
    const std::int64_t now_us = store.deps.clock.steady_us();
    Result<bool> is_used = is_load ? apply_load_result(store, job, result, now_us)
                                   : apply_write_result(store.writes->writer, result, now_us);
    if (!store.traces.empty())
        store.traces.finish(job, job_error_code(is_used ? result.kind : ResultKind::rejected), result.database);
    return is_used;
}

}  // namespace keel::stores
