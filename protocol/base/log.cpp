// SPDX-License-Identifier: BSD-3-Clause
//
// spdlog's logger spreads a line over its sinks; the sinks are ours. LineSink formats without libc's time
// functions (gmtime_r and localtime_r take the time zone lock, which a forked child may find held for ever) and
// without a mutex.
#include "protocol/base/log.h"

#include <fmt/core.h>
#include <spdlog/details/null_mutex.h>
#include <spdlog/logger.h>
#include <spdlog/sinks/sink.h>
#include <spdlog/sinks/syslog_sink.h>
#include <syslog.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <ctime>
#include <exception>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "protocol/base/followed_file.h"
#include "protocol/base/log_line.h"
#include "protocol/base/single_line.h"

namespace keel {

namespace {

constexpr char kChildRole = 'C';
constexpr char kRawLogger[] = "raw";

constinit FollowedFile g_file;
std::atomic<int> g_refused{0};  // why the file that has the name now cannot be opened; 0: it is open
std::atomic<char> g_role{'M'};
std::atomic<LogFormat> g_format{LogFormat::legacy};
std::atomic<LogTimestamp> g_timestamp{LogTimestamp::legacy};

// When and what: quarter hours since 1970 in the high half, seconds east of UTC in the low half.
std::atomic<std::int64_t> g_zone{-1};

spdlog::level::level_enum spdlog_level(LogLevel level) noexcept {
    switch (level) {
        case LogLevel::debug: return spdlog::level::trace;
        case LogLevel::verbose: return spdlog::level::debug;
        case LogLevel::notice: return spdlog::level::info;
        case LogLevel::warning: return spdlog::level::warn;
        case LogLevel::nothing: break;
    }
    return spdlog::level::off;
}

void write_all(int fd, const char* data, std::size_t size) noexcept {
    while (size > 0) {
        const ssize_t wrote = ::write(fd, data, size);
        if (wrote < 0 && errno == EINTR) continue;
        if (wrote <= 0) return;
        data += wrote;
        size -= static_cast<std::size_t>(wrote);
    }
}

int descriptor() noexcept {
    const int fd = g_file.descriptor();
    return fd < 0 ? STDOUT_FILENO : fd;
}

std::string error_text(int error) { return std::error_code(error, std::generic_category()).message(); }

// logrotate may have renamed the file. Looks at most once a millisecond: that takes a microsecond, and busy logs have many
// lines in one.
void follow_file() {
    using namespace std::chrono;
    static std::atomic<std::int64_t> looked_ms{-1};
    const std::int64_t now_ms = floor<milliseconds>(steady_clock::now().time_since_epoch()).count();
    if (looked_ms.exchange(now_ms, std::memory_order_relaxed) == now_ms) return;
    const int error = g_file.follow();
    if (g_refused.exchange(error) == error || error == 0) return;
    log_warning(
        "Can't open the log file '{}' again: {}. Until that works, messages go to standard error, and to the file that "
        "had this name before.",
        g_file.path(), error_text(error));
}

// Seconds east of UTC. Zones change on quarter hours, so libc is asked once in each.
std::int32_t zone_offset(std::int64_t unix_s) noexcept {
    constexpr std::int64_t kQuarter_s = 15 * 60;
    const std::int64_t quarter = unix_s / kQuarter_s;
    std::int64_t known = g_zone.load(std::memory_order_relaxed);
    if (known >> 32 != quarter && (known < 0 || g_role.load(std::memory_order_relaxed) != kChildRole)) {
        const std::time_t now = unix_s;
        std::tm parts{};
        localtime_r(&now, &parts);
        known = quarter << 32 | static_cast<std::uint32_t>(parts.tm_gmtoff);
        g_zone.store(known, std::memory_order_relaxed);
    }
    return static_cast<std::int32_t>(known);
}

class LineSink final : public spdlog::sinks::sink {
  public:
    void log(const spdlog::details::log_msg& message) override {
        const Bytes text{message.payload.data(), message.payload.size()};
        const LogFormat format = g_format.load(std::memory_order_relaxed);
        const bool raw = message.logger_name == kRawLogger;
        if (raw && format != LogFormat::legacy) return;
        const std::string line = raw ? std::string{text} : in_form(message, text, format);
        write_all(descriptor(), line.data(), line.size());
        if (g_refused.load(std::memory_order_relaxed) != 0) write_all(STDERR_FILENO, line.data(), line.size());
    }
    void flush() override {}
    static std::string in_form(const spdlog::details::log_msg& message, Bytes text, LogFormat format) {
        using namespace std::chrono;
        const LogLine line{.at = message.time,
                           .zone_s = zone_offset(floor<seconds>(message.time.time_since_epoch()).count()),
                           .pid = ::getpid(),
                           .role = g_role.load(std::memory_order_relaxed),
                           .level = static_cast<std::size_t>(message.level - spdlog::level::trace),
                           .text = text};
        return log_line(line, format, g_timestamp.load(std::memory_order_relaxed));
    }
    void set_pattern(const std::string&) override {}
    void set_formatter(std::unique_ptr<spdlog::formatter>) override {}
};

class SyslogSink final : public spdlog::sinks::syslog_sink<spdlog::details::null_mutex> {
  public:
    SyslogSink(std::string ident, int facility)
        : syslog_sink(std::move(ident), LOG_PID | LOG_NDELAY | LOG_NOWAIT, facility, false) {}

  protected:
    void sink_it_(const spdlog::details::log_msg& message) override {
        static constexpr int kPriorities[] = {LOG_DEBUG, LOG_INFO, LOG_NOTICE, LOG_WARNING};
        const std::string text = single_line({message.payload.data(), message.payload.size()});
        ::syslog(kPriorities[message.level - spdlog::level::trace], "%s", text.c_str());
    }
};

struct Loggers {
    explicit Loggers(const std::vector<spdlog::sink_ptr>& sinks)
        : lines("lines", sinks.begin(), sinks.end()), raw(kRawLogger, sinks.begin(), sinks.end()) {
        // What is written is decided before it is formatted, in log_enabled().
        lines.set_level(spdlog::level::trace);
        raw.set_level(spdlog::level::trace);
    }
    spdlog::logger lines;
    spdlog::logger raw;
};

// Never destroyed at exit: destructors of static objects may log.
std::unique_ptr<Loggers>& loggers() {
    static auto* const current = new std::unique_ptr<Loggers>(new Loggers({std::make_shared<LineSink>()}));
    return *current;
}

std::optional<int> facility_of(Bytes name) noexcept {
    constexpr int kLocals[] = {LOG_LOCAL0, LOG_LOCAL1, LOG_LOCAL2, LOG_LOCAL3,
                               LOG_LOCAL4, LOG_LOCAL5, LOG_LOCAL6, LOG_LOCAL7};
    if (equal_nocase(name, "user")) return LOG_USER;
    if (name.size() != 6 || !equal_nocase(name.substr(0, 5), "local")) return std::nullopt;
    if (name[5] < '0' || name[5] > '7') return std::nullopt;
    return kLocals[name[5] - '0'];
}

}  // namespace

Status log_open(const LogTarget& target) {
    const auto facility = facility_of(target.syslog_facility);
    if (!facility)
        return Error{fmt::format("'{}' is no syslog facility: user, local0 to local7", target.syslog_facility)};
    if (target.file.empty()) {
        g_file.close();
    } else if (const int error = g_file.open(target.file); error != 0) {
        return Error{fmt::format("Can't open the log file '{}': {}", target.file, error_text(error))};
    }
    g_refused = 0;
    std::vector<spdlog::sink_ptr> sinks{std::make_shared<LineSink>()};
    loggers().reset();  // the old syslog sink calls closelog: before the new one opens
    if (target.syslog) sinks.push_back(std::make_shared<SyslogSink>(target.syslog_ident, *facility));
    loggers() = std::make_unique<Loggers>(sinks);
    g_zone.store(-1, std::memory_order_relaxed);
    return {};
}

void log_follow() noexcept {
    const int saved = errno;
    g_file.follow();
    errno = saved;
}

void log_level(LogLevel least) noexcept { log_detail::g_least.store(least, std::memory_order_relaxed); }

void log_role(char role) noexcept { g_role.store(role, std::memory_order_relaxed); }

void log_style(LogFormat format, LogTimestamp timestamp) noexcept {
    g_format.store(format, std::memory_order_relaxed);
    g_timestamp.store(timestamp, std::memory_order_relaxed);
}

void log_detail::write(LogLevel level, fmt::string_view format, fmt::format_args args) noexcept {
    if (level == LogLevel::nothing) return;
    try {
        follow_file();
        loggers()->lines.log(spdlog_level(level), fmt::string_view{fmt::vformat(format, args)});
    } catch (const std::exception&) {
        // Out of memory: truth 4.
    }
}

void log_raw(Bytes text) noexcept {
    if (log_enabled(LogLevel::notice))
        loggers()->raw.log(spdlog::level::info, fmt::string_view{text.data(), text.size()});
}

void log_crash_write(Bytes bytes) noexcept {
    log_follow();
    write_all(descriptor(), bytes.data(), bytes.size());
}

}  // namespace keel
