# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup against a mock of S3 that checks every signature, pages its listings and injects faults."""
import contextlib
import itertools
import random
import ssl
import time

import pytest

import backups
import keel
from backups import write
from certificates import Authority
from s3_servers import MockS3, error
from surroundings import Hosts

TRANSIENT_FAULTS = [error(503, "SlowDown"), "truncated", error(500, "InternalError"), "lost reply", error(400, "RequestTimeout"),
                    (502, b"<html>Bad Gateway")]
PREFIX = "a b/c+d&e=%41?#<é>"


@pytest.fixture
def source(start):
    return start(backups.SERVER_CONFIG)


@pytest.fixture
def s3(archive):
    with contextlib.closing(MockS3()) as mock:
        archive.use_s3(mock, PREFIX)
        yield mock


def back_up(archive, source):
    """Creates an archive of a few objects, and returns a moment in it."""
    write(source, ["SET", "in the base", random.randbytes(10000)])
    writer = archive.run(source, "--interval", "1m", wait=False)
    writer.wait_for_bases()
    moment = write(source)
    writer.stop()
    return moment


def inject(s3, faults):
    """The next requests get these faults, one each."""
    remaining = iter(faults)
    s3.requests = 0
    s3.fault = lambda method, target: next(remaining, None)


def test_large_objects_paging_and_connection_reuse(archive, source, s3):
    archive.encrypt()
    s3.objects.update({PREFIX + "/": b"", PREFIX + "2/000009/log-0000000001": b"another archive"})
    write(source, ["SET", "large", random.randbytes(3 << 20)])
    archive.check(back_up(archive, source))
    archive.command("verify", "--load")
    s3.page_size = 1
    s3.requests = s3.connections = 0
    archive.command("list")
    assert s3.connections == 1 and s3.requests > len(s3.objects)


def test_a_restore_survives_a_failure_of_its_nth_request(archive, source, s3):
    moment = back_up(archive, source)
    for n, fault in enumerate(itertools.cycle(TRANSIENT_FAULTS)):
        inject(s3, [None] * n + [fault])
        archive.check(moment)
        if s3.requests <= n:
            break
    assert n > len(TRANSIENT_FAULTS)


def test_a_denied_nth_request_is_not_taken_for_a_missing_object(archive, source, s3):
    moment = back_up(archive, source)
    for n in itertools.count():
        inject(s3, [None] * n + [error(403, "AccessDenied")])
        data, message = archive.try_restore()
        assert "AccessDenied" in message if message else data == moment.data
        if s3.requests <= n:
            break
    assert n > len(s3.objects)


@pytest.mark.parametrize("fault", [error(503, "SlowDown"), error(409, "ConditionalRequestConflict"), "lost reply", "truncated"],
                         ids=["503", "409", "lost reply", "truncated"])
def test_every_request_fails_at_its_first_attempt(archive, source, s3, fault):
    failed = set()

    def fail_once(*request):
        failed.symmetric_difference_update([request])
        return fault if request in failed else None

    s3.fault = fail_once
    archive.check(back_up(archive, source))


def test_writes_wait_in_the_spool_during_an_outage(archive, source, s3):
    archive.options += ["--s3-retry-time", "200ms"]
    s3.page_size = 1000
    writer = archive.run(source)
    inject(s3, itertools.repeat(error(503, "ServiceUnavailable")))
    moments = [write(source)]
    assert "HTTP 503 ServiceUnavailable" in archive.refusal()
    writer.wait_log("Cannot upload.*503")
    moments.append(write(source))
    inject(s3, [])
    writer.stop()
    assert writer.log().count("Archiving ") == 1
    for moment in moments:
        archive.check(moment)


@pytest.mark.parametrize("backlog", ["64mb", "16kb"])
def test_a_full_spool_leaves_a_gap_only_if_the_backlog_overflows(archive, start, s3, backlog):
    source = start({**backups.SERVER_CONFIG, "repl-backlog-size": backlog})
    s3.page_size = 1000
    writer = archive.run(source, "--spool-size", "1mb")
    inject(s3, itertools.repeat(error(403, "QuotaExceeded")))
    spooled = write(source)
    filler = [["SET", "filler", random.randbytes(10000)]] * 120
    write(source, *filler)
    writer.wait_log("the spool is full")
    missed = write(source, *filler, ["INCR", "counter"])
    inject(s3, [])
    writer.wait_log("Archiving ", 2)
    archive.wait_for()
    resumed = write(source)
    archive.wait_for(resumed)
    writer.stop()
    archive.check(spooled, "--offset", spooled.offset)
    archive.check(resumed)
    if backlog == "64mb":
        archive.check(missed)
    else:
        assert len(backups.nearest_times(archive.refusal("--at", backups.time_text(missed.time)))) == 2


def test_credentials_rotate_without_a_restart(archive, source, s3, tmp_path):
    def save_credentials():
        (tmp_path / "credentials").write_text("[backup]\naws_access_key_id = %s\naws_secret_access_key = %s\naws_session_token = %s\n"
                                              % (s3.access_key, s3.secret_key, s3.session_token))

    s3.session_token, s3.region, s3.page_size = "first/token==", "eu-west-1", 1000
    save_credentials()
    archive.options += ["--credentials-file", tmp_path / "credentials", "--region", s3.region]
    archive.environment["AWS_PROFILE"] = "backup"
    writer = archive.run(source)
    with s3.lock:
        s3.access_key, s3.secret_key, s3.session_token = "second-key", "second-secret", "second/token=="
    moment = write(source)
    writer.wait_log("Cannot upload.*ExpiredToken")
    save_credentials()
    writer.stop()
    archive.check(moment)
    assert not any(secret in writer.log() for secret in ("/token", MockS3.secret_key, s3.secret_key))


@pytest.mark.parametrize("setting, text", [("bucket", "NoSuchBucket; create the bucket"), ("region", "use --region other"),
                                           ("secret_key", "403 SignatureDoesNotMatch")])
def test_a_configuration_error_is_explained_and_not_retried(archive, source, s3, setting, text):
    setattr(s3, setting, "other")
    assert text in archive.command("run", "--server", backups.address(source), status=1).stderr
    assert s3.requests == 1


def test_empty_and_missing_objects_and_an_invalid_listing(archive, source, s3):
    back_up(archive, source)
    inject(s3, [(200, b"<ListBucketResult><IsTruncated>false</IsTruncated><Contents>")])
    archive.command("verify")
    name = "000001/log-0000000001"
    s3.objects[PREFIX + "/" + name] = b""
    assert name + " is truncated" in archive.refusal()
    del s3.objects[PREFIX + "/" + name]
    assert name + " is missing" in archive.refusal()


def test_a_service_that_ignores_conditions_and_ranges(archive, source, s3):
    s3.ignored_headers, s3.page_size = ["if-none-match", "range"], 1000
    archive.run(source).stop()
    moment = write(source, ["SET", "large", random.randbytes(100000)])
    writer = archive.run(source, "--interval", "1m", wait=False)
    writer.wait_log("Archiving ")
    writer.stop()
    assert "ignores If-None-Match" in writer.log()
    archive.check(moment)


def test_a_stalled_request_is_retried(archive, s3):
    if keel.SANITIZED:
        pytest.skip("waits for the stall timeout, which a sanitizer does not affect")
    inject(s3, ["stalled"])
    assert "contains no backup" in archive.refusal()
    assert s3.requests == 2


def test_https_needs_a_trusted_certificate(archive, source, request):
    authority = Authority()
    request.addfinalizer(authority.remove)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*authority.issue("server"))
    with contextlib.closing(MockS3(tls)) as mock:
        archive.use_s3(mock, prefix="")
        assert "--s3-cacert" in archive.refusal()
        assert mock.requests == 0
        archive.environment["AWS_CA_BUNDLE"] = authority.path("ca.crt")
        assert "contains no backup" in archive.refusal()
        archive.environment["AWS_CA_BUNDLE"] = "/missing"
        archive.options += ["--s3-cacert", authority.path("ca.crt")]
        archive.check(back_up(archive, source))


def test_a_bucket_with_object_lock(archive, source, s3):
    s3.has_object_lock, s3.page_size = True, 1000
    writer = archive.run(source)
    moment = write(source)
    writer.stop()
    archive.check(moment)
    assert writer.log().count("lifecycle rule that expires noncurrent versions") == 1


def test_a_service_that_refuses_conditions(archive, source, s3):
    s3.refused_headers, s3.page_size = ["if-none-match"], 1000
    writer = archive.run(source)
    moment = write(source)
    archive.wait_for(moment)
    with s3.lock:
        name = PREFIX + "/000001/log-%010d" % (sum("/log-" in key for key in s3.objects) + 2)
        s3.objects[name] = b"of another writer"
    assert writer.wait_exit() == 1 and "another writer" in writer.log()
    assert s3.objects.pop(name) == b"of another writer"
    assert writer.log().count("If-None-Match") == 1
    archive.check(moment)


def test_a_service_that_needs_virtual_hosts(private_network, archive, start, s3):
    hosts = Hosts("127.0.0.1 storage.test backups.storage.test")
    source = start(backups.SERVER_CONFIG, surroundings=[hosts])
    s3.domain = "storage.test"
    archive.before_exec = hosts.in_child
    archive.options = ["--endpoint", s3.endpoint.replace("127.0.0.1", s3.domain)]
    assert "use --s3-addressing virtual" in archive.refusal()
    archive.options += ["--s3-addressing", "virtual"]
    archive.check(back_up(archive, source))


@pytest.mark.parametrize("options, algorithm, key", [
    (["--s3-sse", "AES256"], "AES256", None), (["--s3-kms-key", "alias/backups"], "aws:kms", "alias/backups"),
    (["--s3-sse", "aws:kms:dsse", "--s3-kms-key", "arn:aws:kms:r:1:key/a-1"], "aws:kms:dsse", "arn:aws:kms:r:1:key/a-1")])
def test_a_policy_that_demands_server_side_encryption(archive, source, s3, options, algorithm, key):
    s3.upload_headers = {"x-amz-server-side-encryption": algorithm} | ({"x-amz-server-side-encryption-aws-kms-key-id": key} if key else {})
    assert "AccessDenied" in archive.command("run", "--server", backups.address(source), status=1).stderr
    archive.options += options
    archive.check(back_up(archive, source))


def test_invalid_s3_options_are_refused(archive, s3, new_archive):
    for options in (["--s3-sse", "kms"], ["--s3-sse", "AES256", "--s3-kms-key", "k"], ["--s3-kms-key", "a\r\nb"], ["--s3-addressing", "x"]):
        assert options[0] in archive.command("list", *options, status=1).stderr
    assert s3.requests == 0
    assert "need an s3://" in new_archive().command("list", "--s3-sse", "AES256", status=1).stderr


def test_a_restore_outlasts_five_seconds_of_errors(archive, source, s3):
    moment = back_up(archive, source)
    failures = []

    def outage(method, target):
        failures.append(time.monotonic())
        return error(503, "SlowDown") if failures[-1] - failures[0] < 5 else None

    s3.fault = outage
    archive.check(moment)


def test_sigterm_ends_the_retries_at_startup(archive, source, s3):
    inject(s3, itertools.repeat(error(503, "SlowDown")))
    writer = archive.run(source, "--s3-retry-time", "1d", wait=False)
    keel.wait_for(lambda: s3.requests > 1)
    writer.process.terminate()
    assert writer.wait_exit() == 1
