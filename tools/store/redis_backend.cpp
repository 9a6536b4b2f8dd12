// SPDX-License-Identifier: BSD-3-Clause
//
// Loads from another server of the Redis protocol, with pipelined GET or HGETALL. A key has the same name there,
// including its prefix.
#include "protocol/resp/request_writer.h"
#include "tools/store/backend.h"

namespace keel::connector {

namespace {

class RedisBackend final : public Backend {
  public:
    explicit RedisBackend(StoreDescription description) : description_(std::move(description)) {}

    Status open(const Endpoint& endpoint, std::uint64_t db) {
        KEEL_TRY(connection_, endpoint.connect(description_.timeout_ms));
        const auto greeting = db == 0 ? client::Command{"PING"} : client::Command{"SELECT", std::to_string(db)};
        KEEL_TRY(const ReplyValue reply, connection_->send(greeting));
        return reply.is_error() ? Error{reply.text} : Status{};
    }

    Status load(std::span<const std::string> keys, const Report& report) override {
        std::string requests;
        for (const std::string& key : keys)
            append_request(requests, {description_.is_hash ? "HGETALL" : "GET", description_.prefix + key});
        KEEL_TRY(connection_->write(requests));
        for (std::size_t i = 0; i < keys.size(); ++i) {
            KEEL_TRY(const Outcome outcome, receive());
            report(outcome);
        }
        return {};
    }

  private:
    Result<Outcome> receive() {
        using Kind = ReplyValue::Kind;
        KEEL_TRY(ReplyValue reply, connection_->receive());
        if (reply.is_error()) {
            const Bytes code = Bytes{reply.text}.substr(0, reply.text.find(' '));
            if (code == "WRONGTYPE" || code == "NOPERM" || code == "STOREREJECTED")
                return Outcome::rejected(reply.text);
            return Error{reply.text};
        }
        if (reply.kind == Kind::null) return Outcome::absent();
        if (reply.kind == Kind::bulk) return Outcome::value(reply.text);
        if (reply.kind != Kind::array) return Error{"unexpected reply from the database"};
        std::vector<std::string> fields;
        fields.reserve(reply.elements.size() + 1);
        for (ReplyValue& element : reply.elements) fields.push_back(std::move(element.text));
        return Outcome::fields(std::move(fields));
    }

    StoreDescription description_;
    std::unique_ptr<client::Connection> connection_;
};

}  // namespace

Result<BackendPtr> open_redis(const StoreConfig& store, const StoreDescription& description) {
    auto backend = std::make_unique<RedisBackend>(description);
    if (const Status opened = backend->open(store.redis, store.redis_db); !opened)
        return store.place.error(opened.error().text());
    return BackendPtr{std::move(backend)};
}

}  // namespace keel::connector
