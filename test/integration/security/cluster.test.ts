// Three real servers and a router that require TLS, used through the library and the CLI: scopes,
// tokens, revocation and rotation. The tests share the cluster, and the last ones change its CA.
import path from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { Client } from "../../../src/library/client/client.ts";
import type * as library from "../../../src/index.ts";
import { TlsFiles, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { there } from "../../kit/there.ts";
import { type CertificateFiles, Pki } from "../../common/tls/pki.ts";
import { moduleOf, TODAY } from "../../kit/processes/builds.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

// The built library, because a renewal thread cannot load TypeScript.
const { connect } = moduleOf<typeof library>(TODAY, "index.js");
// The cluster trusts one of two sibling intermediates, and never their root.
const root = await Pki.create();
const [pki, next] = [await Pki.create({ by: root }), await Pki.create({ by: root })];
const revoked = pki.write("");
const [adminFiles, readerFiles] = [await pki.issue("admin/root"), await pki.issue("reader/r")];
const serverFiles = await Promise.all([1, 2, 3].map((id) => pki.issue(`peer/${id}`)));
const cluster = await RealCluster.prepare(
  3,
  ({ id }) => ({ tls: serverFiles[id - 1], auth: { keySet: pki.keySet, revoked } }),
  { tls: readerFiles },
);
const verbs = cluster.inProcessVerbs;
const admin = connect(cluster.endpoints, { tls: adminFiles, timeoutMs: WAIT_MS });

beforeAll(async () => {
  await cluster.startServers();
  for (const name of ["mine", "theirs"])
    await admin.ensureKeyspace(name, { partitions: 2, data: "none" });
});

afterAll(async () => {
  await admin.close();
  await cleanUp();
  await cluster.stop();
  for (const one of [root, pki, next]) one.remove();
});

function eventually(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
  return until(condition, what, WAIT_MS);
}

function open(tls: TlsOptions, endpoints = cluster.endpoints) {
  const cadastre = connect(endpoints, { tls, timeoutMs: WAIT_MS });
  onTestFinished(() => cadastre.close());
  return cadastre;
}

/** Joins with a renewal thread, and waits until the node has both ranges of the keyspace. */
async function join(id: string, keyspace: string, tls: TlsOptions) {
  const dataDir = path.join(cluster.dir, id);
  const options = { id, address: "127.0.0.1:1", keyspaces: [keyspace], dataDir };
  const cadastre = open(tls);
  const node = await cadastre.join({
    ...options,
    renewalThread: true,
    leaveOnSignals: false,
    leaveTimeoutMs: 500,
  });
  await eventually(() => node.ranges().length === 2, `${id} has its ranges`);
  return { node, client: cadastre.client };
}

async function rangesOf(keyspace: string): Promise<Descriptor[]> {
  const { ranges } = await admin.client.directory.listRanges({ keyspace });
  return ranges.map(({ descriptor }) => descriptor);
}

function expected({ rangeId, epoch, descriptorRevision }: Descriptor) {
  return { rangeId, expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
}

/** The cause of a denial, any other reason, or "allowed". */
function verdict(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "allowed",
    ({ refusal }: { refusal: { reason: string; metadata: Record<string, string> } }) =>
      refusal.reason === "DENIED" ? there(refusal.metadata["cause"]) : refusal.reason,
  );
}

/** Follows a watch in the background. */
function follow(client: Client, keyspace?: string) {
  const seen = { frames: 0, revision: 0, ended: Promise.resolve("") };
  const run = async (): Promise<void> => {
    for await (const { header } of client.watch({ keyspace })) {
      seen.frames++;
      seen.revision = header.revision;
    }
  };
  seen.ended = verdict(run());
  return seen;
}

function flags({ ca, cert, key }: CertificateFiles): string[] {
  return ["--tls-ca", ca, "--tls-cert", cert, "--tls-key", key];
}

test("a storage node acts only as itself, and on its own ranges", async () => {
  const a = await join("a", "mine", await pki.issue("node/a?keyspace=mine"));
  await join("b", "theirs", await pki.issue("node/b"));
  const [own, before] = [await rangesOf("mine"), await rangesOf("theirs")];
  const range = there(before[0]);
  const [owner, group] = [there(range.owner), range.group];
  const { ownership } = open(await pki.issue("node/a")).client;
  const pair = { sequence: 1_000_000, nonce: 1 };
  const splitKey = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 9]);
  const attempts = [
    ownership.renew({ owner, group, asOf: range.descriptorRevision, except: [], pair, known: [] }),
    ownership.release({ owner, group, ranges: [range] }),
    ownership.drainNode({ nodeId: "b" }),
    ownership.splitRange({ group, range: expected(range), splitKey, atOnce: true }),
    ownership.mergeRanges({ group, left: expected(range), right: expected(there(before[1])) }),
  ];
  expect(await Promise.all(attempts.map(verdict))).toEqual(attempts.map(() => "otherNode"));
  expect(await rangesOf("theirs")).toEqual(before);
  await eventually(
    () => /denied .*node\/a.*Ownership\/Release/.test(cluster.output.join("")),
    "it is logged",
  );

  const requestId = await a.client.newRequestId(group);
  const merge = {
    requestId,
    group,
    left: expected(there(own[0])),
    right: expected(there(own[1])),
    atOnce: true,
  };
  await a.client.ownership.mergeRanges(merge);
  // Its ranges no longer exist, and a retry must still get the stored answer.
  expect(await a.client.ownership.mergeRanges(merge)).toMatchObject({ replayed: true });
  await admin.client.ownership.splitRange({
    group,
    range: expected(there((await rangesOf("mine"))[0])),
    splitKey,
    atOnce: true,
  });
  const { events } = await admin.client.directory.getHistory({ keyspace: "mine" });
  expect(events.find(({ cause }) => cause === "merged")?.actor).toBe("node/a");
});

test("an identity that is limited to a keyspace sees and changes no other, also through a router", async () => {
  const listen = await freeAddress();
  await verbs
    .spawn(`router --listen ${listen}`, ...flags(await pki.issue("router/r")))
    .says("relaying");
  const [mine, theirs] = [there((await rangesOf("mine"))[0]), there((await rangesOf("theirs"))[0])];
  const scoped = await pki.issue("operator/o?keyspace=mine");
  for (const endpoints of [cluster.endpoints, [listen]]) {
    const { client } = open(scoped, endpoints);
    const { directory, keyspaces } = client;
    const reads = ({ keyspace, rangeId, span }: Descriptor) =>
      Promise.all(
        [
          directory.lookup({ keyspace, key: new Uint8Array(8), isPosition: true }),
          directory.listRanges({ keyspace, span }),
          directory.getRange({ rangeId }),
        ].map(verdict),
      );
    expect(await reads(mine)).toEqual(["allowed", "allowed", "allowed"]);
    expect(await reads(theirs)).toEqual(["keyspace", "keyspace", "keyspace"]);
    expect(await follow(client, "theirs").ended).toBe("keyspace");
    expect(await follow(client).ended).toBe("keyspace");
    expect((await keyspaces.listKeyspaces({})).keyspaces.map(({ name }) => name)).toEqual(["mine"]);
    expect((await directory.listNodes({})).nodes.map(({ nodeId }) => nodeId)).toEqual(["a"]);
    expect(await verdict(open({ ca: pki.ca }, endpoints).client.directory.listNodes({}))).toBe(
      "noCredential",
    );
  }
  const items = [mine, theirs].map((range) => ({
    ...expected(range),
    nodeId: "a",
    incarnation: undefined,
  }));
  const grant = open(scoped).client.ownership.grant({
    group: mine.group,
    items,
    onlyUnowned: false,
  });
  expect(await verdict(grant)).toBe("keyspace");
  const { directory } = open(scoped).client;
  const histories = [
    directory.getHistory({ rangeId: mine.rangeId }),
    directory.getHistory({ rangeId: theirs.rangeId }),
    directory.lookupAt({ keyspace: "theirs", key: new Uint8Array(8), timeMs: 1 }),
  ];
  expect(await Promise.all(histories.map(verdict))).toEqual(["allowed", "keyspace", "keyspace"]);
});

test("the CLI exits with 6 and says why, for each kind of missing permission", async () => {
  const early = [...flags(await pki.issue("admin/x", { inMs: 600_000 })), "--timeout", "8s"];
  const cases: [string[], string][] = [
    [[], "requires TLS"],
    [["--tls-ca", pki.ca], "no credential"],
    [flags(readerFiles), "needs the role operator"],
    [flags(await pki.issue("admin/x", { forMs: -5_000 })), "expired"],
    [flags(await pki.issue("admin/x", { by: next, issuers: [next, root] })), "not trusted"],
    [early, "not valid yet"],
    [["--tls-ca", pki.ca, "--token-file", pki.write(await next.token())], "token is not valid"],
  ];
  for (const [words, why] of cases) {
    const { exit, stderr } = await verbs.run("keyspace create denied", ...words);
    expect({ exit, stderr }).toEqual({ exit: 6, stderr: expect.stringContaining(why) as string });
  }
  const { exit, stderr } = await verbs.run("status");
  expect([exit, stderr]).toEqual([6, expect.stringContaining("--tls-ca")]);
  expect((await verbs.run("status", ...early)).exit).toBe(6);
  const tokenFile = pki.write(`${await pki.token({ cadastre_role: "operator" })}\n`);
  await verbs.must("keyspace create allowed", "--tls-ca", pki.ca, "--token-file", tokenFile);
  await eventually(
    () => /audit .*operator\/alice.*CreateKeyspace.*allowed/.test(cluster.output.join("")),
    "it is logged",
  );
});

test("a watch ends when its certificate or its token is revoked", async () => {
  const tokenFile = pki.write(await pki.token({ jti: "t-1" }));
  const watches = [await pki.issue("reader/leaver"), { ca: pki.ca, tokenFile }].map((tls) =>
    follow(open(tls).client),
  );
  await eventually(() => watches.every(({ frames }) => frames > 0), "both watches are open");
  pki.write("reader/leaver\ntoken t-1\n", revoked);
  expect(await Promise.all(watches.map(({ ended }) => ended))).toEqual(["revoked", "revoked"]);
});

test("a watch gets nothing while its credential has expired, and resumes with a new one", async () => {
  const files = await pki.issue("reader/brief", { forMs: 6_000 });
  const tokenFile = pki.write(await pki.token({ exp: Date.now() / 1_000 + 6 }));
  const watches = [files, { ca: pki.ca, tokenFile }].map((tls) => follow(open(tls).client));
  await eventually(() => watches.every(({ frames }) => frames > 0), "both watches are open");
  const signs = [
    /connection closed .*reader\/brief.*expired/,
    /denied .*Watch.*(credential|token) has expired/,
  ];
  await eventually(
    () => signs.every((sign) => sign.test(cluster.output.join(""))),
    "both have ended",
  );
  await admin.ensureKeyspace("later", { partitions: 1 });
  const revision = there((await rangesOf("later"))[0]).descriptorRevision;
  for (const watch of watches) expect(watch.revision).toBeLessThan(revision);
  pki.write(await pki.token(), tokenFile);
  await pki.issue("reader/brief", { over: files });
  await eventually(
    () => watches.every((watch) => watch.revision >= revision),
    "both have caught up",
  );
});

test("a watch waits for a certificate or a token that is not valid yet", async () => {
  const tokenFile = pki.write(await pki.token({ nbf: Date.now() / 1_000 + 600 }));
  const watches = [await pki.issue("reader/early", { inMs: 5_000 }), { ca: pki.ca, tokenFile }].map(
    (tls) => follow(open(tls).client),
  );
  await eventually(() => there(watches[0]).frames > 0, "the certificate is accepted");
  expect(there(watches[1]).frames).toBe(0);
  pki.write(await pki.token(), tokenFile);
  await eventually(() => there(watches[1]).frames > 0, "the next token is accepted");
});

test("the cluster and a storage node heal by themselves when expired certificates are replaced", async () => {
  await admin.ensureKeyspace("healed", { partitions: 2, data: "none" });
  const files = await pki.issue("node/c", { forMs: 20_000 });
  const { node } = await join("c", "healed", files);
  const holders = serverFiles.map((over, at) => [`peer/${at + 1}`, over] as const);
  const serials = () =>
    serverFiles.map((one) => new TlsFiles(one).current.certificate?.serialNumber);
  const before = serials();
  for (const [who, over] of holders) await pki.issue(who, { over, forMs: 10_000 });
  const expiryMs = Date.now() + 10_000;
  await eventually(
    () => serials().every((serial) => cluster.output.join("").includes(there(serial))),
    "all have loaded them",
  );
  // Ends the connections that the previous certificates have made.
  pki.write(before.map((serial) => `serial ${serial}\n`).join(""), revoked);
  await eventually(() => Date.now() > expiryMs, "the servers' certificates have expired");
  await eventually(() => node.ranges().length === 0, "the node has lost its leases");

  for (const [who, over] of holders) await pki.issue(who, { over });
  await cluster.waitReady();
  await eventually(
    () => /denied .*Ownership.*certificate or its CA has expired/.test(cluster.output.join("")),
    "the node is refused",
  );
  await pki.issue("node/c", { over: files });
  await eventually(() => node.ranges().length === 2, "the node serves again");
});

test("certificates and their CA are replaced before they expire, and no lease is lost", async () => {
  await admin.ensureKeyspace("rotated", { partitions: 2, data: "none" });
  const files = await pki.issue("node/d", { forMs: 60_000 });
  const { node } = await join("d", "rotated", files);
  const lost: unknown[] = [];
  node.on("lost", (range) => lost.push(range));
  const before = await rangesOf("rotated");
  const watch = follow(admin.client);
  const pids = cluster.servers.map(({ id }) => cluster.pid(id));
  const loaded = async (authorities: number, change: () => unknown): Promise<void> => {
    const count = (): number => cluster.output.join("").split(`authorities=${authorities}`).length;
    const wanted = count() + 3;
    await change();
    await eventually(() => count() >= wanted, "the servers have reloaded");
  };

  await loaded(2, () => pki.write(pki.authority.cert + next.authority.cert, pki.ca));
  await loaded(2, async () => {
    for (const [at, over] of serverFiles.entries())
      await pki.issue(`peer/${at + 1}`, { over, by: next, forMs: 600_000 });
  });
  await pki.issue("node/d", { over: files, by: next });
  await pki.issue("admin/root", { over: adminFiles, by: next });
  await pki.issue("reader/r", { over: readerFiles, by: next });
  const stale = follow(open(await pki.issue("reader/stale")).client);
  await eventually(() => stale.frames > 0, "the old authority is still trusted");
  await loaded(1, () => pki.write(next.authority.cert, pki.ca));
  expect(await stale.ended).toBe("untrusted");

  const renewals = async (): Promise<number> => {
    const counts = await Promise.all(
      [1, 2, 3].map((id) => cluster.metric(id, 'cadastre_rpcs_total{method="Renew",result="OK"}')),
    );
    return counts.reduce<number>((sum, count) => sum + (count ?? 0), 0);
  };
  const wanted = (await renewals()) + 3;
  await eventually(async () => (await renewals()) >= wanted, "a whole lease has been renewed");
  expect([lost, await rangesOf("rotated")]).toEqual([[], before]);
  await admin.ensureKeyspace("last", { partitions: 1 });
  const revision = there((await rangesOf("last"))[0]).descriptorRevision;
  await eventually(() => watch.revision >= revision, "the watch has carried on");
  expect(cluster.servers.map(({ id }) => cluster.isRunning(id) && cluster.pid(id))).toEqual(pids);
  const expiry = await cluster.metric(
    1,
    'cadastre_certificate_expiry_timestamp_seconds{certificate="own"}',
  );
  expect(there(expiry) - Date.now() / 1_000).toBeLessThan(600);
  expect(cluster.output.join("")).not.toMatch(/eyJ|PRIVATE KEY/);
});
