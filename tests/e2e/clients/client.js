// @ts-check
// Uses a node's Consul API through the npm package `consul`, which must be on NODE_PATH.
//
// Usage: client.js exercise PORT TOKEN
//        client.js watch PORT TOKEN KEY SERVICE

const assert = require("node:assert/strict");
const { randomBytes } = require("node:crypto");
const Consul = require("consul");

/**
 * @param {Consul} client
 * @returns {Promise<void>}
 */
async function exerciseKeys(client) {
  /** @type {Record<string, Buffer>} */
  const values = {
    "t/random": randomBytes(4096),
    "t/empty": Buffer.alloc(0),
    "t/with space": Buffer.from("é\n"),
    "t/a%2Fb": Buffer.from("percent"),
    "t/directory/": Buffer.from("slash"),
  };
  for (const [key, value] of Object.entries(values)) {
    assert.equal(await client.kv.set(key, value), true);
    const entry = await client.kv.get({ key, buffer: true });
    assert.deepEqual([entry.Key, entry.Value ?? Buffer.alloc(0)], [key, value]);
  }
  assert.deepEqual(await client.kv.get({ key: "t/random", raw: true }), values["t/random"]);
  assert.deepEqual(await client.kv.keys("t/"), Object.keys(values).sort());
  await client.kv.del({ key: "t/", recurse: true });
  assert.ok(!(await client.kv.get("t/empty")));
}

/**
 * @param {Consul} client
 * @returns {Promise<void>}
 */
async function exerciseServices(client) {
  /** @type {() => Promise<string[]>} */
  const passing = async () => {
    const entries = await client.health.service({ service: "web", passing: true, tag: "v1" });
    return entries.map((entry) => entry.Service.ID);
  };
  const ids = ["web:1", "web:2"];
  for (const id of ids) {
    await client.agent.service.register({ name: "web", id, port: 80, tags: ["v1"], check: { ttl: "1h" } });
  }
  assert.deepEqual(await passing(), []);
  for (const id of ids) {
    await client.agent.check.pass({ id: `service:${id}`, note: "fine" });
  }
  assert.deepEqual(await passing(), ids);
  await client.agent.service.maintenance({ id: "web:1", enable: true, reason: "upgrade" });
  assert.deepEqual(await passing(), ["web:2"]);
  await client.agent.service.deregister("web:2");
  assert.deepEqual(Object.keys(await client.agent.service.list()), ["web:1"]);
  assert.deepEqual(await client.catalog.service.list(), { web: ["v1"] });
}

/**
 * @param {Consul} client
 * @returns {Promise<void>}
 */
async function exerciseRejections(client) {
  await assert.rejects(client.session.create(), { statusCode: 501 });
  await assert.rejects(client.kv.set({ key: "k", value: "v", cas: 0 }), { statusCode: 501 });
  await assert.rejects(client.kv.get({ key: "k", token: "invalid" }), { statusCode: 403 });
}

/**
 * Prints a line for each change. The library retries while the node restarts.
 *
 * @param {Consul} client
 * @param {Function} method
 * @param {object} options
 * @param {(data: any) => string | undefined} describe
 * @returns {void}
 */
function watch(client, method, options, describe) {
  client
    .watch({ method, options, backoffMax: 500 })
    .on("change", (data) => console.log(describe(data) ?? "no data"))
    .on("error", (error) => console.error(error.message));
}

/** @returns {Promise<void>} */
async function main() {
  const [command, port, token, key, service] = process.argv.slice(2);
  const client = new Consul({ host: "127.0.0.1", port: Number(port), defaults: { token } });
  if (command === "exercise") {
    await exerciseKeys(client);
    await exerciseServices(client);
    await exerciseRejections(client);
    client.destroy();
    return;
  }
  watch(client, client.kv.get, { key }, (entry) => entry && `key ${entry.Value}`);
  watch(client, client.health.service, { service, passing: true }, ([entry]) => entry && `port ${entry.Service.Port}`);
}

main();
