// SPDX-License-Identifier: BSD-3-Clause
#include "server/sentinel/host_names.h"

#include <algorithm>

#include "protocol/base/log.h"
#include "sentinel/common.h"
#include "sentinel/setup.h"

namespace keel {

namespace {
constexpr std::size_t kMaxNames = 5000;  // they come from other servers
}  // namespace

HostNames::HostNames(boost::asio::io_context& context, const sentinel::Setup& setup, Moved moved,
                     AreDistinct are_distinct)
    : setup_(setup), moved_(std::move(moved)), are_distinct_(std::move(are_distinct)), lookup_(context) {}

repl::Address HostNames::known_as(const repl::Address& address) {
    if (address.host.empty() || sentinel::is_ip(address.host)) return address;
    if (!setup_.resolves_names) {
        if (!std::exchange(has_refused_, true))
            log_warning("Ignoring host name '{}': host names require 'sentinel resolve-hostnames yes'", address.host);
        return {};
    }
    if (names_.size() >= kMaxNames && !names_.contains(address.host)) return {};
    Name& name = names_[address.host];
    if (name.ports.size() < kMaxNames) name.ports.insert(address.port);
    if (name.ip.empty()) return address;
    name.is_reported = true;
    by_address_.try_emplace({name.ip, address.port}, address.host);
    return {name.ip, address.port};
}

std::string HostNames::name_of(const repl::Address& address) const {
    const auto found = by_address_.find({address.host, address.port});
    return found == by_address_.end() ? std::string{} : found->second;
}

repl::Address HostNames::written(const repl::Address& address) const {
    const std::string name = setup_.resolves_names ? name_of(address) : std::string{};
    return name.empty() ? address : repl::Address{name, address.port};
}

repl::Address HostNames::shown(const repl::Address& address) const {
    return setup_.announces_names ? written(address) : address;
}

void HostNames::refresh(const repl::Address& address, std::int64_t now_us) {
    const std::string host = sentinel::is_ip(address.host) ? name_of(address) : address.host;
    const auto found = names_.find(host);
    if (found == names_.end()) return;
    Name& name = found->second;
    if (name.is_asked || (name.asked_us != 0 && now_us - name.asked_us < sentinel::kSecondUs)) return;
    name.asked_us = now_us;
    look_up(host);
}

void HostNames::refresh_reported(std::int64_t now_us) {
    constexpr std::int64_t kRefreshUs = 5 * sentinel::kSecondUs;
    next_refresh_us_ = now_us + kRefreshUs;
    for (auto& [host, name] : names_) {
        if (std::exchange(name.is_reported, false)) refresh({host, 0}, now_us);
    }
}

void HostNames::look_up(const std::string& host) {
    Name& name = names_[host];
    if (std::exchange(name.is_asked, true)) return;
    lookup_.find(host, name.last_ip, [this, host](const Result<std::string>& ip) {
        on_found(host, ip);
        replace_failed_names(names_[host].ip);
    });
}

// A new member may have the address of one whose name no longer resolves. Clients and replicas need the name that does.
void HostNames::replace_failed_names(const std::string& ip) {
    for (auto& [address, owner] : by_address_) {
        if (address.first != ip || !names_[owner].has_failed) continue;
        for (const auto& [host, name] : names_) {
            if (name.ip == ip && !name.has_failed && name.ports.contains(address.second)) owner = host;
        }
    }
}

// The members known by this name go by the name again, without a connection.
void HostNames::release_address(const std::string& host) {
    Name& name = names_[host];
    const std::string ip = std::exchange(name.ip, {});
    for (const std::int32_t port : std::set<std::int32_t>{name.ports}) {
        if (name_of({ip, port}) != host) continue;
        by_address_.erase({ip, port});
        moved_({ip, port}, {host, port});
    }
}

void HostNames::on_found(const std::string& host, const Result<std::string>& found) {
    Name& name = names_[host];
    name.is_asked = false;
    if (!found) {
        if (!std::exchange(name.has_failed, true))
            log_warning("Failed to resolve hostname '{}': {}", host, found.error().text());
        return;
    }
    name.has_failed = false;
    if (name.ip == *found) return;
    const std::set<std::int32_t> ports = name.ports;
    if (const std::string before = std::exchange(name.last_ip, *found); !before.empty() && before != *found) {
        log_notice("Host name {} now resolves to {} instead of {}", host, *found, before);
        release_address(host);
        name.is_displaced = false;
        for (const std::int32_t port : ports) {
            const std::string other = name_of({*found, port});
            if (other.empty()) continue;
            release_address(other);
            names_[other].is_displaced = true;
            look_up(other);
        }
    }
    const auto is_taken = [&](std::int32_t port) { return are_distinct_({host, port}, {*found, port}); };
    if (name.is_displaced && std::any_of(ports.begin(), ports.end(), is_taken)) return;  // it is resolved again
    name.is_displaced = false;
    name.ip = *found;
    for (const std::int32_t port : ports) {
        // If two names lead to one server, the rules keep the primary, or else the member that was there first.
        const auto entry = by_address_.try_emplace({*found, port}, host).first;
        if (moved_({host, port}, {*found, port})) entry->second = host;
    }
}

}  // namespace keel
