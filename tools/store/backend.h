// SPDX-License-Identifier: BSD-3-Clause
//
// A connection that loads from the database of a store. One thread uses it.
//
// Invariants:
//   1. An Error means that the database is unavailable. The backend must then be discarded.
//   2. A problem of one key is a rejection. It does not affect the other keys.
//   3. A key is absent only if the database has said so.
//   4. No message contains a password.
#pragma once

#include <functional>
#include <span>

#include "tools/store/config.h"

namespace keel::connector {

// The store's settings in keel.conf.
struct StoreDescription {
    std::string prefix;
    bool is_hash = true;
    std::int64_t timeout_ms = 1000;
    bool is_writable = false;    // write-through or write-behind
    bool sends_changes = false;  // the server knows STORE NEXT ... CHANGES

    bool operator==(const StoreDescription&) const = default;
};

// The result of a job, as the arguments of STORE DONE.
struct Outcome {
    std::vector<std::string> words;

    static Outcome absent() { return {{"ABSENT"}}; }
    static Outcome failed(Bytes message) { return {{"FAILED", std::string{message}}}; }
    static Outcome rejected(Bytes message) { return {{"REJECTED", std::string{message}}}; }
    static Outcome value(Bytes text) { return {{"VALUE", std::string{text}}}; }
    static Outcome fields(std::vector<std::string> names_and_values) {
        names_and_values.emplace(names_and_values.begin(), "FIELDS");
        return {std::move(names_and_values)};
    }
    static Outcome fence(Bytes token, Bytes state) { return {{"FENCE", std::string{token}, std::string{state}}}; }
    static Outcome saved() { return {{"SAVED"}}; }
    static Outcome fenced() { return {{"FENCED"}}; }

    [[nodiscard]] bool is_saved() const { return words[0] == "SAVED"; }
};

class Backend {
  public:
    using Report = std::function<void(const Outcome&)>;

    virtual ~Backend() = default;
    // Reports the outcomes in order, each as soon as it is known. The keys have no prefix.
    [[nodiscard]] virtual Status load(std::span<const std::string> keys, const Report& report) = 0;
    // Changes with a restart or failover of the database, which may lose commits. Empty if that cannot be detected.
    [[nodiscard]] virtual Bytes server_identity() const { return {}; }
    // The columns, as far as the backend has noticed them. If they change, the cached rows are outdated.
    [[nodiscard]] virtual Bytes signature() const { return {}; }
    // Their names. Empty if a row may have any field.
    [[nodiscard]] virtual std::vector<Bytes> columns() const { return {}; }
    // For a store with a table line: reads the catalog. If the table has changed, the backend must be discarded.
    [[nodiscard]] virtual Result<bool> is_table_unchanged() { return true; }
};

using BackendPtr = std::unique_ptr<Backend>;

// These connect and prepare the statement. An error names the responsible line of the configuration.
[[nodiscard]] Result<BackendPtr> open_sqlite(const StoreConfig& store, const StoreDescription& description);
[[nodiscard]] Result<BackendPtr> open_postgres(const StoreConfig& store, const StoreDescription& description);
[[nodiscard]] Result<BackendPtr> open_redis(const StoreConfig& store, const StoreDescription& description);

[[nodiscard]] inline Result<BackendPtr> open_backend(const StoreConfig& store, const StoreDescription& description) {
    KEEL_TRY(store.check_mode(description.is_writable));
    if (store.driver == Driver::sqlite) return open_sqlite(store, description);
    return store.driver == Driver::postgres ? open_postgres(store, description) : open_redis(store, description);
}

}  // namespace keel::connector
