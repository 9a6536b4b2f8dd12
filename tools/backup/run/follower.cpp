// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/follower.h"

#include "protocol/resp/request_writer.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/requests.h"
#include "tools/backup/run/source_identity.h"

namespace keel::backup {

namespace {

constexpr int kStreamPollMs = 20;
constexpr std::int64_t kSilenceTimeoutMs = 60'000;

// After such a step, a new timeline is better than excluding the repeated times, or claiming the skipped ones.
bool has_clock_stepped(const Header& tail, const Sample& sample) {
    constexpr std::int64_t kMaxStepMs = 60'000;
    const std::int64_t elapsed_ms = sample.time - tail.end_ms;
    return elapsed_ms < -kMaxStepMs || std::abs(elapsed_ms - (sample.local_ms - tail.local_ms)) > kMaxStepMs;
}

}  // namespace

Follower::Follower(RunContext& context, client::Address address)
    : context_(context), address_(std::move(address)), thread_([this] { run(); }) {}

void Follower::run() {
    std::int64_t delay_ms = 0;
    while (sleep_unless(stopped_, delay_ms)) {
        const std::int64_t began_ms = steady_ms();
        const int snapshots_before = unfinished_snapshots_;
        const Status ended = run_session();
        control_.reset();
        if (!ended && !stopped_)
            warning_.report(fmt::format("Backup of {} is interrupted", address_.text()), ended.error());
        delay_ms = steady_ms() - began_ms > 10'000 ? 20 : std::min(delay_ms * 2 + 20, context_.poll_period_ms());
        // Each further attempt may make the server fork.
        if (unfinished_snapshots_ > std::max(snapshots_before, 1))
            delay_ms = std::int64_t{1000} << std::min(2 * unfinished_snapshots_ - 4, 8);
        await_spool_space();
    }
}

void Follower::await_spool_space() {
    while (context_.logs.spooled_bytes() > context_.options.spool_bytes / 4 || !context_.has_disk_space()) {
        if (!sleep_unless(stopped_, 100)) return;
        warning_.report(fmt::format("Backup of {} is paused", address_.text()),
                        Error{"waiting for space in the spool"});
    }
}

Result<Sample> Follower::sample_server() {
    if (!control_) {
        KEEL_TRY(control_, context_.sample_connector.connect(address_));
    }
    Result<Sample> sample = take_sample(*control_, context_.is_cluster());
    if (sample)
        clock_difference_ms_ = sample->finished_ms - steady_ms();
    else
        control_.reset();
    return sample;
}

Status Follower::run_session() {
    KEEL_TRY(const Sample sample, sample_server());
    if (!sample.is_primary) return Error{"the server is a replica"};
    // The stream of a removed node ends with the FLUSHALL of its CLUSTER RESET, which is no flush of the cluster.
    if (sample.slots.assigned == 0) return Error{"the server has left the cluster, or has not yet joined it"};
    supports_backups_ = sample.supports_backups;
    Timelines::Lease timeline = context_.timelines.acquire(sample);
    std::optional<StreamPosition> position;
    if (timeline && !has_clock_stepped(timeline->tail, sample))
        position = {timeline->tail.replication_id, timeline->tail.end_offset};

    // A connection that is answered with a snapshot is left to that, and another one asks for the stream behind it.
    std::optional<SyncLink> snapshot;
    KEEL_TRY(SyncLink link, open_sync_link(context_.connector, address_, position, stopped_));
    for (int attempt = 0; link.has_snapshot; ++attempt) {
        ++unfinished_snapshots_;
        if (attempt == 2) return Error{"the server refuses the stream behind its snapshot; raise repl-backlog-size"};
        snapshot = std::exchange(link, {});
        KEEL_TRY(link, open_sync_link(context_.connector, address_, snapshot->position, stopped_));
    }
    if (snapshot) timeline = begin_timeline(snapshot->position, sample, timeline.get());
    log_notice("Archiving {} in timeline {} from offset {}", address_.text(), timeline->number, link.position.offset);
    timeline->tail.replication_id = link.position.replication_id;
    timeline->tail.server = address_.text();
    timeline->tail.sources = source_names(context_.options, address_);
    timeline->tail.source_epoch = context_.source_epoch;
    if (!supports_backups_) timeline->tail.record_ms = 0;
    rate_sample_ = sample;

    Recorder recorder{context_, *timeline, address_, std::move(snapshot)};
    KEEL_TRY(Status ended, read_stream(link, recorder));
    if (ended && g_interrupted) {
        KEEL_TRY(drain(link, recorder));
    }
    KEEL_TRY(recorder.finish());
    if (timeline->base) unfinished_snapshots_ = 0;
    return ended;
}

Timelines::Lease Follower::begin_timeline(const StreamPosition& position, const Sample& sample,
                                          const OpenTimeline* previous) {
    if (previous != nullptr) {
        const bool is_same_history = previous->tail.replication_id == position.replication_id;
        log_warning("{} cannot continue timeline {}: {}. A new timeline begins, and the archive has a gap after {}",
                    address_.text(), previous->number,
                    is_same_history ? "its backlog lacks the missed writes (repl-backlog-size), or a clock has jumped"
                                    : "it has restarted or failed over",
                    time_text(previous->tail.end_ms));
        const auto keyspace = read_info(*control_, "keyspace");
        if (keyspace && keyspace->values.empty())
            log_warning("{} is empty. 'restore --timeline {}' recovers its earlier data", address_.text(),
                        previous->number);
        if (!keyspace) control_.reset();
    }
    Header start;
    start.end_offset = start.sampled_offset = position.offset;
    start.end_ms = sample.time - 1;
    start.local_ms = sample.local_ms;
    start.slots = sample.slots;
    start.is_migrating = sample.is_migrating;
    return context_.timelines.create(std::move(start));
}

Result<Status> Follower::read_stream(SyncLink& link, Recorder& recorder) {
    client::Connection& connection = *link.connection;
    std::int64_t sampled_ms = 0;
    std::int64_t alive_ms = steady_ms();
    while (!stopped_) {
        KEEL_TRY(recorder.poll());
        if (steady_ms() - sampled_ms >= (recorder.wants_sample() && control_ ? 50 : context_.poll_period_ms())) {
            // Without a sample, as during a long script or a shutdown, the stream may still have writes.
            if (const Result<Sample> sample = sample_server()) {
                if (Status continues = check_continuity(*sample, recorder.timeline()); !continues) return continues;
                KEEL_TRY(recorder.observe(*sample));
                check_backlog(*sample);
                if (sampled_ms != 0) warning_.clear();
                if (sample->offset <= recorder.offset()) alive_ms = steady_ms();
            } else {
                warning_.report(fmt::format("Cannot query {}", address_.text()), sample.error());
                KEEL_TRY(recorder.on_failed_sample());
            }
            acknowledge(connection, recorder);
            sampled_ms = steady_ms();
        }
        if (connection.input().empty() && connection.wait_readable(kStreamPollMs)) {
            if (Status read = connection.read_more(); !read) return read;
            if (context_.is_disk_full()) return Status{Error{"the disk of --spool-dir is full"}};
            alive_ms = steady_ms();
        }
        KEEL_TRY(pass_input(connection, recorder));
        if (steady_ms() - alive_ms > kSilenceTimeoutMs) return Status{Error{"the server has sent nothing for 60 s"}};
        if (context_.spooled_bytes() > context_.options.spool_bytes && recorder.has_upload_backlog())
            return Status{Error{"the spool is full (--spool-size); disconnecting until the uploads have caught up"}};
    }
    return Status{};
}

Status Follower::check_continuity(const Sample& sample, const OpenTimeline& timeline) const {
    if (!sample.is_primary) return Error{"the server has become a replica"};
    if (sample.replication_id != timeline.tail.replication_id) return Error{"the server's replication ID has changed"};
    if (has_clock_stepped(timeline.tail, sample)) return Error{"the server's clock or this machine's has jumped"};
    if (!context_.is_cluster() && timeline.number != context_.timelines.last_number())
        return Error{"another writer has begun a later timeline"};
    return {};
}

Status Follower::pass_input(client::Connection& connection, Recorder& recorder) {
    const std::size_t size = connection.input().size();
    KEEL_TRY(recorder.receive(connection.input(), server_time()));
    connection.consume(size);
    // With time records the time of arrival is irrelevant, and fewer wake-ups save CPU on both sides.
    if (supports_backups_ && size > 0 && size < 8192 && !connection.wait_readable(0))
        std::this_thread::sleep_for(std::chrono::milliseconds{2});
    return {};
}

// When the program is stopped, the archive gets every write that was acknowledged before.
Status Follower::drain(SyncLink& link, Recorder& recorder) {
    std::this_thread::sleep_for(std::chrono::milliseconds{2});  // a sample does not cover its own millisecond
    const Result<Sample> sample = sample_server();
    if (!sample || !check_continuity(*sample, recorder.timeline())) return {};
    const std::int64_t end_ms = steady_ms() + 5000;
    while (recorder.offset() < sample->offset && steady_ms() < end_ms) {
        if (link.connection->wait_readable(kStreamPollMs) && !link.connection->read_more()) break;
        KEEL_TRY(pass_input(*link.connection, recorder));
    }
    return recorder.observe(*sample);
}

void Follower::acknowledge(client::Connection& connection, const Recorder& recorder) const {
    std::string ack;
    if (supports_backups_)
        append_request(ack, {"REPLCONF", "ACK", "0", "keel-archived", integer_text(recorder.archived_ms())});
    else
        append_request(ack, {"REPLCONF", "ACK", "0"});
    static_cast<void>(connection.write(ack));  // reading reports a broken connection, after its last writes
}

void Follower::check_backlog(const Sample& sample) {
    const std::int64_t elapsed_ms = sample.time - rate_sample_.time;
    if (elapsed_ms < 10'000) return;
    const std::int64_t bytes_per_minute = (sample.offset - rate_sample_.offset) * 60'000 / elapsed_ms;
    rate_sample_ = sample;
    if (bytes_per_minute <= sample.backlog_bytes || std::exchange(has_warned_of_backlog_, true)) return;
    log_warning(
        "The backlog of {} holds less than a minute of writes, so a short interruption causes a gap and a new "
        "snapshot. Set repl-backlog-size to {}mb or more",
        address_.text(), (bytes_per_minute >> 20) + 1);
}

}  // namespace keel::backup
