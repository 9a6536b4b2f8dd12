# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup gets and renews S3 credentials by web identity, credential_process, container endpoint and instance role.

Every test runs in a network namespace with only a loopback interface, and names a mock for each service.
"""
import contextlib
import datetime
import http.server
import json
import threading
from urllib.parse import parse_qsl

import pytest

import backups
import keel
from backups import write
from mock_server import MockServer
from s3_servers import MockS3

ROLE = "arn:aws:iam::123456789012:role/backup"
ROLES_PATH = "/latest/meta-data/iam/security-credentials/"
SOURCES = ["web identity", "web identity in a profile", "process", "container", "instance role"]


class Cloud(MockS3):
    """S3, and on another port the services that issue its credentials. These stay valid until `issued` forgets them."""

    def __init__(self):
        super().__init__()
        self.page_size = 1000
        self.lifetime = 3600
        self.token = "first.token+/="  # of the web identity, or for the container endpoint
        self.failures = []  # the next replies of the issuers
        self.issued, self.used, self.issuer_requests = {}, set(), 0
        self._issuer = MockServer(("127.0.0.1", keel.free_port()), _IssuerHandler)
        self._issuer.cloud = self
        self.issuer = "http://127.0.0.1:%d" % self._issuer.server_address[1]
        threading.Thread(target=self._issuer.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self._issuer.shutdown()
        self._issuer.server_close()
        super().close()

    def authenticate(self, method, target, headers, body):
        token = headers.get("x-amz-security-token")
        self.session_token = token if token in self.issued else "none"
        self.access_key, self.secret_key = self.issued.get(token, ("", ""))
        self.used.add(token)
        return super().authenticate(method, target, headers, body)

    def issue(self, token_name):
        token = "session/token%d==" % self.issuer_requests
        self.issued[token] = "ASIA%d" % self.issuer_requests, "secret/key+%d" % self.issuer_requests
        expiry = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=self.lifetime)
        return {"AccessKeyId": self.issued[token][0], "SecretAccessKey": self.issued[token][1], token_name: token,
                "Expiration": expiry.isoformat().replace("+00:00", "Z")}

    def answer(self, method, path, headers, body):
        self.issuer_requests += 1
        if self.failures:
            return self.failures.pop(0)
        if (method, path) == ("POST", "/"):
            return self._assume_role(headers, dict(parse_qsl(body.decode())))
        if (method, path) == ("GET", "/container?id=1"):
            return (200, json.dumps(self.issue("Token")).replace("/", "\\/")) if headers["authorization"] == self.token else (401, "")
        if (method, path) == ("GET", "/process"):
            return 200, json.dumps({"Version": 1, "Extra": {"a": [1]}, **self.issue("SessionToken")})
        if (method, path) == ("PUT", "/latest/api/token"):
            return (200, "imds-token") if headers["x-aws-ec2-metadata-token-ttl-seconds"] and headers["content-length"] else (400, "")
        if method != "GET" or headers["x-aws-ec2-metadata-token"] != "imds-token":
            return 401, ""
        if path == ROLES_PATH + "a+role":
            return 200, json.dumps({"Code": "Success", "Type": "AWS-HMAC", **self.issue("Token")}, indent=2)
        return (200, "a+role\n") if path == ROLES_PATH else (404, "")

    def _assume_role(self, headers, form):
        expected = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE, "RoleSessionName": "keel-backup",
                    "WebIdentityToken": self.token}
        if form != expected or headers["content-type"] != "application/x-www-form-urlencoded":
            return 400, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code><Message>no</Message></Error></ErrorResponse>"
        fields = "".join("<{0}>{1}</{0}>".format(*field) for field in self.issue("SessionToken").items())
        return 200, ('<{0}Response xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><{0}Result><Credentials>{1}</Credentials>'
                     '</{0}Result></{0}Response>').format("AssumeRoleWithWebIdentity", fields)


class _IssuerHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        with self.server.cloud.lock:
            status, text = self.server.cloud.answer(self.command, self.path, self.headers, body)
        with contextlib.suppress(OSError):  # the tests kill clients
            self.wfile.write(b"HTTP/1.0 %d Status\r\nContent-Length: %d\r\n\r\n%s" % (status, len(text), text.encode()))

    do_PUT = do_POST = do_GET


@pytest.fixture
def cloud(private_network, archive):
    with contextlib.closing(Cloud()) as mock:
        archive.location = "s3://%s/archive" % mock.bucket
        archive.options += ["--endpoint", mock.endpoint]
        archive.environment.update(AWS_ENDPOINT_URL_STS=mock.issuer, AWS_EC2_METADATA_SERVICE_ENDPOINT=mock.issuer + "/")
        yield mock


def write_config(archive, text):
    directory = archive.key_file.parent / ".aws"  # in HOME
    directory.mkdir(exist_ok=True)
    (directory / "config").write_text(text)


def write_script(path, text):
    path.write_text("#!/bin/bash\n" + text)
    path.chmod(0o755)
    return path


def configure(source, archive, cloud, directory):
    token_file = directory / "token"
    token_file.write_text(cloud.token + "\n")
    if source == "web identity":
        archive.environment.update(AWS_ROLE_ARN=ROLE, AWS_WEB_IDENTITY_TOKEN_FILE=str(token_file))
    elif source == "web identity in a profile":
        write_config(archive, "[default]\nrole_arn = %s\nweb_identity_token_file = %s\n" % (ROLE, token_file))
    elif source == "process":
        script = write_script(directory / "get keys",
                              "exec 3<>/dev/tcp/127.0.0.1/$1; printf '%s HTTP/1.0\\r\\n\\r\\n' \"$2\" >&3; tail -n 1 <&3")
        cloud.region = "eu-west-3"
        write_config(archive, '[default]\nregion = other\n[profile backup]\nregion = eu-west-3\n'
                     'credential_process = "%s" %s "GET /process"\n' % (script, cloud.issuer.rpartition(":")[2]))
        archive.environment["AWS_PROFILE"] = "backup"
    elif source == "container":
        archive.environment.update(AWS_CONTAINER_CREDENTIALS_FULL_URI=cloud.issuer + "/container?id=1",
                                   AWS_CONTAINER_AUTHORIZATION_TOKEN="overridden", AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=str(token_file))
    else:
        archive.options.append("--instance-role")
    return token_file


@pytest.mark.parametrize("source", SOURCES)
def test_credentials_are_renewed_before_they_expire(cloud, archive, start, tmp_path, source):
    token_file = configure(source, archive, cloud, tmp_path)
    server = start(backups.SERVER_CONFIG)
    cloud.lifetime = 0.5
    writer = archive.run(server, wait=False)
    writer.wait_for_bases()
    with cloud.lock:
        cloud.token = "second.token"
        (tmp_path / "new").write_text(cloud.token)
        (tmp_path / "new").replace(token_file)
        cloud.lifetime = 3600
        earlier = set(cloud.issued)
    keel.wait_for(lambda: cloud.used - earlier, 60, what="a request with new credentials, although S3 accepts the old ones")
    moment = write(server)
    writer.stop()
    archive.check(moment)
    assert len(cloud.issued.keys() - earlier) == 2, "once for the writer, and once for the restore"
    assert not any(secret in writer.log() for secret in (".token", "/token", "secret/key"))


def test_revoked_credentials_are_replaced_after_an_outage_of_their_source(cloud, archive, start, tmp_path):
    configure("web identity", archive, cloud, tmp_path)
    server = start(backups.SERVER_CONFIG)
    cloud.failures = [(503, "")]
    writer = archive.run(server)
    with cloud.lock:
        cloud.issued.clear()
        cloud.failures = [(500, "")] * 7
    moment = write(server)
    keel.wait_for(lambda: cloud.issued, 60, what="new credentials")
    writer.stop()
    archive.check(moment)


def test_the_instance_role_needs_its_option_and_is_no_fallback(cloud, archive, tmp_path):
    assert "no S3 credentials" in archive.refusal()
    configure("container", archive, cloud, tmp_path).unlink()
    assert "cannot get credentials from the container endpoint" in archive.refusal()
    assert cloud.issuer_requests == cloud.requests == 0
    archive.options.append("--instance-role")
    assert "contains no backup" in archive.refusal()


@pytest.mark.parametrize("source", ["container", "instance role"])
def test_local_endpoints_are_not_asked_through_a_proxy(cloud, archive, tmp_path, source):
    configure(source, archive, cloud, tmp_path)
    archive.environment["http_proxy"] = "http://127.0.0.1:%d" % keel.free_port()
    archive.command("list", "--s3-retry-time", "10ms", status=1)
    assert cloud.issued and cloud.requests == 0


def test_a_refused_token_is_explained_and_not_retried(cloud, archive, tmp_path):
    configure("web identity", archive, cloud, tmp_path).write_text("wrong.token")
    message = archive.refusal()
    assert "HTTP 400 InvalidIdentityToken" in message and "wrong.token" not in message
    assert cloud.issuer_requests == 1


def test_the_nested_settings_of_other_services_are_ignored(cloud, archive):
    archive.options = []
    keys = json.dumps({"Version": 1, **cloud.issue("SessionToken")})
    write_config(archive, "[default]\nendpoint_url = %s\ndynamodb =\n  # local\n\n  endpoint_url = %s\n\tregion = other\n"
                 "credential_process = /bin/echo '%s'\n" % (cloud.endpoint, cloud.issuer, keys))
    assert "contains no backup" in archive.refusal()
    assert cloud.issuer_requests == 0


def test_failures_of_a_process_are_explained_without_its_output(cloud, archive, tmp_path):
    keys = '"AccessKeyId": "a", "SecretAccessKey": "hidden"'
    for script, text in (("echo hidden; exit 3", "status 3"), ("echo hidden", "not valid JSON"),
                         ("exec yes hidden", "more than 65536 bytes"),
                         ("kill -9 $$", "signal 9"), ("printf '[%.0s' {1..60000}", "nested too deeply"),
                         ("""echo '{"Version": 2, %s}'""" % keys, "Version is not 1"),
                         ("""echo '{"Version": 1}'""", "no valid AccessKeyId"),
                         ("""echo '{"Version": 1, %s, "Expiration": "soon"}'""" % keys, "Expiration")):
        write_config(archive, "[default]\ncredential_process = %s\n" % write_script(tmp_path / "process", script))
        message = archive.refusal()
        assert text in message and "hidden" not in message
    for config, text in (("credential_process = /missing", "cannot run /missing"), ("role_arn = r\nsource_profile = p", "not supported"),
                         ("sso_session = s", "not supported")):
        write_config(archive, "[default]\n" + config)
        assert text in archive.refusal()
    assert cloud.requests == 0


def test_sigterm_ends_a_process_that_hangs(cloud, archive, start, tmp_path):
    write_config(archive, "[default]\ncredential_process = %s\n" % write_script(tmp_path / "process", "echo waiting >&2; exec sleep 100"))
    writer = archive.run(start(), wait=False)
    writer.wait_log("waiting")
    writer.process.terminate()
    assert writer.wait_exit() == 1 and "it was cancelled" in writer.log()
