# SPDX-License-Identifier: BSD-3-Clause
"""S3 servers on loopback for the backup tests: a strict mock that injects faults, and SeaweedFS."""
import base64
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import os
import re
import subprocess
import threading
import time
from urllib.parse import parse_qsl, quote, unquote
from xml.sax.saxutils import escape

import pytest

import keel
from mock_server import MockServer

WEED = os.path.join(keel.ROOT, "build", "seaweedfs", "bin", "weed")


class Service:
    bucket = "backups"
    region = "us-east-1"
    access_key = "test-access-key"
    secret_key = "test/secret+key"

    def authorization(self, method, target, headers):
        """Signature Version 4. Like S3, this decodes the URL and builds its canonical form, whatever the client sent."""
        path, _, query = target.partition("?")
        parameters = sorted((quote(name, safe=""), quote(value, safe="")) for name, value in parse_qsl(query, keep_blank_values=True))
        names = sorted(headers)
        canonical = "\n".join([method, quote(unquote(path)), "&".join(map("=".join, parameters)),
                               *(name + ":" + headers[name] for name in names), "", ";".join(names), headers["x-amz-content-sha256"]])
        scope = [headers["x-amz-date"][:8], self.region, "s3", "aws4_request"]
        text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], "/".join(scope), hashlib.sha256(canonical.encode()).hexdigest()])
        key = ("AWS4" + self.secret_key).encode()
        for part in scope + [text]:
            key = hmac.digest(key, part.encode(), "sha256")
        return "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s" % (
            self.access_key, "/".join(scope), ";".join(names), key.hex())


def _amz_date(seconds_from_now=0):
    return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() + seconds_from_now))


def error(status, code, elements=""):
    return status, ("<Error><Code>%s</Code>%s</Error>" % (code, elements)).encode()


class MockS3(Service):
    """`fault(method, target)` decides on each request. It returns None, a (status, body) to send instead, or one of:

        "lost reply"   the request is executed, and the connection is closed
        "truncated"    the same after half of the reply
        "stalled"      no reply until the client disconnects
    """

    def __init__(self, tls=None):
        self.objects = {}
        self.session_token = None
        self.page_size = 3
        self.ignored_headers = []
        self.refused_headers = []
        self.upload_headers = {}  # which the bucket's policy demands
        self.has_object_lock = False  # and so versioning
        self.max_skew = 900  # seconds
        self.domain = None  # if set, the bucket must be in the host name
        self.fault = lambda method, target: None
        self.requests = self.connections = 0
        self.lock = threading.Lock()
        self._server = MockServer(("127.0.0.1", keel.free_port()), _Handler)
        self._server.mock = self
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.endpoint = "%s://127.0.0.1:%d" % ("https" if tls else "http", self._server.server_address[1])
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self._server.shutdown()
        self._server.server_close()

    def authenticate(self, method, target, headers, body):
        """Returns an error or None."""
        if headers.get("x-amz-content-sha256") != hashlib.sha256(body).hexdigest():
            return error(400, "XAmzContentSHA256Mismatch")
        if not _amz_date(-self.max_skew) < headers["x-amz-date"] < _amz_date(self.max_skew):
            return error(403, "RequestTimeTooSkewed")
        if "/%s/s3/" % self.region not in headers["authorization"]:
            return error(400, "AuthorizationHeaderMalformed", "<Region>%s</Region>" % self.region)
        if headers.get("x-amz-security-token") != self.session_token:
            return error(400, "ExpiredToken", "<Token-0>%s</Token-0>" % headers.get("x-amz-security-token"))
        names = re.search("SignedHeaders=([^,]*)", headers["authorization"])[1].split(";")
        signed = {name: value for name, value in headers.items() if name in names or name.startswith(("host", "x-amz-"))}
        return None if headers["authorization"] == self.authorization(method, target, signed) else error(403, "SignatureDoesNotMatch")

    def execute(self, method, target, headers, body):
        headers = {name: value for name, value in headers.items() if name not in self.ignored_headers}
        path, _, query = target.partition("?")
        if self.domain:
            bucket, found, _ = headers["host"].partition(".%s:" % self.domain)
            if not found:
                return error(403, "SecondLevelDomainForbidden")
            path = "/" + bucket + path
        if headers.keys() & self.refused_headers:
            return error(501, "NotImplemented")
        bucket, _, key = unquote(path[1:]).partition("/")
        if bucket != self.bucket:
            return error(404, "NoSuchBucket")
        if not key:
            return self._list(dict(parse_qsl(query)))
        if method == "GET":
            return self._get(key, headers.get("range"))
        if method == "DELETE":
            self.objects.pop(key, None)
            return 204, b""
        return self._put(key, headers, body)

    def _put(self, key, headers, body):
        md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
        if self.has_object_lock and "content-md5" not in headers:
            return error(400, "InvalidRequest")
        if headers.get("content-md5", md5) != md5:
            return error(400, "InvalidDigest")
        if {name: value for name, value in headers.items() if "encryption" in name} != self.upload_headers:
            return error(403, "AccessDenied")
        if key in self.objects and headers.get("if-none-match") == "*":
            return error(412, "PreconditionFailed")
        self.objects[key] = body
        return 200, b""

    def _get(self, key, byte_range):
        if key not in self.objects:
            return error(404, "NoSuchKey")
        if not byte_range:
            return 200, self.objects[key]
        first, last = map(int, byte_range.removeprefix("bytes=").split("-"))
        return (206, self.objects[key][first:last + 1]) if first < len(self.objects[key]) else error(416, "InvalidRange")

    def _list(self, query):
        """The first page is empty, which S3 permits. Tokens contain characters that need encoding."""
        assert query["list-type"] == "2"
        token = query.get("continuation-token", "")
        after = base64.b64decode(token.removeprefix("+/=")).decode()
        keys = sorted(key for key in self.objects if key.startswith(query.get("prefix", "")) and key > after)
        page = keys[:self.page_size] if token else []
        xml = "".join("<Contents><Key>%s</Key><Size>%d</Size></Contents>" % (escape(key), len(self.objects[key])) for key in page)
        xml += "<IsTruncated>%s</IsTruncated>" % ("false" if page == keys else "true")
        if page != keys:
            xml += "<NextContinuationToken>+/=%s</NextContinuationToken>" % base64.b64encode(max(page, default="").encode()).decode()
        return 200, ('<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">%s</ListBucketResult>' % xml).encode()


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.server.mock.connections += 1
        with contextlib.suppress(OSError):  # the tests kill clients
            super().handle()

    def do_GET(self):
        mock = self.server.mock
        headers = {name.lower(): value for name, value in self.headers.items()}
        request = self.command, self.path, headers, self.rfile.read(int(headers.get("content-length", 0)))
        with mock.lock:
            mock.requests += 1
            fault = mock.fault(self.command, self.path)
            status, body = fault if isinstance(fault, tuple) else mock.authenticate(*request) or mock.execute(*request)
        marker = b"x-amz-delete-marker: true\r\n" if mock.has_object_lock and status == 204 else b""
        head = b"HTTP/1.1 %d Status\r\n%sContent-Length: %d\r\n\r\n" % (status, marker, len(body))
        self.close_connection = isinstance(fault, str)
        if fault == "stalled":
            self.rfile.read()
        elif fault != "lost reply":
            self.wfile.write(head + (body[:len(body) // 2] if fault == "truncated" else body))

    do_PUT = do_DELETE = do_GET


class SeaweedFS(Service):
    def __init__(self, directory):
        if not os.path.exists(WEED):
            pytest.skip("SeaweedFS is not installed (see tools/seaweedfs)")
        parts = ("master", "volume", "filer", "s3")
        ports = {"%s.%s" % (part, kind): keel.free_port() for part in parts for kind in ("port", "port.grpc")}
        # No option moves these files.
        self._sockets = ["/tmp/seaweedfs-%s-grpc-%d.sock" % (part, ports[part + ".port.grpc"]) for part in parts]
        self._host = "127.0.0.1:%d" % ports["s3.port"]
        self.endpoint = "http://" + self._host
        user = {"name": "test", "credentials": [{"accessKey": self.access_key, "secretKey": self.secret_key}], "actions": ["Admin"]}
        (directory / "users.json").write_text(json.dumps({"identities": [user]}))
        command = [WEED, "-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
                   "-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.max=30", "-volume.minFreeSpace=0",
                   "-filer.localSocket=filer.sock", "-s3", "-s3.config=users.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
                   *("-%s=%d" % port for port in ports.items())]
        self._log_file = directory / "log"
        with open(self._log_file, "wb") as log:
            self.process = subprocess.Popen(command, cwd=directory, env={"HOME": str(directory)}, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, preexec_fn=keel._die_with_parent)

    def create_bucket(self):
        keel.wait_for(lambda: self._put("/" + self.bucket, b"") in (200, 409), 120, 0.2, "SeaweedFS to start")
        keel.wait_for(lambda: self._put("/%s/ready" % self.bucket, bytes(10000)) == 200, 120, 0.2, "a writable volume")

    def _put(self, path, body):
        assert self.process.poll() is None, self._log_file.read_text()[-3000:]
        headers = {"host": self._host, "x-amz-date": _amz_date(), "x-amz-content-sha256": hashlib.sha256(body).hexdigest()}
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(self._host, timeout=30)) as connection:
            connection.request("PUT", path, body, {**headers, "authorization": self.authorization("PUT", path, headers)})
            return connection.getresponse().status

    def close(self):
        self.process.kill()
        self.process.wait()
        for path in filter(os.path.exists, self._sockets):
            os.unlink(path)
