// SPDX-License-Identifier: BSD-3-Clause
//
// The Node.js side of consistency_libraries.py. Each input line is [action, ...arguments], and is answered with {result} or
// {error}. An argument {client: N} stands for the client that a connect action has returned.
const readline = require("node:readline");
const examples = require("../../docs/examples/consistency.js");

const clients = [];

function register(client) {
  client.on("error", () => {}); // failed connection attempts; commands report their own errors
  return { client: clients.push(client) - 1 };
}

const toAddresses = (ports) => ports.map((port) => ({ host: "127.0.0.1", port }));

async function runBatch(batch, commands) {
  for (const command of commands) batch.call(...command);
  return (await batch.exec()).map(([error, result]) => {
    if (error) throw error;
    return result;
  });
}

async function setLevel(client, level) {
  await client.ping(); // a cluster client knows its nodes after this
  for (const connection of client.isCluster ? client.nodes("master") : [client]) await connection.call("CONSISTENCY", level);
}

const actions = {
  connect_single: (port, options) => register(examples.connectSingle("127.0.0.1", port, options)),
  connect_sentinel: (ports, group, replicas, options) => register(examples.connectSentinel(toAddresses(ports), group, replicas, options)),
  connect_cluster: (ports, replicas, options) => register(examples.connectCluster(toAddresses(ports), replicas, options)),
  set_level: setLevel,
  call: (client, ...args) => client.call(...args),
  pipeline: (client, commands) => runBatch(client.pipeline(), commands),
  transaction: (client, commands) => runBatch(client.multi(), commands),
  acquire: examples.acquire,
  release: examples.release,
  reserve: examples.reserve,
  save_session: examples.saveSession,
  load_session: examples.loadSession,
};

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [action, ...args] = JSON.parse(line);
    try {
      const result = await actions[action](...args.map((arg) => clients[arg?.client] ?? arg));
      console.log(JSON.stringify({ result: result ?? null }));
    } catch (error) {
      console.log(JSON.stringify({ error: error.message }));
    }
  }
  process.exit(0);
}

main();
