// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/source_identity.h"

#include <unistd.h>

#include <array>
#include <cstdlib>

#include "protocol/base/words.h"
#include "tools/backup/commands.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/requests.h"
#include "tools/backup/run/repeated_warning.h"

namespace keel::backup {

namespace {

// A container gets a new host name whenever it is replaced, so all containers count as one machine.
std::string machine_name() {
    std::array<char, 256> buffer{};
    ::gethostname(buffer.data(), buffer.size() - 1);
    const std::string name = buffer.data();
    const bool is_docker_id = name.size() == 12 && name.find_first_not_of("0123456789abcdef") == std::string::npos;
    const bool is_container = is_docker_id || std::getenv("KUBERNETES_SERVICE_HOST") != nullptr ||
                              std::getenv("ECS_CONTAINER_METADATA_URI_V4") != nullptr;
    return is_container ? "container" : name;
}

// A loopback address names another server on each machine, so it gets the machine's name: "db1/127.0.0.1:6379".
std::string qualified_address(const client::Address& address) {
    if (address.host != "localhost" && address.host != "::1" && !address.host.starts_with("127."))
        return address.text();
    return fmt::format("{}/127.0.0.1:{}", machine_name(), address.port);
}

std::set<std::string> configured_names(const Options& options) {
    std::set<std::string> names;
    for (const client::Address& server : options.servers) names.insert(qualified_address(server));
    for (const client::Address& node : options.cluster_nodes) names.insert(qualified_address(node));
    for (const client::Address& sentinel : options.sentinels)
        names.insert(options.primary_name + '@' + qualified_address(sentinel));
    return names;
}

// Earlier releases recorded only the primary's address.
const std::string& recorded_names(const Header& log) { return log.sources.empty() ? log.server : log.sources; }

}  // namespace

std::string source_names(const Options& options, const client::Address& primary) {
    std::set<std::string> names = configured_names(options);
    names.insert(qualified_address(primary));
    return joined(names, " ");
}

ArchivedSource::ArchivedSource(const Catalog& catalog) {
    for (auto entry = catalog.timelines().rbegin(); entry != catalog.timelines().rend(); ++entry) {
        const std::optional<Header>& log = entry->second.tail ? entry->second.tail : entry->second.head;
        if (!log) continue;
        if (last_server_.empty()) {
            last_server_ = recorded_names(*log);
            epoch_ = log->source_epoch;
            lacks_sources_ = log->sources.empty();
            is_cluster_ = log->slots.is_cluster();
        }
        if (log->source_epoch != epoch_) continue;
        replication_ids_.insert(log->replication_id);
        for (const Bytes name : client::split(recorded_names(*log), " ")) names_.emplace(name);
    }
}

bool ArchivedSource::knows_address(const client::Address& address) const {
    return names_.contains(qualified_address(address)) || names_.contains(address.text());
}

bool ArchivedSource::knows_options(const Options& options) const {
    const auto is_known_address = [this](const client::Address& address) { return knows_address(address); };
    const auto is_known_name = [this](const std::string& name) { return names_.contains(name); };
    return std::ranges::any_of(configured_names(options), is_known_name) ||
           std::ranges::any_of(options.servers, is_known_address) ||
           std::ranges::any_of(options.cluster_nodes, is_known_address);
}

Result<bool> ArchivedSource::knows_primaries(Discovery& discovery, const client::Connector& connector) const {
    KEEL_TRY(const std::vector<client::Address> primaries, discovery.primaries());
    const auto knows_history = [&](const client::Address& primary) -> Result<bool> {
        KEEL_TRY(const auto connection, connector.connect(primary));
        KEEL_TRY(const client::InfoFields info, read_info(*connection, "replication"));
        return replication_ids_.contains(info.text("master_replid")) ||
               replication_ids_.contains(info.text("master_replid2"));
    };
    Result<bool> verdict = false;
    for (const client::Address& primary : primaries) {
        if (knows_address(primary)) return true;
        const Result<bool> is_known = knows_history(primary);
        if (is_known.value_or(false)) return true;
        if (!is_known) verdict = Error{fmt::format("{}: {}", primary.text(), is_known.error().text())};
    }
    return verdict;
}

Result<std::int64_t> ArchivedSource::admit(const Options& options, Discovery& discovery,
                                           const client::Connector& connector) const {
    if (last_server_.empty() || knows_options(options)) return epoch_;
    RepeatedWarning warning;
    Result<bool> is_known = knows_primaries(discovery, connector);
    for (; !is_known; is_known = knows_primaries(discovery, connector)) {
        if (!g_interrupted) warning.report("Cannot find the primary; retrying", is_known.error());
        if (!sleep_unless(g_interrupted, 250)) return kInterrupted;
    }
    if (*is_known) return epoch_;
    log_warning("The archive has the data of {}, and {} shares neither an address nor a replication ID with that",
                single_line(last_server_), single_line(joined(configured_names(options), " ")));
    if (options.accept_new_source) {
        log_notice("The new source is accepted. Remove --accept-new-source before the next start");
        return epoch_ + 1;
    }
    const bool discovers_primaries = is_cluster_ ? !options.cluster_nodes.empty() : !options.sentinels.empty();
    if (!lacks_sources_ || !discovers_primaries) return kOtherSource;
    log_notice("The source is accepted, because the earlier release did not record the configured addresses");
    return epoch_;
}

}  // namespace keel::backup
