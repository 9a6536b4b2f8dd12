// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/name_lookup.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <utility>

namespace keel {

struct NameLookup::State {
    explicit State(boost::asio::io_context& context) : resolver(context) {}
    boost::asio::ip::tcp::resolver resolver;
    bool ended = false;
};

NameLookup::NameLookup(boost::asio::io_context& context) : state_(std::make_shared<State>(context)) {}

NameLookup::~NameLookup() {
    state_->ended = true;
    state_->resolver.cancel();
}

void NameLookup::find(const std::string& name, const std::string& preferred,
                      std::function<void(Result<std::string>)> done) {
    using Results = boost::asio::ip::tcp::resolver::results_type;
    const auto found = [state = state_, preferred, done = std::move(done)](const boost::system::error_code& code,
                                                                           const Results& results) {
        if (state->ended) return;
        if (code) return done(Error{code.message()});
        for (const auto& one : results) {
            if (one.endpoint().address().to_string() == preferred) return done(std::string{preferred});
        }
        std::string address;
        for (const auto& one : results) {
            const auto ip = one.endpoint().address();
            if (address.empty() || ip.is_v4()) address = ip.to_string();
            if (ip.is_v4()) break;
        }
        done(address.empty() ? Result<std::string>{Error{"no address"}} : Result<std::string>{address});
    };
    try {
        state_->resolver.async_resolve(name, "", found);
    } catch (const boost::system::system_error& failure) {  // no thread for it
        found(failure.code(), {});
    }
}

}  // namespace keel
