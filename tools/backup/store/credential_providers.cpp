// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/credential_providers.h"

#include <arpa/inet.h>
#include <fmt/core.h>

#include <algorithm>
#include <boost/property_tree/json_parser.hpp>
#include <pugixml.hpp>
#include <sstream>
#include <thread>

#include "protocol/base/words.h"
#include "tools/backup/store/command_output.h"
#include "tools/backup/store/posix_file.h"
#include "tools/backup/store/s3_signature.h"
#include "tools/backup/time_text.h"

namespace keel::backup::s3 {
namespace {

constexpr std::size_t kMaxCredentialBytes = 64 * 1024;
constexpr std::int64_t kProcessTimeoutMs = 60'000;

using FieldReader = std::function<std::string(const char* name)>;

Result<Credentials> read_credential_fields(const FieldReader& field, const char* token_name) {
    Credentials credentials{field("AccessKeyId"), field("SecretAccessKey"), field(token_name)};
    if (!credentials.is_valid()) return Error{"the reply has no valid AccessKeyId and SecretAccessKey"};
    if (const std::string expiration = field("Expiration"); !expiration.empty()) {
        credentials.expiry_ms = parse_time(expiration).value_or(0);
        if (credentials.expiry_ms == 0) return Error{"the reply's Expiration is not an RFC 3339 time"};
    }
    return credentials;
}

// A null reads as a missing field.
Result<FieldReader> parse_json_fields(const std::string& text) {
    constexpr std::ptrdiff_t kMaxContainers = 100;  // the parser is recursive
    if (std::ranges::count(text, '{') + std::ranges::count(text, '[') > kMaxContainers)
        return Error{"the reply is nested too deeply"};
    boost::property_tree::ptree tree;
    std::istringstream input{text};
    try {
        boost::property_tree::read_json(input, tree);
    } catch (const boost::property_tree::ptree_error&) {
        return Error{"the reply is not valid JSON"};
    }
    return FieldReader{[tree](const char* name) {
        const auto found = tree.find(name);
        return found == tree.not_found() || found->second.data() == "null" ? std::string{} : found->second.data();
    }};
}

Result<std::string> read_token_file(const std::string& path) {
    KEEL_TRY(const auto lines, posix::read_lines(path));
    std::string token{posix::trim_blanks(joined(lines, "\n"))};
    if (token.empty() || has_control_character(token)) return Error{path + " must contain one line with a token"};
    return token;
}

HttpRequest request_to(Bytes method, const Url& url, Bytes subpath = "") {
    HttpRequest request;
    request.method = method;
    request.scheme = url.scheme;
    request.host = url.host;
    request.path = url.path;
    if (subpath.starts_with('/') && request.path.ends_with('/')) request.path.pop_back();
    request.path = first_nonempty({request.path.append(subpath), "/"});
    request.max_response_bytes = kMaxCredentialBytes;
    return request;
}

// " InvalidIdentityToken (its message)" for an error of STS.
std::string describe_sts_error(const std::string& body) {
    pugi::xml_document document;
    document.load_buffer(body.data(), body.size());
    const pugi::xml_node error = document.child("ErrorResponse").child("Error");
    if (error.empty()) return {};
    return fmt::format(" {:.100} ({:.300})", error.child_value("Code"), error.child_value("Message"));
}

// The body of a successful response. A failure that was quick and may be transient is retried twice.
Result<std::string> fetch_body(HttpClient& http, const HttpRequest& request) {
    for (int attempt = 1;; ++attempt) {
        KEEL_TRY(HttpResponse response, http.send(request));
        if (response.status == 200) return std::move(response.body);
        const std::string detail = describe_sts_error(response.body);
        const bool may_pass = (response.status == 0 && !response.timed_out) || response.status == 429 ||
                              response.status >= 500 || detail.starts_with(" IDPCommunicationError") ||
                              detail.starts_with(" Throttling");
        if (!may_pass || attempt == 3)
            return Error{response.status == 0 ? response.failure : fmt::format("HTTP {}{}", response.status, detail)};
        std::this_thread::sleep_for(std::chrono::milliseconds{100 * attempt});
    }
}

// The reply of a container endpoint, or of the instance metadata service.
Result<Credentials> fetch_role_credentials(HttpClient& http, const HttpRequest& request) {
    KEEL_TRY(const std::string body, fetch_body(http, request));
    KEEL_TRY(const FieldReader field, parse_json_fields(body));
    if (const std::string code = field("Code"); !code.empty() && code != "Success")
        return Error{fmt::format("{:.100} ({:.300})", code, field("Message"))};
    return read_credential_fields(field, "Token");
}

Result<Credentials> assume_role(HttpClient& http, const Url& url, const WebIdentity& identity) {
    KEEL_TRY(const std::string token, read_token_file(identity.token_file));
    HttpRequest request = request_to("POST", url);
    request.form = fmt::format(
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}&WebIdentityToken={}",
        uri_encode(identity.role_arn), uri_encode(first_nonempty({identity.session_name, "keel-backup"})),
        uri_encode(token));
    KEEL_TRY(const std::string body, fetch_body(http, request));
    pugi::xml_document document;
    if (!document.load_buffer(body.data(), body.size())) return Error{"the reply is not valid XML"};
    const pugi::xml_node result =
        document.first_element_by_path("AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials");
    const auto field = [&](const char* name) { return std::string{posix::trim_blanks(result.child_value(name))}; };
    return read_credential_fields(field, "SessionToken");
}

Result<Credentials> run_credential_process(const std::vector<std::string>& command,
                                           const std::atomic<bool>* cancelled) {
    KEEL_TRY(const std::string output, command_output(command, {kMaxCredentialBytes, kProcessTimeoutMs, cancelled}));
    KEEL_TRY(const FieldReader field, parse_json_fields(output));
    if (field("Version") != "1") return Error{"the reply's Version is not 1"};
    return read_credential_fields(field, "SessionToken");
}

Result<Credentials> ask_container(HttpClient& http, const Url& url, const Environment& environment) {
    std::string token = environment("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    if (const std::string file = environment("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !file.empty()) {
        KEEL_TRY(token, read_token_file(file));
    }
    if (has_control_character(token)) return Error{"AWS_CONTAINER_AUTHORIZATION_TOKEN has a control character"};
    HttpRequest request = request_to("GET", url);
    request.avoids_proxy = url.scheme == "http";
    if (!token.empty()) request.headers["authorization"] = token;
    return fetch_role_credentials(http, request);
}

Result<Credentials> ask_instance(HttpClient& http, const Url& url) {
    HttpRequest session = request_to("PUT", url, "/latest/api/token");
    session.avoids_proxy = true;
    session.form = "";
    session.headers["x-aws-ec2-metadata-token-ttl-seconds"] = "300";
    KEEL_TRY(const std::string reply, fetch_body(http, session));
    const Bytes token = posix::trim_blanks(reply);
    if (token.empty() || has_control_character(token)) return Error{"the reply is not a session token"};

    HttpRequest request = request_to("GET", url, "/latest/meta-data/iam/security-credentials/");
    request.avoids_proxy = true;
    request.headers["x-aws-ec2-metadata-token"] = token;
    const Result<std::string> role = fetch_body(http, request);
    if (!role) return Error{fmt::format("{}; check that the instance has an IAM role", role.error().text())};
    request.path += uri_encode(posix::trim_blanks(*role), "+=,@");
    return fetch_role_credentials(http, request);
}

// Adds the source's name to an error.
CredentialProvider named_provider(std::string source, CredentialProvider fetch) {
    return [source = std::move(source), fetch = std::move(fetch)]() -> Result<Credentials> {
        Result<Credentials> credentials = fetch();
        if (credentials) return credentials;
        return Error{fmt::format("cannot get credentials from {}: {}", source, credentials.error().text())};
    };
}

// Loopback, or the agent of ECS or EKS. Any other host would receive the authorization token unencrypted.
bool is_container_host(Bytes host_and_port) {
    const bool is_ipv6 = host_and_port.starts_with('[');
    const std::string host =
        lower(host_and_port.substr(0, is_ipv6 ? host_and_port.find(']') + 1 : host_and_port.find(':')));
    in_addr address{};
    if (::inet_pton(AF_INET, host.c_str(), &address) == 1 && host.starts_with("127.")) return true;
    constexpr Bytes kHosts[] = {"localhost", "[::1]", "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"};
    return std::ranges::find(kHosts, Bytes{host}) != std::end(kHosts);
}

// The URL is not quoted, because it may contain a password.
Result<Url> parse_url_setting(Bytes setting, Bytes text) {
    if (auto url = parse_url(text)) return *std::move(url);
    return Error{fmt::format("{} must have the form https://HOST[:PORT][/PATH] or http://HOST[:PORT][/PATH]", setting)};
}

}  // namespace

bool Credentials::is_valid() const {
    const std::string in_headers = access_key + session_token;
    return !access_key.empty() && !secret_key.empty() &&
           std::all_of(in_headers.begin(), in_headers.end(), [](unsigned char c) { return c > ' '; });
}

Result<Url> sts_url(const ProviderSettings& settings) {
    return parse_url_setting(
        "AWS_ENDPOINT_URL_STS or AWS_ENDPOINT_URL",
        first_nonempty({settings.environment("AWS_ENDPOINT_URL_STS"), settings.environment("AWS_ENDPOINT_URL"),
                        settings.profile.get("endpoint_url"), "https://" + aws_host("sts", settings.region)}));
}

Result<std::optional<Url>> container_url(const Environment& environment) {
    const std::string relative = environment("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    if (!relative.empty() && !relative.starts_with('/'))
        return Error{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with a slash"};
    const std::string text =
        relative.empty() ? environment("AWS_CONTAINER_CREDENTIALS_FULL_URI") : "http://169.254.170.2" + relative;
    if (text.empty()) return std::optional<Url>{};
    KEEL_TRY(Url url, parse_url_setting("the URI of the container credentials", text));
    if (url.scheme == "http" && !is_container_host(url.host))
        return Error{
            "AWS_CONTAINER_CREDENTIALS_FULL_URI needs https, a loopback address, or that of the ECS or EKS agent"};
    return std::optional{std::move(url)};
}

Result<Url> instance_metadata_url(const Environment& environment) {
    if (lower(environment("AWS_EC2_METADATA_DISABLED")) == "true")
        return Error{"--instance-role is given, but AWS_EC2_METADATA_DISABLED is true"};
    const bool is_ipv6 = lower(environment("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE")) == "ipv6";
    return parse_url_setting("AWS_EC2_METADATA_SERVICE_ENDPOINT",
                             first_nonempty({environment("AWS_EC2_METADATA_SERVICE_ENDPOINT"),
                                             is_ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254"}));
}

Result<CredentialProvider> web_identity_provider(const WebIdentity& identity, const ProviderSettings& settings) {
    if (identity.role_arn.empty())
        return Error{"a web identity token file needs AWS_ROLE_ARN, or in a profile role_arn"};
    KEEL_TRY(const Url url, sts_url(settings));
    const auto http = std::make_shared<HttpClient>(settings.ca_bundle, settings.cancelled);
    return named_provider("STS at " + url.text(), [=] { return assume_role(*http, url, identity); });
}

Result<CredentialProvider> process_provider(Bytes command, const std::atomic<bool>* cancelled) {
    std::vector<std::string> words;
    if (!split_words(command, words) || words.empty()) return Error{"credential_process has unbalanced quotes"};
    return named_provider("the credential_process " + words[0],
                          [=] { return run_credential_process(words, cancelled); });
}

CredentialProvider container_provider(const Url& url, const ProviderSettings& settings) {
    const auto http = std::make_shared<HttpClient>(settings.ca_bundle, settings.cancelled);
    // ECS puts a secret into the path.
    return named_provider("the container endpoint " + url.host, [http, url, environment = settings.environment] {
        return ask_container(*http, url, environment);
    });
}

Result<CredentialProvider> instance_role_provider(const ProviderSettings& settings) {
    KEEL_TRY(const Url url, instance_metadata_url(settings.environment));
    const auto http = std::make_shared<HttpClient>(settings.ca_bundle, settings.cancelled);
    return named_provider("the instance metadata service at " + url.host, [=] { return ask_instance(*http, url); });
}

}  // namespace keel::backup::s3
