// SPDX-License-Identifier: BSD-3-Clause
//
// Saves to another server of the Redis protocol, with one script for each job. A script cannot roll back, so it checks
// types and ACL permissions before its first write. With a #! line, the server checks maxmemory only at the start.
#include <algorithm>
#include <deque>
#include <set>

#include "protocol/resp/request_writer.h"
#include "tools/store/redis_connection.h"
#include "tools/store/writer.h"

namespace keel::connector {

namespace {

// Both scripts return the arguments of STORE DONE. ARGV: expected, token.
constexpr Bytes kFenceScript = R"(#!lua flags=allow-oom
local fence = redis.call('HMGET', KEYS[1], 'token', 'state')
local token = fence[1] or ''
if token == ARGV[1] and token ~= ARGV[2] then
    token = ARGV[2]
    redis.call('HSET', KEYS[1], 'token', token, 'batch', '0')
end
return {'FENCE', token, fence[2] or ''})";

// KEYS: the fence, then the rows. ARGV: token, batch, state, type, then for each row a count and as many values.
// A hash has its Change::Kind before them, and a count and as many fields to delete after them.
// Users of earlier releases may lack the permission for HDEL.
// Batch numbers are compared as text, because Lua's numbers have 53 bits. unpack() is limited by Lua's stack.
constexpr Bytes kSaveScript = R"(
local call, may, batch, kind = redis.call, redis.acl_check_cmd, ARGV[2], ARGV[4]
local fence = call('HMGET', KEYS[1], 'token', 'batch')
local last = fence[2] or '0'
if fence[1] ~= ARGV[1] or #last > #batch or (#last == #batch and last >= batch) then return {'FENCED'} end
local at, exists = 5, {}
for i = 2, #KEYS do
    local key = KEYS[i]
    local found = call('TYPE', key).ok
    if found ~= kind and found ~= 'none' then return {'REJECTED', 'the key holds a ' .. found .. ' in the database'} end
    local may_write = kind == 'hash' and may('HSET', key, '', '') or kind == 'string' and may('SET', key, '')
    if not (may_write and may('DEL', key)) then return redis.error_reply('NOPERM saving needs DEL, and SET or HSET') end
    if kind == 'hash' then
        local how, count = ARGV[at], ARGV[at + 1] + 0
        local deletes = ARGV[at + count + 2] + 0
        if deletes > 0 and not (may('HDEL', key, '') or may('HGETALL', key)) then
            return redis.error_reply('NOPERM deleting a field needs HDEL')
        end
        if how == 'update' and (exists[key] == false or exists[key] == nil and found == 'none') then
            return {'REJECTED', 'the row was deleted in the database after it was loaded'}
        end
        exists[key] = how ~= 'replace' or count > 0
        at = at + count + deletes + 3
    end
end
local function send(command, key, list, first, last)
    for from = first, last, 1000 do call(command, key, unpack(list, from, math.min(from + 999, last))) end
end
local function delete_fields(key, first, last)
    if may('HDEL', key, '') then return send('HDEL', key, ARGV, first, last) end
    local row, gone = call('HGETALL', key), {}
    for j = first, last do gone[ARGV[j]] = true end
    call('DEL', key)
    for j = 1, #row, 2 do if not gone[row[j]] then call('HSET', key, row[j], row[j + 1]) end end
end
call('HSET', KEYS[1], 'batch', batch, 'state', ARGV[3])
at = 5
for i = 2, #KEYS do
    if kind == 'string' then
        if ARGV[at] == '1' then call('SET', KEYS[i], ARGV[at + 1]) else call('DEL', KEYS[i]) end
        at = at + ARGV[at] + 1
    else
        local stop = at + 1 + ARGV[at + 1]
        local last_field = stop + 1 + ARGV[stop + 1]
        if ARGV[at] == 'replace' then call('DEL', KEYS[i]) end
        send('HSET', KEYS[i], ARGV, at + 2, stop)
        if last_field > stop + 1 then delete_fields(KEYS[i], stop + 2, last_field) end
        at = last_field + 1
    end
end
return {'SAVED'})";

// KEYS: a fence and a row. ARGV: a command that writes the row.
constexpr Bytes kCheckScript = R"(#!lua
local fence, key = KEYS[1], KEYS[2]
for _, command in ipairs{{'HMGET', fence, ''}, {'HSET', fence, '', ''}, {'TYPE', key}, {'DEL', key}, ARGV} do
    if not redis.acl_check_cmd(unpack(command)) then return redis.error_reply('NOPERM for ' .. command[1]) end
end
return {'OK'})";

void append_hash(const Change& change, std::vector<Bytes>& command, std::deque<std::string>& texts) {
    const bool is_whole = change.kind == Change::Kind::replace;
    std::set<Bytes> deleted(change.changed.begin(), change.changed.end());
    std::vector<Bytes> written;
    for (std::size_t at = 0; at + 1 < change.values.size(); at += 2) {
        if (is_whole || deleted.erase(change.values[at]) > 0)
            written.insert(written.end(), {change.values[at], change.values[at + 1]});
    }
    const Bytes partial = change.kind == Change::Kind::update ? "update" : "create";
    command.insert(command.end(), {is_whole ? "replace" : partial, texts.emplace_back(std::to_string(written.size()))});
    command.insert(command.end(), written.begin(), written.end());
    command.emplace_back(texts.emplace_back(std::to_string(deleted.size())));
    command.insert(command.end(), deleted.begin(), deleted.end());
}

class RedisWriter final : public Writer {
  public:
    RedisWriter(const StoreConfig& store, StoreDescription description, std::unique_ptr<client::Connection> connection)
        : fence_prefix_(fmt::format("{}{}:", kFenceKeyPrefix, store.name)),
          description_(std::move(description)),
          connection_(std::move(connection)) {}

    Status check() {
        const std::string fence = fence_prefix_ + "-";
        const std::string key = description_.prefix + "1";
        const auto outcome = description_.is_hash ? call({"EVAL", kCheckScript, "2", fence, key, "HSET", key, "", ""})
                                                  : call({"EVAL", kCheckScript, "2", fence, key, "SET", key, ""});
        if (outcome) return {};
        return Error{fmt::format("saving needs a primary with the scripts of Redis 7, and access to {}* and {}*: {}",
                                 fence_prefix_, description_.prefix, outcome.error().text())};
    }

    Result<Outcome> run(const FenceJob& job) override {
        return call({"EVAL", kFenceScript, "1", fence_prefix_ + job.shard, job.expected, job.token});
    }

    Result<Outcome> run(const SaveJob& job) override {
        std::deque<std::string> texts;  // does not move its elements
        const auto keep = [&texts](std::string text) -> Bytes { return texts.emplace_back(std::move(text)); };
        const bool needs_memory = !std::ranges::all_of(job.changes, &Change::is_delete);
        const std::string script = fmt::format("#!lua{}{}", needs_memory ? "" : " flags=allow-oom", kSaveScript);
        std::vector<Bytes> command{"EVAL", script, keep(std::to_string(job.changes.size() + 1)),
                                   keep(fence_prefix_ + job.shard)};
        for (const Change& change : job.changes) {
            command.push_back(keep(description_.prefix + std::string{change.key}));
            if (command.back().starts_with(kFenceKeyPrefix)) return Outcome::rejected(kReservedKey);
        }
        command.insert(command.end(), {job.token, job.batch, job.state, description_.is_hash ? "hash" : "string"});
        for (const Change& change : job.changes) {
            if (description_.is_hash) {
                append_hash(change, command, texts);
            } else if (change.is_delete()) {
                command.emplace_back("0");
            } else {
                command.insert(command.end(), {"1", change.values[0]});
            }
        }
        return call(command);
    }

  private:
    Result<Outcome> call(const std::vector<Bytes>& command) {
        std::string request;
        append_request(request, command);
        KEEL_TRY(connection_->write(request));
        KEEL_TRY(ReplyValue reply, connection_->receive());
        if (reply.elements.empty()) return Error{reply.is_error() ? reply.text : "unexpected reply from the database"};
        Outcome outcome;
        for (ReplyValue& element : reply.elements) outcome.words.push_back(std::move(element.text));
        return outcome;
    }

    std::string fence_prefix_;
    StoreDescription description_;
    std::unique_ptr<client::Connection> connection_;
};

}  // namespace

Result<WriterPtr> open_redis_writer(const StoreConfig& store, const StoreDescription& description,
                                    Writer::Purpose purpose) {
    KEEL_TRY(auto connection, connect_redis(store, description.timeout_ms));
    auto writer = std::make_unique<RedisWriter>(store, description, std::move(connection));
    if (purpose == Writer::Purpose::check) {
        KEEL_TRY(store.place.locate(writer->check()));
    }
    return WriterPtr{std::move(writer)};
}

}  // namespace keel::connector
