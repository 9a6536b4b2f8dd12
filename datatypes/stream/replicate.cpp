// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/replicate.h"

#include <algorithm>
#include <iterator>

#include "datatypes/command/propagated_scripts.h"
#include "datatypes/command/result_meter.h"
#include "protocol/base/number.h"

namespace keel::stream {

void replicate_claim(Context& cx, const Named& group, StreamId id, const Nack& nack) {
    if (!cx.effects.heard()) return;
    cx.effects.replicate_as(
        cx.db().index(),
        {"XCLAIM", group.key, group.name, nack.consumer->name, "0", IdText{id}, "TIME", integer_text(nack.given_at),
         "RETRYCOUNT", integer_text(nack.times), "FORCE", "JUSTID", "LASTID", IdText{group.group.last_id}});
}

void replicate_position(Context& cx, const Named& group) {
    if (!cx.effects.heard()) return;
    cx.effects.replicate_as(cx.db().index(), {"XGROUP", "SETID", group.key, group.name, IdText{group.group.last_id},
                                              "ENTRIESREAD", integer_text(group.group.read)});
}

void replicate_consumer(Context& cx, const Named& group, Bytes consumer) {
    cx.effects.replicate_as(cx.db().index(), {"XGROUP", "CREATECONSUMER", group.key, group.name, consumer});
}

namespace {
void replicate_ids(Context& cx, std::vector<std::string> words, std::span<const StreamId> ids) {
    for (const StreamId id : ids) words.push_back(IdText{id}.str());
    cx.effects.replicate_as(cx.db().index(), std::move(words));
}
}  // namespace

void replicate_acknowledged(Context& cx, const Named& group, std::span<const StreamId> ids) {
    if (ids.empty() || !cx.effects.heard()) return;
    replicate_ids(cx, {"XACK", std::string{group.key}, std::string{group.name}}, ids);
}

void replicate_deleted(Context& cx, Bytes key, std::span<const StreamId> ids) {
    if (ids.empty() || !cx.effects.heard()) return;
    replicate_ids(cx, {"XDEL", std::string{key}}, ids);
}

void replicate_forgotten(Context& cx, Bytes key, const Stream& stream, std::span<const StreamId> ids) {
    if (ids.empty() || !cx.effects.heard()) return;
    for (const auto& [name, group] : stream.groups()) replicate_ids(cx, {"XACK", std::string{key}, name}, ids);
}

Status replicate_references(Context& cx, Bytes key, const Stream& stream, std::span<const StreamId> ids) {
    constexpr std::size_t kPropagatedIdBytes = 160;  // as an argument, and in the buffers of the AOF and the replicas
    if (!cx.effects.heard()) return {};
    std::vector<std::pair<Bytes, std::vector<StreamId>>> references;
    std::size_t bytes = 0;
    for (const auto& [name, group] : stream.groups()) {
        if (group->pending().empty()) continue;
        std::vector<StreamId> pending;
        std::ranges::copy_if(ids, std::back_inserter(pending), [&](StreamId id) { return group->pending_at(id) != nullptr; });
        if (pending.empty()) continue;
        bytes += (1 + kPropagatedCopies) * (key.size() + name.size()) + kPropagatedIdBytes * pending.size();
        if (bytes > PoolRoom::free_bytes_for_write() && !cx.caller->is_obeyed)
            return Error{"OOM Removing so many references at once does not fit in 'memory-limit'. Give fewer IDs"};
        references.emplace_back(name, std::move(pending));
    }
    for (const auto& [name, pending] : references) replicate_ids(cx, {"XACK", std::string{key}, std::string{name}}, pending);
    return {};
}

namespace {
void replicate_in_script(Context& cx, Bytes script, Bytes command, Bytes key, std::span<const Bytes> arguments) {
    if (!cx.effects.heard()) return;
    std::vector<std::string> out{"EVAL", Blob{script}, "1", Blob{key}, Blob{command}};
    out.insert(out.end(), arguments.begin(), arguments.end());
    cx.effects.replicate_as(cx.db().index(), std::move(out));
}
}  // namespace

void replicate_if_known(Context& cx, Bytes command, Bytes key, std::span<const Bytes> words) {
    replicate_in_script(cx, kCallIfKnownScript, command, key, words);
}

void replicate_ignoring_errors(Context& cx, Bytes command, Bytes key, std::span<const Bytes> arguments) {
    replicate_in_script(cx, kCallIgnoringErrorsScript, command, key, arguments);
}

void replicate_idmp_limits(Context& cx, Bytes key, IdmpLimits limits) {
    const std::string seconds = std::to_string(limits.seconds);
    const std::string size = std::to_string(limits.most);
    const Bytes arguments[] = {"IDMP-DURATION", seconds, "IDMP-MAXSIZE", size};
    replicate_if_known(cx, "XCFGSET", key, arguments);
}

void record_message(Context& cx, Bytes key, Stream& stream, Bytes producer, Bytes message, StreamId id) {
    if (stream.producers == nullptr) replicate_idmp_limits(cx, key, stream.idmp_limits());
    stream.ensure_producers().remember(producer, message, id, cx.now());
    const IdText text{id};
    const Bytes arguments[] = {producer, message, text};
    replicate_if_known(cx, "XIDMPRECORD", key, arguments);
}

Consumer& see_consumer(Context& cx, const Named& group, Bytes name) {
    Consumer* consumer = group.group.find(name);
    if (consumer == nullptr) {
        consumer = &group.group.add(name, cx.now());
        cx.effects.happened(cx.db().index(), group.key, events::kXGroupCreateConsumer);
        cx.effects.count(1);
        replicate_consumer(cx, group, name);
    }
    consumer->seen_at = cx.now();
    return *consumer;
}

}  // namespace keel::stream
