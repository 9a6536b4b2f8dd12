// SPDX-License-Identifier: BSD-3-Clause
//
// The parts of the S3 store that send no request. tests/e2e/test_backup_s3.py covers the rest.
#include "tests/tools/backup/store/scratch.h"
#include "tools/backup/store/s3_credentials.h"
#include "tools/backup/store/s3_location.h"
#include "tools/backup/store/s3_response.h"
#include "tools/backup/store/s3_signature.h"

namespace keel::backup::testing {
namespace {

using Variables = std::map<std::string, std::string>;

s3::Environment environment_of(const Variables& variables) {
    return [variables](const char* name) { return variables.contains(name) ? variables.at(name) : ""; };
}

std::string resolved(Bytes url, const Variables& variables = {}, Bytes endpoint = "", Bytes region = "") {
    StoreOptions options;
    options.location = url;
    options.endpoint = endpoint;
    options.region = region;
    const auto at = s3::resolve_location(options, environment_of(variables), {});
    return at ? at->scheme + "://" + at->host + at->bucket_path + '/' + at->prefix + ' ' + at->region : "invalid";
}

s3::HttpResponse error_response(long status, const std::string& elements) {
    s3::HttpResponse response;
    response.status = status;
    response.body = "<Error>" + elements + "</Error>";
    return response;
}

}  // namespace

TEST_CASE("backup s3: AWS is addressed by virtual host, and an endpoint by path") {
    const Variables regions{{"AWS_REGION", "eu-west-1"}, {"AWS_DEFAULT_REGION", "eu-west-2"}};
    CHECK(resolved("s3://b") == "https://b.s3.us-east-1.amazonaws.com/ us-east-1");
    CHECK(resolved("s3://b/p/q/", regions) == "https://b.s3.eu-west-1.amazonaws.com/p/q/ eu-west-1");
    CHECK(resolved("s3://a.b/p", regions, "", "cn-north-1") ==
          "https://s3.cn-north-1.amazonaws.com.cn/a.b/p/ cn-north-1");
    const Variables local{{"AWS_ENDPOINT_URL", "http://127.0.0.1:1/"}, {"AWS_DEFAULT_REGION", "auto"}};
    CHECK(resolved("s3://b/p", local) == "http://127.0.0.1:1/b/p/ auto");
    CHECK(resolved("s3://b/", local, "https://[::1]:2/s3") == "https://[::1]:2/s3/b/ auto");
}

TEST_CASE("backup s3: invalid locations are refused") {
    for (const Bytes url :
         {"s3://", "s3:///p", "s3://key:secret@b", "s3://b//p", "s3://b/p/..", "s3://b/\n", "s3://.."}) {
        CHECK(resolved(url) == "invalid");
    }
    for (const Bytes endpoint :
         {"127.0.0.1:1", "http", "http://", "ftp://[::1]", "http://u:p@[::1]", "http://[::1]/?x"}) {
        CHECK(resolved("s3://b", {}, endpoint) == "invalid");
    }
    CHECK(resolved("s3://b", {}, "", "a/b") == "invalid");
}

TEST_CASE_METHOD(Scratch, "backup s3: signatures match the examples of Amazon S3") {
    const auto signature = [](s3::HttpRequest request) {
        request.host = "examplebucket.s3.amazonaws.com";
        const s3::Credentials example{"EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""};
        s3::sign_request(request, value_of(s3::hash_body(request)), example, "us-east-1", 1'369'353'600);
        const std::string& header = request.headers["authorization"];
        return header.substr(header.rfind('=') + 1);
    };
    s3::HttpRequest request;
    request.method = "GET";
    request.path = "/";
    request.query = "max-keys=2&prefix=J";
    CHECK(signature(request) == "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");

    request.path = "/test.txt";
    request.query.clear();
    request.headers = {{"range", "bytes=0-9"}};
    CHECK(signature(request) == "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");

    const TempFile body = temp_file("Welcome to Amazon S3.");
    request.method = "PUT";
    request.path = s3::uri_encode("/test$file.text", "/");
    request.headers = {{"date", "Fri, 24 May 2013 00:00:00 GMT"}, {"x-amz-storage-class", "REDUCED_REDUNDANCY"}};
    request.body = &body;
    CHECK(signature(request) == "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd");
}

TEST_CASE_METHOD(Scratch, "backup s3: credentials come from the option, the variables or the home directory") {
    const std::string file =
        write(".aws/credentials",
              "[default]\r\naws_access_key_id=a\r\naws_secret_access_key = b\r\n# aws_session_token=x\n"
              "[other]\naws_access_key_id=c\naws_secret_access_key=d\naws_session_token=e==");
    const auto open = [](const std::string& option,
                         const Variables& variables) -> Result<std::unique_ptr<s3::CredentialSource>> {
        StoreOptions options;
        options.credentials_file = option;
        KEEL_TRY(const s3::Profile profile, s3::select_profile(options, environment_of(variables)));
        return s3::open_credentials(options, {environment_of(variables), profile});
    };
    const Variables keys{
        {"AWS_ACCESS_KEY_ID", "k"}, {"AWS_SECRET_ACCESS_KEY", "s"}, {"AWS_SESSION_TOKEN", "t"}, {"HOME", path("")}};
    CHECK(value_of(value_of(open("", keys))->current(0)) == s3::Credentials{"k", "s", "t"});
    CHECK(value_of(value_of(open("", {{"HOME", path("")}, {"AWS_PROFILE", "other"}}))->current(0)) ==
          s3::Credentials{"c", "d", "e=="});
    CHECK(open("", {{"AWS_SHARED_CREDENTIALS_FILE", file}}));
    CHECK_FALSE(open("", {}));
    CHECK_FALSE(open("", {{"AWS_ACCESS_KEY_ID", "k"}, {"HOME", path("")}}));
    CHECK_FALSE(open(file, {{"AWS_PROFILE", "missing"}}));

    const auto source = value_of(open(file, keys));
    write(".aws/credentials", "[default]\naws_access_key_id=incomplete\n");
    CHECK(value_of(source->current(0)) == s3::Credentials{"a", "b", ""});
    write(".aws/credentials", "[default]\naws_access_key_id=f\naws_secret_access_key=g\n");
    CHECK(value_of(source->current(0)) == s3::Credentials{"f", "g", ""});
}

TEST_CASE("backup s3: credentials are renewed before they expire, and outlast a failed renewal") {
    constexpr UnixMs kMinute = 60'000;
    int fetches = 0;
    bool is_down = false;
    const auto provider = [&]() -> Result<s3::Credentials> {
        ++fetches;
        if (is_down) return Error{"down"};
        return s3::Credentials{std::to_string(fetches), "secret", "", 60 * kMinute * fetches};
    };
    s3::CredentialSource source{provider, true};
    const auto key_at = [&](UnixMs now) { return value_of(source.current(now)).access_key; };
    CHECK(key_at(0) == "1");
    CHECK(key_at(54 * kMinute) == "1");
    CHECK(key_at(55 * kMinute) == "2");
    source.reject({"1", "secret", "", 60 * kMinute});
    CHECK(key_at(56 * kMinute) == "2");
    source.reject(value_of(source.current(56 * kMinute)));
    CHECK(key_at(56 * kMinute) == "3");
    is_down = true;
    CHECK(key_at(176 * kMinute) == "3");
    CHECK(key_at(176 * kMinute + 1) == "3");
    CHECK(fetches == 4);
    CHECK(error_of(source.current(180 * kMinute)) == "down");
}

// These only compute addresses. No test may connect to them.
TEST_CASE("backup s3: the addresses of STS, the container agent and the instance metadata service") {
    const auto text = [](const Result<s3::Url>& url) { return url ? url->text() : "invalid"; };
    CHECK(text(s3::sts_url({environment_of({}), {}, "eu-west-1"})) == "https://sts.eu-west-1.amazonaws.com");
    CHECK(text(s3::sts_url({environment_of({}), {}, "cn-north-1"})) == "https://sts.cn-north-1.amazonaws.com.cn");
    CHECK(text(s3::sts_url({environment_of({{"AWS_ENDPOINT_URL", "http://[::1]:1"}})})) == "http://[::1]:1");
    const auto instance = [&](const char* name, const char* value) {
        return text(s3::instance_metadata_url(environment_of({{name, value}})));
    };
    CHECK(instance("", "") == "http://169.254.169.254");
    CHECK(instance("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv6") == "http://[fd00:ec2::254]");
    CHECK(instance("AWS_EC2_METADATA_DISABLED", "true") == "invalid");
    const auto container = [](const std::string& kind, const std::string& value) -> std::string {
        const auto url = s3::container_url(environment_of({{"AWS_CONTAINER_CREDENTIALS_" + kind + "_URI", value}}));
        return !url ? "invalid" : *url ? (*url)->text() : "none";
    };
    CHECK(container("FULL", "") == "none");
    CHECK(container("RELATIVE", "/v2/x") == "http://169.254.170.2/v2/x");
    CHECK(container("RELATIVE", ".example/x") == "invalid");
    for (const char* const url : {"http://169.254.170.23/v1/credentials", "http://[fd00:ec2::23]/v1",
                                  "http://127.0.0.2:1/a?b", "http://localhost:1", "https://agent.example/"})
        CHECK(container("FULL", url) == url);
    for (const char* const url : {"http://agent.example/", "http://127.0.0.1.example/",
                                  "http://127.0.0.1:1@agent.example/", "http://192.0.2.1/", "file:///x"})
        CHECK(container("FULL", url) == "invalid");
}

TEST_CASE("backup s3: an incomplete listing is never taken for a complete one") {
    const std::string xml =
        "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t=</NextContinuationToken>"
        "<Contents><Key>a&amp;b/1/</Key><Size>0</Size></Contents>"
        "<Contents><Key>a&amp;b/1/log-1</Key><Size>5000000000</Size></Contents></ListBucketResult>";
    const auto page = s3::parse_listing(xml, "a&b/").value_or(s3::ListingPage{});
    REQUIRE(page.entries.size() == 1);
    CHECK(page.entries[0].name == "1/log-1");
    CHECK(page.entries[0].size == 5'000'000'000);
    CHECK(page.next_token == "t=");
    for (std::size_t size = 0; size < xml.size(); ++size) CHECK_FALSE(s3::parse_listing(xml.substr(0, size), "a&b/"));
    CHECK_FALSE(s3::parse_listing(xml, "other/"));
    CHECK_FALSE(s3::parse_listing("<html/>", ""));
    CHECK_FALSE(s3::parse_listing("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>", ""));
}

TEST_CASE("backup s3: errors are classified and explained") {
    CHECK(s3::is_missing_object(error_response(404, "<Code>NoSuchKey</Code>")));
    CHECK_FALSE(s3::is_missing_object(error_response(404, "<Code>NoSuchBucket</Code>")));
    CHECK_FALSE(s3::is_missing_object(error_response(404, "")));
    for (const long status : {0, 409, 429, 500, 502, 503, 504}) CHECK(s3::is_transient(error_response(status, "")));
    for (const long status : {301, 400, 403, 404, 501}) CHECK_FALSE(s3::is_transient(error_response(status, "")));
    CHECK(s3::is_transient(error_response(400, "<Code>RequestTimeout</Code>")));

    CHECK(s3::describe_failure(error_response(400, "<Code>C</Code><Message>a\nb</Message><Token-0>t</Token-0>"), "r") ==
          "HTTP 400 C (a b)");
    auto redirect = error_response(301, "<Code>PermanentRedirect</Code>");
    redirect.headers["x-amz-bucket-region"] = "eu";
    CHECK(s3::describe_failure(redirect, "us") ==
          "HTTP 301 PermanentRedirect; the bucket is not in us: use --region eu");
}

}  // namespace keel::backup::testing
