// What each example node must do, as a real process against real servers. Under load, no call of
// the library's client may fail or read a wrong value.
import http2 from "node:http2";
import net from "node:net";
import path from "node:path";
import { pipeline } from "node:stream";
import { expect, onTestFinished } from "vitest";
import { ROOT } from "../../kit/processes/builds.ts";
import { outputOf, start } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { holdFor, quietWindow, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";
import { startRelay } from "../net/relay.ts";
import { type Command, type ExampleNode, listen, Site, tlsEnv } from "./node-site.ts";

const LEASE_MS = 10_000;
/** However two nodes share these five ranges, a wrong top bit takes some keys to the other node. */
const UNEVEN = `--split-at=${[-7n, -4n, 1n, 3n].map((eighths) => eighths << 60n).join()}`;
const CLEAN_EXIT = { code: 0, signal: null };

export const SCENARIOS: readonly [string, (command: Command) => Promise<void>][] = [
  ["it serves through a failover, a drain, a shard split and lost servers", survivesFaults],
  ["it connects to all servers while calm, and once more when answers are late", keepsConnections],
  ["it replaces a connection when the network has forgotten them all", outlastsForgetting],
  ["it answers with the client's signals, and its store checks epochs", checksRequests],
  ["a blocked store delays a release and no beat, and a lapse is uncertain", outlastsItsStore],
  ["it passes over an old server, and exits on an error that cannot pass", sortsErrors],
  ["it takes and hands over 4,000 ranges with TLS", usesTls],
];

/** Reads a key at one node, and returns the value or the reason of the error. */
async function ask({ port }: ExampleNode, key: string, epoch: number, more = {}): Promise<string> {
  const claim = { "cadastre-keyspace": "fruit", "cadastre-key": key, "cadastre-epoch": `${epoch}` };
  const response = await fetch(`http://127.0.0.1:${port}`, { headers: { ...claim, ...more } });
  if (response.headers.has("cadastre-answered")) return await response.text();
  return ((await response.json()) as { error: { reason: string } }).error.reason;
}

/** Relays connections to the servers, to learn which of them a node uses. */
async function relayTo(cluster: RealCluster) {
  let lastId = 0;
  let connectionCount = 0;
  const relays = cluster.servers.map(({ grpc, id }) =>
    net.createServer((socket) => {
      connectionCount++;
      // Only a beat names the keyspace.
      socket.on("data", (chunk: Buffer) => (lastId = chunk.includes("fruit") ? id : lastId));
      pipeline(socket, net.connect(Number(grpc.split(":")[1]), "127.0.0.1"), socket, () => {});
    }),
  );
  const endpoints = await Promise.all(relays.map(listen));
  return {
    env: { CADASTRE_ENDPOINTS: endpoints.join() },
    serverInUse: () => lastId,
    connectionCount: () => connectionCount,
  };
}

async function survivesFaults(command: Command): Promise<void> {
  const cluster = await RealCluster.start(3);
  const [site, relay] = [new Site(command, cluster), await relayTo(cluster)];
  await site.createKeyspace(UNEVEN);
  const [n1] = [await site.start("n1"), await site.start("n2")];
  const keepsServing = await site.startLoad();
  await site.ownersAre("n1", "n2");
  await keepsServing();
  const client = path.join(ROOT, "docs/examples/python-node/client.mjs");
  const printed = await outputOf(
    start(client, ["apple", "red"], { env: { CADASTRE_ENDPOINTS: cluster.endpoints.join() } }),
  );
  expect(printed).toMatch(/^200 red from n[12]\n/);
  const expiries = async (): Promise<number> => {
    const tokens = [-8n, -7n, -4n, 1n, 3n].map((eighths) => `${eighths << 60n}`);
    const words = ["--timeout", "30s", "--"];
    const line = "range history --keyspace fruit --token -o json";
    const pages = await Promise.all(
      tokens.map((at) => cluster.inProcessVerbs.must(line, ...words, at)),
    );
    return pages.join().match(/"cause": ?"expired"/g)?.length ?? 0;
  };

  await n1.stop("SIGKILL");
  await site.ownersAre("n2");
  await keepsServing();
  const expired = await expiries();
  expect(expired).toBeGreaterThan(0);

  const n3 = await site.start("n3", relay.env);
  await until(async () => (await site.verbs.run("node drain n2 --wait")).exit === 0, WAIT_MS);
  await site.ownersAre("n3");
  await keepsServing();

  const before = await site.ranges();
  await site.verbs.must(`shard split --keyspace fruit --at ${1n << 60n} --wait --yes`);
  const frozen = relay.serverInUse();
  cluster.signal(frozen, "SIGSTOP");
  await n3.says("no answer in time");
  // After a whole lease, the ranges are served only if both shards have renewed them.
  await holdFor(LEASE_MS);
  cluster.signal(frozen, "SIGCONT");
  await cluster.waitReady();
  await keepsServing();
  await cluster.kill(relay.serverInUse());
  await holdFor(LEASE_MS);
  await keepsServing();
  const after = await site.ranges();
  expect(new Set(after.map(({ group }) => group)).size).toBe(2);
  expect(after).toMatchObject(before.map(({ epoch, owner }) => ({ epoch, owner })));

  await site.verbs.must("split apple --keyspace fruit --at apple --now");
  await site.verbs.must("node undrain n2");
  expect(await n3.stop("SIGTERM")).toEqual(CLEAN_EXIT);
  await site.ownersAre("n2");
  await keepsServing();
  expect(await expiries()).toBe(expired);
}

async function keepsConnections(command: Command): Promise<void> {
  const cluster = await RealCluster.start(3);
  const [site, relay] = [new Site(command, cluster), await relayTo(cluster)];
  await site.createKeyspace();
  const n1 = await site.start("n1", relay.env);
  await site.ownersAre("n1");
  await until(() => relay.connectionCount() === 3, WAIT_MS);
  expect(n1.stderr()).not.toContain("no answer in time");

  for (const { id } of cluster.servers) cluster.signal(id, "SIGSTOP");
  await until(() => n1.stderr().match(/no answer in time/g)?.length === 3, WAIT_MS);
  await quietWindow(1_500);
  for (const { id } of cluster.servers) cluster.signal(id, "SIGCONT");
  const keepsServing = await site.startLoad();
  await keepsServing();
  expect(relay.connectionCount()).toBe(4);
}

async function outlastsForgetting(command: Command): Promise<void> {
  const cluster = await RealCluster.start(3);
  const site = new Site(command, cluster);
  const relays = await Promise.all(cluster.servers.map(({ grpc }) => startRelay(grpc)));
  await site.createKeyspace();
  const endpoints = relays.map(({ address }) => address).join();
  const n1 = await site.start("n1", { CADASTRE_ENDPOINTS: endpoints });
  await site.ownersAre("n1");
  const accepted = (): number => relays.reduce((sum, one) => sum + one.accepted(), 0);
  await until(() => accepted() === 3, WAIT_MS);
  for (const relay of relays) relay.forget();
  await until(() => accepted() === 4, WAIT_MS);
  expect(n1.stderr().match(/no answer in time/g)).toHaveLength(2);
  const keepsServing = await site.startLoad();
  await keepsServing();
}

/** Node n1 owns only the upper half of the positions, in which "abc" has the value "red". */
async function withUpperHalf(command: Command) {
  const cluster = await RealCluster.start(1);
  const site = new Site(command, cluster);
  await site.createKeyspace("--partitions=2", "--placement=manual");
  const [n1, n2] = [await site.start("n1"), await site.start("n2")];
  await site.grant("--span 0.. --to n1");
  const routes = await site.cadastre.routes("fruit");
  // The late repeat must not undo the write that followed it.
  for (const body of ["green", "red", "green"])
    await routes.fetch("abc", { method: "PUT", body, operationId: body });
  return { cluster, site, n1, n2, epoch: (await site.rangeOf("abc")).epoch };
}

async function checksRequests(command: Command): Promise<void> {
  const { epoch, n1, n2, site } = await withUpperHalf(command);
  expect(await ask(n1, "abc", epoch)).toBe("red");
  expect(await ask(n1, "abc", epoch - 1)).toBe("STALE_EPOCH");
  expect(await ask(n1, "abc", epoch + 1)).toBe("TRANSIENT");
  expect(await ask(n1, "a", epoch)).toBe("NOT_OWNER");
  expect(await ask(n2, "abc", epoch)).toBe("NOT_OWNER");
  expect(await ask(n1, "abc", epoch, { "cadastre-keyspace": "other" })).toBe("NOT_OWNER");
  expect(await ask(n1, "abc", epoch, { "cadastre-node": "n2" })).toBe("WRONG_NODE");
  expect(await ask(n1, "abc", epoch, { "cadastre-cluster": "other" })).toBe("WRONG_NODE");
  expect(await ask(n1, "abc", -1)).toBe("INVALID");

  // An owner that neither node has heard of raises the mark of "abc".
  await site.sql("INSERT INTO marks VALUES (x'c4', 1 << 50)");
  expect(await ask(n1, "abc", epoch)).toBe("STALE_EPOCH");
  await site.grant("--span 0.. --to n2 --hand-over");
  await n2.says("refused epoch");
  await until(async () => (await site.rangeOf("abc")).owner === undefined, WAIT_MS);

  await site.sql("UPDATE cluster SET id = 'other'");
  await site.grant("--span ..0 --to n1");
  await n1.says("the store is of cluster other");
  expect((await n1.ended).code).toBe(1);
}

async function outlastsItsStore(command: Command): Promise<void> {
  const { cluster, epoch, n1, n2, site } = await withUpperHalf(command);
  let blocker = await site.sql("BEGIN IMMEDIATE");
  const slow = ask(n1, "abc", epoch);
  await site.grant("--all --only-unowned --to n1");
  await holdFor(LEASE_MS);
  expect(await ask(n1, "a", (await site.rangeOf("a")).epoch)).toBe("TRANSIENT");
  await site.grant("--span 0.. --to n2 --hand-over");
  await quietWindow(1_000);
  expect(await site.rangeOf("abc")).toMatchObject({ owner: "n1", epoch });
  await blocker.stop("SIGKILL");
  expect(await slow).toBe("red");
  const askNext = async () => ask(n2, "abc", (await site.rangeOf("abc")).epoch);
  await until(async () => (await askNext()) === "red", WAIT_MS);

  const next = (await site.rangeOf("abc")).epoch;
  blocker = await site.sql("BEGIN IMMEDIATE");
  const late = ask(n2, "abc", next);
  await cluster.kill(1);
  await holdFor(LEASE_MS);
  await blocker.stop("SIGKILL");
  expect([await late, await ask(n2, "abc", next)]).toEqual(["UNCERTAIN", "LOST_AUTHORITY"]);
}

async function sortsErrors(command: Command): Promise<void> {
  const cluster = await RealCluster.start(1);
  const site = new Site(command, cluster);
  await site.createKeyspace();
  let calls = 0;
  const old = http2.createServer().on("stream", (stream: http2.ServerHttp2Stream) => {
    calls++;
    stream.on("error", () => {});
    stream.respond({ "content-type": "application/grpc", "grpc-status": 12 }, { endStream: true });
  });
  // The real server is down at first, so the node meets the old one wherever it starts.
  await cluster.kill(1);
  const n1 = await site.start("n1", {
    CADASTRE_ENDPOINTS: [await listen(old), ...cluster.endpoints].join(),
  });
  await until(() => calls >= 3, WAIT_MS);
  const unanswered = await site.start("n0");
  await unanswered.says(there(cluster.endpoints[0]));
  expect(await unanswered.stop("SIGTERM")).toEqual(CLEAN_EXIT);
  await cluster.startServer(1);
  await site.ownersAre("n1");
  expect(n1.stderr().match(/unimplemented/gi)).toHaveLength(1);

  // A second process of the node logs the server's notice while the first has its leases.
  await (await site.start("n1")).says("still holds leases");

  const misnamed = await site.start("no/id");
  expect((await misnamed.ended).code).toBe(1);
  expect(misnamed.stderr()).toMatch(/invalid_?argument/i);
  await site.verbs.must(
    "keyspace create slots --kind hash --hash-function crc16-redis --data shared --placement auto",
  );
  const n2 = await site.start("n2", {}, "slots");
  await n2.says("keyspace slots uses crc16-redis");
  expect((await n2.ended).code).toBe(1);
}

async function usesTls(command: Command): Promise<void> {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const [admin, peer] = [await pki.issue("admin/root"), await pki.issue("peer/1")];
  const site = new Site(command, await RealCluster.start(1, { tls: peer }, { tls: admin }), admin);
  await site.createKeyspace("--partitions=4000");
  const n1 = await site.start("n1", tlsEnv(await pki.issue("node/n1")));
  const keepsServing = await site.startLoad();
  await keepsServing();
  const url = `https://127.0.0.1:${n1.port}`;
  expect((await httpsGet(url, admin)).status).toBe(400);
  await expect(httpsGet(url, { ca: there(admin.ca) })).rejects.toThrow(/alert|hang up|ECONNRESET/);

  await site.start("n2", tlsEnv(await pki.issue("node/n2")));
  await site.ownersAre("n1", "n2");
  expect(await n1.stop("SIGTERM")).toEqual(CLEAN_EXIT);
  await site.ownersAre("n2");
  await keepsServing();
}
