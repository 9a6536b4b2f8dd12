// SPDX-License-Identifier: BSD-3-Clause
//
// Sends the requests of ioredis_client.py with ioredis: one line of JSON in, one line out.
// Automatic repetition is off, so each request is executed at most once. Redirections are followed.
const fs = require("fs");
const readline = require("readline");
const {createSecureContext} = require("tls");
const settings = JSON.parse(process.argv[2]);
const Redis = require(settings.library);

const tls = settings.tls && {
    secureContext: createSecureContext({
        ca: fs.readFileSync(settings.tls.certificate),
        cert: fs.readFileSync(settings.tls.certificate),
        key: fs.readFileSync(settings.tls.key),
    }),
    checkServerIdentity: () => undefined,  // the certificate lists no addresses
};

async function connect(hosts, timeout) {
    const options = {
        ...settings.credentials, tls, family: settings.family, connectTimeout: timeout, commandTimeout: timeout,
        autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0,
    };
    const nodes = hosts.map(host => ({host, port: settings.port}));
    if (settings.mode === "cluster")
        return new Redis.Cluster(nodes, {redisOptions: options, retryDelayOnFailover: 0, retryDelayOnClusterDown: 0,
                                         retryDelayOnTryAgain: 20, slotsRefreshTimeout: 3 * timeout,
                                         clusterRetryStrategy: null}).on("error", () => {});
    if (settings.mode === "sentinel")
        return new Redis({...options, sentinels: nodes, name: settings.group, sentinelPassword: settings.credentials.password,
                          sentinelTLS: tls, enableTLSForSentinelMode: Boolean(tls), sentinelCommandTimeout: timeout,
                          sentinelRetryStrategy: null}).on("error", () => {});
    for (const node of nodes) {
        const candidate = new Redis({...options, ...node}).on("error", () => {});
        if ((await candidate.role().catch(() => []))[0] === "master") return candidate;
        candidate.disconnect();
    }
    throw new Error("no server is primary");
}

async function execute(client, commands) {
    const calls = commands.map(([name, ...rest]) => [name.toLowerCase(), ...rest]);
    if (calls.length === 1) return client[calls[0][0]](...calls[0].slice(1));
    const results = await client.multi(calls).exec();
    for (const [error] of results) if (error) throw error;
    return results.map(([, reply]) => reply);
}

function withDeadline(promise, timeout) {
    let timer;
    const deadline = new Promise((_, reject) => { timer = setTimeout(reject, 4 * timeout, new Error("timed out")); });
    return Promise.race([promise, deadline]).finally(() => clearTimeout(timer));
}

// Each failure discards the client. On a busy machine, the TLS handshakes of a new one can take longer than the timeout.
function timeoutAfter(failures) {
    return settings.timeout * (failures < 3 ? 1 : 3);
}

async function main() {
    let client = null;
    let failures = 0;  // consecutive
    for await (const line of readline.createInterface({input: process.stdin})) {
        const request = JSON.parse(line);
        try {
            const timeout = timeoutAfter(failures);
            client ??= await connect(request.hosts, timeout);
            console.log(JSON.stringify({reply: await withDeadline(execute(client, request.commands), timeout)}));
            failures = 0;
        } catch (error) {
            ++failures;
            console.log(JSON.stringify({error: error.message, fromServer: error.name === "ReplyError"}));
            client?.disconnect();
            client = null;
        }
    }
}

// ioredis rejects promises of its own when a connection ends during its handshake.
process.on("unhandledRejection", () => {});
main();
