// SPDX-License-Identifier: BSD-3-Clause
//
// The job queue workload of realistic_speed.py: BullMQ producers and workers in one process.
//
//     NODE_PATH=.../node_modules node realistic_queue.js PORT JOBS
//
// It exits with 1 on any error, and unless every job was completed exactly once with its own data.
"use strict";
const assert = require("assert");
const { Queue, Worker } = require("bullmq");

const PRODUCERS = 16;
const WORKERS = 2;
const CONCURRENCY = 25;
const MAX_BACKLOG = 1000;
const KEPT_JOBS = 1000;
const FAILING_EVERY = 50;
const JOB_OPTIONS = { attempts: 3, backoff: { type: "fixed", delay: 10 }, removeOnComplete: { count: KEPT_JOBS } };
const PLANNED_FAILURE = "planned failure";

const [port, jobs] = process.argv.slice(2).map(Number);
// ioredis would otherwise probe for CLIENT MAINT_NOTIFICATIONS, and the error reply would fail the run.
const connection = {
  host: "127.0.0.1",
  port,
  maxRetriesPerRequest: null,
  retryStrategy: () => null,
  maintNotifications: "disabled",
};

function fail(error) {
  console.error(error);
  process.exit(1);
}

function dataOf(number) {
  return {
    number,
    to: `customer${number}@example.com`,
    template: "order-confirmation",
    locale: "en-US",
    items: [1, 2, 3, 4].map((line) => ({ sku: `SKU-${number * 4 + line}`, quantity: line, cents: 1999 * line })),
  };
}

async function processJob(job) {
  const { number } = job.data;
  assert.strictEqual(JSON.stringify(job.data), JSON.stringify(dataOf(number)));
  if (number % FAILING_EVERY === 0 && job.attemptsMade === 0) throw new Error(PLANNED_FAILURE);
  return { sent: number };
}

async function checkQueue(queue) {
  const counts = await queue.getJobCounts("completed", "failed", "active", "waiting", "delayed");
  assert.deepStrictEqual(counts, { completed: Math.min(jobs, KEPT_JOBS), failed: 0, active: 0, waiting: 0, delayed: 0 });
  for (const job of await queue.getCompleted(0, 9)) assert.deepStrictEqual(job.returnvalue, { sent: job.data.number });
}

async function main() {
  const queue = new Queue("mail", { connection, defaultJobOptions: JOB_OPTIONS }).on("error", fail);
  const completed = new Set();
  const pausedProducers = [];
  let added = 0;
  let retries = 0;

  async function produce() {
    while (added < jobs) {
      if (added - completed.size < MAX_BACKLOG) await queue.add("send", dataOf(added++));
      else await new Promise((resume) => pausedProducers.push(resume));
    }
  }

  const started = performance.now();
  await new Promise((finish) => {
    for (let i = 0; i < PRODUCERS; ++i) produce().catch(fail);
    for (let i = 0; i < WORKERS; ++i) {
      new Worker("mail", processJob, { connection, concurrency: CONCURRENCY })
        .on("error", fail)
        .on("failed", (job, error) => (error.message === PLANNED_FAILURE ? ++retries : fail(error)))
        .on("completed", (job) => {
          if (completed.has(job.data.number)) fail(`job ${job.id} was completed twice`);
          completed.add(job.data.number);
          pausedProducers.shift()?.();
          if (completed.size === jobs) finish();
        });
    }
  });
  const seconds = (performance.now() - started) / 1000;
  assert.strictEqual(retries, Math.ceil(jobs / FAILING_EVERY));
  await checkQueue(queue);
  console.log(JSON.stringify({ successes: completed.size, seconds }));
}

main().then(() => process.exit(0), fail);
