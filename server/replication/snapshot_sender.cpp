// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/snapshot_sender.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "conf/settings/aof.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/snapshot.h"
#include "persistence/configured_source.h"
#include "persistence/file_system.h"
#include "persistence/rdb/snapshot_writer.h"
#include "persistence/scratch_cipher.h"
#include "persistence/snapshot_source.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "replication/replicas.h"
#include "server/net/poller.h"
#include "server/process/process.h"
#include "server/replication/dependencies.h"
#include "server/session/sessions.h"
#include "server/storage/snapshot_task.h"
#include "server/storage/snapshots.h"

namespace keel {

namespace {

constexpr int kPipeBytes = 1 << 20;
constexpr std::size_t kReadBytes = 64 * 1024 - sizeof(Block) - 2;
constexpr std::size_t kEncryptedBlockBytes = kReadBytes - sizeof(ScratchCipher::Tag);
constexpr std::size_t kPipeWriteBytes = 64 * 1024;  // a write holds the pipe's lock, for which the reader waits
constexpr std::size_t kTurnBytes = 1 << 20;
constexpr std::size_t kForklessTurnBytes = 2 * kReadBytes;  // it is chosen for short pauses

// The child's end of the pipe.
class PipeSink final : public rdb::ByteSink {
  public:
    explicit PipeSink(int pipe) : pipe_(pipe) {}
    Status write(Bytes bytes) override {
        while (!bytes.empty()) {
            const ssize_t written = ::write(pipe_, bytes.data(), std::min(bytes.size(), kPipeWriteBytes));
            if (written < 0 && errno == EINTR) continue;
            if (written < 0) return io_error("Can't write", "the snapshot for replicas", errno);
            bytes.remove_prefix(static_cast<std::size_t>(written));
        }
        return {};
    }

  private:
    int pipe_;
};

class EncryptingSink final : public rdb::ByteSink {
  public:
    EncryptingSink(rdb::ByteSink& file, ScratchCipher& cipher) : file_(file), cipher_(cipher) {}
    Status write(Bytes bytes) override {
        while (!bytes.empty()) {
            const Bytes piece = bytes.substr(0, kEncryptedBlockBytes - block_.size());
            block_ += piece;
            bytes.remove_prefix(piece.size());
            KEEL_TRY(block_.size() == kEncryptedBlockBytes ? write_block() : Status{});
        }
        return {};
    }
    Status write_block() {
        if (block_.empty()) return {};
        const ScratchCipher::Tag tag = cipher_.encrypt(block_, {offset_});
        offset_ += block_.size();
        block_.append(reinterpret_cast<const char*>(&tag), sizeof(tag));
        KEEL_TRY(file_.write(block_));
        block_.clear();
        return {};
    }

  private:
    rdb::ByteSink& file_;
    ScratchCipher& cipher_;
    std::string block_;
    std::uint64_t offset_ = 0;
};

Result<std::uint64_t> write_encrypted_snapshot(rdb::ByteSink& file, ScratchCipher& cipher,
                                               rdb::SnapshotStream& stream) {
    EncryptingSink sink{file, cipher};
    KEEL_TRY(const std::uint64_t bytes, rdb::write_snapshot(sink, stream));
    KEEL_TRY(sink.write_block());
    return bytes;
}

// The task's ends of the pipes. A forked child has its own copy; a thread keeps this one until it ends.
class WriteEnds {
  public:
    WriteEnds(int data, int final_status) : data_(data), final_status_(final_status) {}
    ~WriteEnds() { close(); }
    WriteEnds(const WriteEnds&) = delete;
    WriteEnds& operator=(const WriteEnds&) = delete;

    Status write(rdb::SnapshotStream& stream, ScratchCipher* cipher) {
        PipeSink sink{data_};
        const Result<std::uint64_t> bytes =
            cipher != nullptr ? write_encrypted_snapshot(sink, *cipher, stream) : rdb::write_snapshot(sink, stream);
        if (bytes) [[maybe_unused]]
            const ssize_t told = ::write(final_status_, &*bytes, sizeof(*bytes));
        close();  // the end comes now, and not when all memory of a child is given back
        if (bytes) return {};
        const Status cancelled = stream.note_progress();  // which also breaks the pipe
        return cancelled ? bytes.error() : cancelled.error();
    }

  private:
    void close() {
        if (data_ == -1) return;
        ::close(std::exchange(data_, -1));
        ::close(final_status_);
    }

    int data_;
    int final_status_;
};

struct Pipe {
    int from = -1;
    int to = -1;
    Status open() {
        int ends[2];
        if (::pipe2(ends, O_CLOEXEC) != 0) return io_error("Can't make", "a pipe for a snapshot", errno);
        from = ends[0];
        to = ends[1];
        ::fcntl(from, F_SETFL, O_NONBLOCK);
        return {};
    }
};

// A file of which nothing is left when it is closed.
Status open_nameless(const std::string& folder, Pipe& out) {
    const std::string path = join_path(folder, fmt::format("temp-repl-{}.rdb", getpid()));
    out.to = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (out.to == -1) return io_error("Can't create", path, errno);
    out.from = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    const int number = errno;
    ::unlink(path.c_str());
    return out.from == -1 ? Status{io_error("Can't read", path, number)} : Status{};
}

}  // namespace

bool SnapshotSender::running() const { return deps_.source.running(id_); }

Status SnapshotSender::start(const repl::SnapshotRequest& wish) {
    KEEL_CHECK(pipe_ == -1 && final_status_ == -1);  // one snapshot at a time
    Pipe data;
    Pipe last_word;
    // A slow backup must not delay writes, as it would with a forkless snapshot, or hold the child that saving needs.
    const Snapshot& snapshot = deps_.settings.snapshot;
    const bool saves = !snapshot.save.empty() || deps_.settings.aof.enabled;
    const bool must_not_wait =
        wish.for_backup && (saves || next_snapshot_method(snapshot) == Snapshot::Method::forkless);
    by_file_ = wish.sized || must_not_wait || !deps_.settings.replication.diskless_sync;
    KEEL_TRY(by_file_ ? open_nameless(deps_.settings.process.directory, data) : data.open());
    if (Status opened = last_word.open(); !opened) {
        ::close(data.from), ::close(data.to);
        return opened;
    }
    if (!by_file_) ::fcntl(data.to, F_SETPIPE_SZ, kPipeBytes);  // fewer, longer reads; what the system gives will do
    if (by_file_ && ScratchPolicy::is_encrypted()) cipher_ = std::make_shared<ScratchCipher>();
    plain_mark_ = ScratchPolicy::PlainMark{by_file_ && !cipher_};
    rdb::SnapshotContent content = deps_.snapshots.content();
    content.without_keys = wish.filter != repl::SnapshotFilter::none;
    content.without_functions = wish.filter == repl::SnapshotFilter::nothing;
    content.form = wish.form;
    SnapshotTask task = snapshot_task(deps_.settings.process, ChildWork::snapshot);
    task.failure_text = "The snapshot for replicas could not be made";
    task.needs_event_loop = !by_file_;
    task.in_child = [data, last_word, adjust = std::move(task.in_child)] {
        ::close(data.from), ::close(last_word.from);
        adjust();
    };
    task.sink = [ends = std::make_shared<WriteEnds>(data.to, last_word.to), cipher = cipher_](
                    int, rdb::SnapshotStream& stream) { return ends->write(stream, cipher.get()); };
    const Result<int> started = deps_.source.start(content, task);
    pipe_ = data.from;
    final_status_ = last_word.from;
    if (!started) {
        close_pipes();
        return started.error();
    }
    id_ = *started;
    bytes_ = written_ = 0;
    is_written_ = false;
    deps_.poller.add_wakeup(by_file_ ? final_status_ : pipe_);
    log_notice("Background RDB transfer started {}", task_origin(id_));
    return {};
}

void SnapshotSender::close_pipes() {
    if (pipe_ == -1) return;
    deps_.poller.remove_wakeup(by_file_ ? final_status_ : pipe_);
    ::close(std::exchange(pipe_, -1));
    ::close(std::exchange(final_status_, -1));
    cipher_.reset();
    plain_mark_ = ScratchPolicy::PlainMark{};
}

void SnapshotSender::stop() {
    deps_.source.stop(id_);
    close_pipes();  // ends a write that a thread is blocked in
    static_cast<void>(deps_.source.wait(id_));
}

// The task says how much it wrote, or ends without a word: then that is 0. False: neither yet.
bool SnapshotSender::read_final_status() {
    const ssize_t got = ::read(final_status_, &written_, sizeof(written_));
    return got >= 0 || errno != EAGAIN;
}

// Returns what read(2) would for a plain file.
std::ptrdiff_t SnapshotSender::read_encrypted_block(char* to) const {
    const std::size_t size = std::min<std::uint64_t>(kEncryptedBlockBytes, written_ - bytes_);
    if (size == 0) return 0;
    ScratchCipher::Tag tag{};
    const std::array<iovec, 2> parts{{{to, size}, {&tag, sizeof(tag)}}};
    const ssize_t got = ::readv(pipe_, parts.data(), parts.size());
    if (got < 0) return got;
    if (std::cmp_equal(got, size + sizeof(tag)) && cipher_->decrypt({to, size}, {bytes_}, tag))
        return static_cast<std::ptrdiff_t>(size);
    log_warning(
        "The temporary snapshot for replicas in {} is corrupt at offset {}. The replicas will retry. Check the disk",
        deps_.settings.process.directory, bytes_);
    errno = EIO;
    return -1;
}

void SnapshotSender::end(repl::Replicas& replicas, bool whole) {
    close_pipes();
    replicas.snapshot_ended(whole);
}

bool SnapshotSender::pump(repl::Replicas& replicas) {
    if (pipe_ == -1) return false;
    if (by_file_ && !is_written_) {
        is_written_ = read_final_status();
        if (!is_written_) return false;
        if (written_ == 0) return end(replicas, false), false;
        replicas.snapshot_size(written_);
    }
    std::size_t share = 0;
    while (replicas.wants_snapshot()) {
        if (share >= (is_child_task(id_) ? kTurnBytes : kForklessTurnBytes)) return true;
        const BlockPtr block{Block::make(kReadBytes)};
        const ssize_t got = cipher_ ? read_encrypted_block(block->data()) : ::read(pipe_, block->data(), kReadBytes);
        if (got < 0 && errno == EINTR) continue;
        if (got < 0 && errno == EAGAIN) return false;
        if (got <= 0) {
            const bool told = by_file_ || read_final_status();
            return end(replicas, got == 0 && told && bytes_ == written_), false;
        }
        block->size = static_cast<std::uint64_t>(got);
        bytes_ += block->size;
        share += block->size;
        replicas.snapshot_piece(*block, block->size);
        if (!is_child_task(id_)) pace_output(replicas);
    }
    return false;
}

void SnapshotSender::pace_output(const repl::Replicas& replicas) const {
    for (const auto& replica : replicas.connections()) {
        Session* const session = deps_.clients.find(replica->session);
        if (session != nullptr && replica->state == repl::Replica::State::receiving)
            session->paced_until = session->output_end();
    }
}

void SnapshotSender::cron(repl::Replicas& replicas) {
    const auto ended = deps_.source.poll(id_);
    if (!ended) return;
    log_notice("Background RDB transfer terminated");
    // A stalled thread keeps the pipe open. A child may have been killed after its last write.
    if (ended->outcome != SnapshotSource::Outcome::good && !is_child_task(id_) && pipe_ != -1) end(replicas, false);
}

}  // namespace keel
