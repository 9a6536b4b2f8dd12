# SPDX-License-Identifier: BSD-3-Clause
"""Sidekiq, as Debian packages it, runs its jobs under a low ceiling of `user-limit`: slower, and without errors."""
import os
import shutil
import subprocess

import pytest

from keel import PATIENCE, info_of, keel_only, wait_for

JOBS = 150
WORKER = """
require 'sidekiq'

class Adder
  include Sidekiq::Worker
  def perform(number) = Sidekiq.redis { |redis| redis.incrby('sum', number) }
end
"""
ENQUEUE = "require './worker'; %d.times { |i| Adder.perform_async(i) }; Adder.perform_in(0.1, 1000)" % JOBS


@keel_only
@pytest.mark.skipif(shutil.which("sidekiq") is None, reason="needs Sidekiq")
def test_sidekiq_enqueues_and_processes_jobs_under_a_ceiling(server, c, tmp_path):
    assert c.pipeline([["ACL", "SETUSER", "jobs", "on", ">secret", "+@all", "~*"],
                       ["CONFIG", "SET", "user-limit", "jobs requests 200"]]) == ["OK", "OK"]
    (tmp_path / "worker.rb").write_text(WORKER + "Sidekiq.options[:poll_interval_average] = 1\n")
    environment = {**os.environ, "REDIS_URL": "redis://jobs:secret@127.0.0.1:%d" % server.port}
    with (tmp_path / "log").open("w") as output:
        worker = subprocess.Popen(["sidekiq", "-r", "./worker.rb"], cwd=tmp_path, env=environment, stdout=output, stderr=output)
    try:
        subprocess.run(["ruby", "-e", ENQUEUE], cwd=tmp_path, env=environment, check=True, timeout=120 * PATIENCE, capture_output=True)
        wait_for(lambda: c("GET", "sum") == b"%d" % (sum(range(JOBS)) + 1000), 120, 0.1, "the jobs")
    finally:
        worker.terminate()
        worker.wait()
    log = (tmp_path / "log").read_text()
    assert worker.returncode == 0 and " ERROR: " not in log and " WARN: " not in log, log
    assert c.pipeline([["GET", "stat:processed"], ["GET", "stat:failed"]]) == [b"%d" % (JOBS + 1), b"0"]
    assert "throttled_usec=0," not in info_of(c, "users")["user_jobs"]
