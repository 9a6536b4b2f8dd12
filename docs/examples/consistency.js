// SPDX-License-Identifier: BSD-3-Clause
//
// A lock, a stock counter and a session store for ioredis. See ../guides/consistency.md.
//
// Pass the lock and the counter a client of a user with the level STRONG. Every command here is idempotent, so it can
// be repeated after UNCERTAIN or a lost connection, by retry() or by the library.
const Redis = require("ioredis");
const { setTimeout: sleep } = require("node:timers/promises");

const TRANSIENT_CODES = /^(UNCERTAIN|UNBLOCKED|MISCONF|NOREPLICAS|READONLY|TRYAGAIN|LOADING|CLUSTERDOWN) /;

// Repeats an idempotent request until it has a definite result. If this throws, the outcome is unknown.
async function retry(request, seconds = 30) {
  const deadline = performance.now() + 1000 * seconds;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      const isTransient = !(error instanceof Redis.ReplyError) || TRANSIENT_CODES.test(error.message);
      if (!isTransient || performance.now() > deadline) throw error;
    }
    await sleep(100);
  }
}

// ---- Lock. `owner` is a new random value for each acquisition, such as crypto.randomUUID().

const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end";

// The lock is valid for ttlMs from the start of this call.
async function acquire(strong, name, owner, ttlMs) {
  const holder = await retry(() => strong.set(name, owner, "PX", ttlMs, "NX", "GET"));
  return holder === null || holder === owner; // `owner`: an earlier, uncertain attempt took effect
}

async function release(strong, name, owner) {
  await retry(() => strong.eval(RELEASE, 1, name, owner));
}

// ---- Stock counter. The result of each request is stored for a day, so that a repetition changes nothing.

const RESERVE = `
local result = redis.call('GET', KEYS[2])
if result then return tonumber(result) end
result = math.max(-1, (redis.call('GET', KEYS[1]) or 0) - ARGV[1])
if result >= 0 then redis.call('DECRBY', KEYS[1], ARGV[1]) end
redis.call('SET', KEYS[2], result, 'EX', 86400)
return result
`;

// Returns the remaining stock, or -1 if there is not enough.
function reserve(strong, item, count, requestId) {
  const stock = `stock:{${item}}`; // the hash tag keeps both keys in one slot
  return retry(() => strong.eval(RESERVE, 2, stock, `${stock}:${requestId}`, count));
}

// ---- Session. The application carries the token from one request to the next, for example in a cookie.

const SAVE = `
redis.call('SET', KEYS[1], ARGV[1], 'EX', 1800)
return redis.call('CONSISTENCY', 'TOKEN')
`;

// Returns the token.
function saveSession(primary, key, data) {
  return retry(() => primary.eval(SAVE, 1, key, data));
}

// Returns data that is at least as new as the token, or null if the user must start a new session.
async function loadSession(primary, replicas, key, token) {
  const read = (client) => {
    // A cluster client must be told the key, and that a replica may serve the command.
    const args = ["AFTER", token, "TIMEOUT", 100, "GET", key];
    const command = new Redis.Command("consistency", args, { readOnly: true, replyEncoding: "utf8" });
    command.getKeys = () => [key];
    return client.sendCommand(command);
  };
  try {
    return await read(replicas).catch(() => retry(() => read(primary))); // TRYAGAIN, or the replica is down
  } catch (error) {
    if (!error.message.startsWith("SESSIONLOST")) throw error;
    return null;
  }
}

// ---- Clients. `options` are those of the library, such as username and password.

const OPTIONS = { commandTimeout: 3000 }; // longer than consistency-timeout

function connectSingle(host, port, options = {}) {
  return new Redis({ host, port, ...OPTIONS, ...options });
}

// `addresses`, as {host, port}, are those of the Sentinels, or of voters with consistency-group-name.
function connectSentinel(addresses, group, replicas = false, options = {}) {
  const discovery = { sentinels: addresses, name: group, failoverDetector: true, sentinelCommandTimeout: 1000 };
  return new Redis({ ...discovery, role: replicas ? "slave" : "master", ...OPTIONS, ...options });
}

// After MOVED from a replica that lags, ioredis tries a replica again. maxRedirections ends that.
function connectCluster(addresses, replicas = false, options = {}) {
  const routing = replicas ? { scaleReads: "slave", maxRedirections: 1 } : {};
  return new Redis.Cluster(addresses, { ...routing, redisOptions: { ...OPTIONS, ...options } });
}

module.exports = {
  retry, acquire, release, reserve, saveSession, loadSession, connectSingle, connectSentinel, connectCluster,
};
