// SPDX-License-Identifier: BSD-3-Clause
//
// Loads from another server of the Redis protocol, with pipelined GET or HGETALL. A key has the same name there,
// including its prefix.
#include "protocol/resp/request_writer.h"
#include "tools/store/backend.h"
#include "tools/store/redis_connection.h"

namespace keel::connector {

namespace {

class RedisBackend final : public Backend {
  public:
    RedisBackend(StoreDescription description, std::unique_ptr<client::Connection> connection)
        : description_(std::move(description)), connection_(std::move(connection)) {}

    Status load(std::span<const std::string> keys, const Report& report) override {
        std::string requests;
        for (const std::string& key : keys)
            append_request(requests, {description_.is_hash ? "HGETALL" : "GET", description_.prefix + key});
        KEEL_TRY(connection_->write(requests));
        for (const std::string& key : keys) {
            KEEL_TRY(const Outcome outcome, receive());
            if ((description_.prefix + key).starts_with(kFenceKeyPrefix))
                report(Outcome::rejected(kReservedKey));
            else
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
    KEEL_TRY(auto connection, connect_redis(store, description.timeout_ms));
    return BackendPtr{std::make_unique<RedisBackend>(description, std::move(connection))};
}

}  // namespace keel::connector
