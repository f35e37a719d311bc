// What real servers and nodes say of certificates, connections and memory that are running out.
import { writeFileSync } from "node:fs";
import { connect as dial } from "node:net";
import path from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import type * as library from "../../../src/index.ts";
import { moduleOf, TODAY } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { pace, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";

const { connect } = moduleOf<typeof library>(TODAY, "index.js");
const DAY_MS = 86_400_000;
/** On SIGUSR2, the process keeps what fills four fifths of a heap of 200 MiB. */
const BALLAST = `
  const kept = [];
  process.on("SIGUSR2", () => {
    do {
      for (let count = 0; count < 100; count++) kept.push(new Array(10_000).fill(0.5));
      gc();
    } while (process.memoryUsage().heapUsed < 160 * 2 ** 20);
  });`;

const pki = await Pki.create({ forMs: 365 * DAY_MS });
const adminFiles = await pki.issue("admin/root");
const serverFiles = await Promise.all([1, 2, 3].map((id) => pki.issue(`peer/${id}`)));
const ballastFile = path.join(pki.dir, "ballast.cjs");
writeFileSync(ballastFile, BALLAST);
const NODE_OPTIONS = `--max-old-space-size=200 --expose-gc --require ${ballastFile}`;
const cluster = await RealCluster.prepare(
  3,
  ({ id }) => ({ tls: serverFiles[id - 1], limits: { connectionsMax: 100 } }),
  { tls: adminFiles, envOf: (id) => (id === 3 ? { NODE_OPTIONS } : {}) },
);
const admin = connect(cluster.endpoints, { tls: adminFiles, timeoutMs: WAIT_MS });

beforeAll(async () => {
  await cluster.startServers();
  await cluster.waitReady();
  await admin.ensureKeyspace("kv", { partitions: 2, data: "none" });
});

afterAll(async () => {
  await admin.close();
  await cluster.stop();
  pki.remove();
});

async function forecasts(): Promise<string[]> {
  const { problems } = await admin.client.directory.getVerdict({});
  return problems
    .filter(({ kind }) => /^(certificateExpiring|descriptorsLow|memoryLow)$/.test(kind))
    .map(({ kind, subject }) => `${kind} ${subject}`);
}

async function expectForecasts(...expected: string[]): Promise<void> {
  await expect.poll(forecasts, { timeout: WAIT_MS, interval: 200 }).toEqual(expected);
}

/** The errors that the handle logs are added to `errors`. */
function open(tls: TlsOptions, errors: string[], timeoutMs = WAIT_MS) {
  const error = (fields: object, message: string): number =>
    errors.push(`${message} ${JSON.stringify(fields)}`);
  const logger = { debug() {}, info() {}, warn() {}, error };
  const cadastre = connect(cluster.endpoints, { tls, logger, timeoutMs });
  onTestFinished(() => cadastre.close());
  return cadastre;
}

function joining(id: string) {
  const dataDir = path.join(cluster.dir, id);
  const stop = { leaveOnSignals: false, leaveTimeoutMs: 500 };
  return { id, address: "127.0.0.1:1", keyspaces: "all" as const, dataDir, ...stop };
}

test("a node whose short certificates are renewed is never listed, and loses no range", async () => {
  const brief = { inMs: -40_000, forMs: 10_000 };
  const files = await pki.issue("node/a", brief);
  const errors: string[] = [];
  const node = await open(files, errors).join(joining("a"));
  node.on("lost", () => void errors.push("lost"));
  // Each certificate is near its end for 5 s, and its connection outlasts its file.
  for (let second = 0; second < 14; second++) {
    await pki.issue("node/a", { ...brief, over: files });
    expect(await forecasts()).toEqual([]);
    await pace(1_000);
  }
  expect([errors, node.ranges().length]).toEqual([[], 2]);
  await pki.issue("node/a", { over: files });
});

test("a node that is not renewed is listed, and says so itself at the expiry", async () => {
  const files = await pki.issue("node/b", { inMs: -60_000, forMs: 9_000 });
  const errors: string[] = [];
  await open(files, errors).join(joining("b"));
  await expectForecasts("certificateExpiring b");
  const said = expect.stringContaining(`certificate ${files.cert} expired at`) as unknown;
  await expect.poll(() => errors, { timeout: WAIT_MS }).toEqual([said]);
  await pki.issue("node/b", { over: files });
  await expectForecasts();
});

test.each(["node", "worker"])("a %s that starts with an expired one says so", async (kind) => {
  const errors: string[] = [];
  const cadastre = open(await pki.issue("node/c", { forMs: -1_000 }), errors, 1_000);
  const starting =
    kind === "node"
      ? cadastre.join(joining("c"))
      : cadastre.work("kv", () => Promise.resolve(), { id: "c", leaveOnSignals: false });
  await expect(starting).rejects.toThrow("the caller's certificate or its CA has expired");
  expect(errors.filter((line) => line.startsWith("certificate expired"))).toHaveLength(1);
});

test("a server's certificate is listed until it is replaced", async () => {
  const over = there(serverFiles[1]);
  await pki.issue("peer/2", { over, inMs: -360 * DAY_MS, forMs: 5 * DAY_MS });
  await expectForecasts("certificateExpiring server 2");
  await pki.issue("peer/2", { over });
  await expectForecasts();
});

test("a server is listed while clients hold most of its connections", async () => {
  const port = Number(there(cluster.servers[0]).grpc.split(":").at(-1));
  const sockets = Array.from({ length: 92 }, () => dial(port, "127.0.0.1").on("error", () => {}));
  await expectForecasts("descriptorsLow 1");
  for (const socket of sockets) socket.destroy();
  await expectForecasts();
});

test("a server is listed while its heap is nearly full", async () => {
  cluster.signal(3, "SIGUSR2");
  await expectForecasts("memoryLow 3");
});
